package join

import (
	"context"
	"math"
	"slices"

	"github.com/weirflow/weir/internal/base/mempool"
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/function"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/table"
)

// hashProbe is the core of all bounded joins: it joins chunks of the left input with a hash table of the right input.
type hashProbe struct {
	kind  logical.JoinKind
	types [2][]table.Type // of the left and the right columns of a pair
	// used lists the output columns that get values.
	used            []int
	residual        eval.Predicate // nil if there is none
	residualColumns []int
	filters         [2]sideFilter
	ranges          *rangeIndex // nil if the residual predicate has no inequality
	untilIndex      int64       // the number of candidate pairs after which ranges is built
	rangeMemory     *mempool.Reservation
	rangesReserved  bool // The reservation of the table includes its range index.
	ctx             context.Context
	emit            func(table.Chunk) error

	cursor tableCursor
	// matched flags the rows of the current chunk and, for right and full joins, the rows of the table.
	matched [2][]bool
	// joinedBefore flags rows of the current chunk and of the table; a pair of two such rows has already been emitted.
	// Either slice may be too short. See hashJoin.migrate.
	joinedBefore [2][]bool
	// blocks is nil unless the table has only a part of the right rows with its keys.
	blocks *blockMatches
	// lefts and rights are the candidate pairs that have not been emitted yet.
	lefts, rights []int32
}

func newHashProbe(n *logical.Join, used []int) (p *hashProbe, err error) {
	p = &hashProbe{kind: n.Kind,
		types: [2][]table.Type{logical.ColumnTypes(n.Left.Columns()), logical.ColumnTypes(n.Right.Columns())}, used: used}
	if n.Residual != nil {
		p.residualColumns = logical.ColumnsUsed(n.Residual)
		if p.residual, err = eval.CompilePredicate(n.Residual); err == nil {
			p.ranges, err = newRangeIndex(n)
		}
		if err == nil {
			p.filters, err = newSideFilters(n)
		}
	}
	return p, err
}

// emitsAlone reports whether a join emits a row of one side by itself, depending on whether it has a match.
func emitsAlone(kind logical.JoinKind, side int, matched bool) bool {
	switch {
	case matched:
		return kind == logical.Semi && side == 0
	case side == 0:
		return kind == logical.Left || kind == logical.Full || kind == logical.Anti
	}
	return kind == logical.Right || kind == logical.Full
}

// existence reports whether the join only tests if a left row has a match.
func (p *hashProbe) existence() bool { return p.kind == logical.Semi || p.kind == logical.Anti }

// begin starts to probe a table.
func (p *hashProbe) begin(h *hashTable) {
	p.cursor.attach(h)
	if emitsAlone(p.kind, 1, false) {
		p.matched[1] = make([]bool, h.rows)
	}
	p.untilIndex = math.MaxInt64
	if p.ranges != nil {
		p.untilIndex = indexCostInPairs * int64(h.rows)
	}
}

// indexRanges builds the range index, once the pairs that were compared without it have cost about as much as it does.
func (p *hashProbe) indexRanges() {
	h := p.cursor.hashTable
	p.untilIndex = math.MaxInt64
	if !h.hasLongChains() {
		return
	}
	if p.rangeMemory == nil {
		p.rangeMemory = mempool.Reserve(p.ctx, "the index of a range join", "")
	}
	if !p.rangesReserved { // A refusal would make the join quadratic, so other operators must spill instead.
		p.rangeMemory.Set(rangeBytesPerRow * int64(h.rows))
	}
	p.ranges.build(h)
}

// release forgets the table.
func (p *hashProbe) release() {
	p.cursor.hashTable = nil
	if p.rangeMemory != nil {
		p.ranges.reset()
		p.rangeMemory.Free()
	}
}

// onlyFilters reports whether the output is just the left rows that have a match.
func (p *hashProbe) onlyFilters() bool {
	leftOnly := len(p.used) == 0 || p.used[len(p.used)-1] < len(p.types[0])
	return p.residual == nil &&
		(p.kind == logical.Semi || p.kind == logical.Inner && p.cursor.unique && leftOnly && p.joinedBefore[0] == nil)
}

// probe joins the selected rows of a chunk, whose key is given.
func (p *hashProbe) probe(c *table.Chunk, key []*table.Vector) error {
	t := &p.cursor
	if p.onlyFilters() {
		rows, _ := t.find(key, eval.Selection(c), false)
		out := *c
		if p.kind == logical.Inner {
			out.Columns = slices.Concat(c.Columns, make([]table.Vector, len(p.types[1])))
		}
		if len(rows) < c.Len() {
			out.Chosen = append([]int32{}, rows...)
		}
		return p.emit(out)
	}
	rows, matches := t.find(key, p.filters[0].candidates(c), true)
	p.matched[0] = eval.Sized(p.matched[0], c.Rows)
	matched, existence := p.matched[0], p.existence()
	clear(matched)
	indexed := p.ranges.prepare(c, rows)
	firstTested := existence && p.residual != nil && !t.unique && !indexed
	if firstTested {
		if err := p.testFirstCandidates(c, rows, matches); err != nil {
			return err
		}
	}
	for n, row := range rows {
		if p.untilIndex < 0 {
			p.indexRanges()
			indexed = p.ranges.prepare(c, rows)
		}
		if indexed {
			if err := p.probeRanges(c, rows[n:], matches[n:]); err != nil {
				return err
			}
			break
		}
		if existence && p.residual == nil {
			matched[row] = true
			continue
		}
		at := matches[n]
		if firstTested && !matched[row] {
			at = t.match(key, row, t.after(at))
		}
		for ; at != 0 && (!existence || !matched[row]); at = t.match(key, row, t.after(at)) {
			if len(p.lefts) == eval.RowsPerChunk {
				if err := p.emitPairs(c, false); err != nil {
					return err
				}
			}
			p.lefts, p.rights = append(p.lefts, row), append(p.rights, at-1)
			if t.unique {
				break
			}
		}
	}
	if err := p.emitPairs(c, t.unique); err != nil || p.kind == logical.Inner || p.kind == logical.Right {
		return err
	}
	if p.blocks != nil {
		p.blocks.merge(matched)
		if !p.blocks.last {
			return nil
		}
	}
	alone := table.Chunk{Rows: c.Rows, Columns: c.Columns, Chosen: make([]int32, 0, c.Len())}
	for _, row := range eval.Selection(c) {
		if emitsAlone(p.kind, 0, matched[row]) {
			alone.Chosen = append(alone.Chosen, row)
		}
	}
	if !existence && len(alone.Chosen) > 0 {
		alone.Columns = slices.Concat(c.Columns, nullColumns(p.types[1], c.Rows))
	}
	return p.emit(alone)
}

// testFirstCandidates evaluates the residual predicate for one candidate of each row. That often decides a semi or anti
// join, which would otherwise collect a whole chunk of pairs for a row with many candidates.
func (p *hashProbe) testFirstCandidates(c *table.Chunk, rows, matches []int32) error {
	for n, row := range rows {
		p.lefts, p.rights = append(p.lefts, row), append(p.rights, matches[n]-1)
	}
	return p.emitPairs(c, false)
}

// probeRanges collects the candidate pairs of some rows from the range index.
func (p *hashProbe) probeRanges(c *table.Chunk, rows, matches []int32) (err error) {
	if p.existence() { // as in testFirstCandidates
		if err := p.emitPairs(c, false); err != nil {
			return err
		}
		for n, row := range rows {
			p.ranges.each(int(row), matches[n]-1, func(match int32) bool {
				p.lefts, p.rights = append(p.lefts, row), append(p.rights, match)
				return false
			})
		}
		err = p.emitPairs(c, false)
	}
	for n := 0; n < len(rows) && err == nil; n++ {
		row := rows[n]
		if p.existence() && p.matched[0][row] {
			continue
		}
		p.ranges.each(int(row), matches[n]-1, func(match int32) bool {
			p.lefts, p.rights = append(p.lefts, row), append(p.rights, match)
			if len(p.lefts) == eval.RowsPerChunk {
				err = p.emitPairs(c, false)
			}
			return err == nil && (!p.existence() || !p.matched[0][row])
		})
	}
	return err
}

func nullColumns(types []table.Type, rows int) []table.Vector {
	columns := make([]table.Vector, len(types))
	for i, t := range types {
		columns[i] = eval.NullVector(t, rows)
	}
	return columns
}

// emitPairs emits the candidate pairs that satisfy the residual predicate. distinct reports that no left row occurs in
// two of them.
func (p *hashProbe) emitPairs(c *table.Chunk, distinct bool) error {
	lefts, rights := p.lefts, p.rights
	p.lefts, p.rights, p.untilIndex = lefts[:0], rights[:0], p.untilIndex-int64(len(lefts))
	if err := p.ctx.Err(); err != nil || len(lefts) == 0 { // There may be many pairs of which none is emitted.
		return err
	}
	width := len(c.Columns) + len(p.types[1])
	if p.residual != nil {
		candidates := table.Chunk{Rows: len(lefts), Columns: make([]table.Vector, width)}
		for _, j := range p.residualColumns {
			candidates.Columns[j] = p.column(c, j, lefts, rights)
		}
		passed, err := p.residual(&candidates, eval.Selection(&candidates))
		if err != nil {
			return err
		}
		for n, at := range passed {
			lefts[n], rights[n] = lefts[at], rights[at]
		}
		lefts, rights = lefts[:len(passed)], rights[:len(passed)]
	}
	if p.kind != logical.Inner {
		p.mark(lefts, rights)
	}
	if p.existence() {
		return nil
	}
	if p.joinedBefore[0] != nil {
		lefts, rights = p.newPairs(lefts, rights)
	}
	out := table.Chunk{Rows: len(lefts), Columns: make([]table.Vector, width)}
	shared := 0
	if distinct && len(lefts) == c.Rows {
		shared = copy(out.Columns, c.Columns)
	}
	for _, j := range p.used {
		if j >= shared {
			out.Columns[j] = p.column(c, j, lefts, rights)
		}
	}
	return p.emit(out)
}

func (p *hashProbe) mark(lefts, rights []int32) {
	for _, row := range lefts {
		p.matched[0][row] = true
	}
	if p.matched[1] != nil {
		for _, row := range rights {
			p.matched[1][row] = true
		}
	}
}

func (p *hashProbe) newPairs(lefts, rights []int32) (_, _ []int32) {
	flagged := func(side int, row int32) bool {
		return int(row) < len(p.joinedBefore[side]) && p.joinedBefore[side][row]
	}
	n := 0
	for i := range lefts {
		lefts[n], rights[n] = lefts[i], rights[i]
		n += function.Bit(!flagged(0, lefts[i]) || !flagged(1, rights[i]))
	}
	return lefts[:n], rights[:n]
}

// column gathers one column of some pairs.
func (p *hashProbe) column(c *table.Chunk, j int, lefts, rights []int32) table.Vector {
	if j < len(c.Columns) {
		return c.Columns[j].Pick(lefts)
	}
	return p.cursor.columns[j-len(c.Columns)].Pick(rights)
}

// end emits the unmatched rows of the table if the join is a right or full join, and releases the table.
func (p *hashProbe) end() error {
	defer func() {
		p.release()
		p.matched[1] = nil
		p.joinedBefore = [2][]bool{}
	}()
	var rows []int32
	for row, matched := range p.matched[1] {
		if !matched {
			rows = append(rows, int32(row))
		}
	}
	for some := range slices.Chunk(rows, eval.RowsPerChunk) {
		out := table.Chunk{Rows: len(some), Columns: nullColumns(p.types[0], len(some))}
		for j := range p.types[1] {
			out.Columns = append(out.Columns, p.cursor.columns[j].Pick(some))
		}
		if err := p.emit(out); err != nil {
			return err
		}
	}
	return nil
}
