package join

import (
	"context"
	"math"
	"slices"

	"github.com/weirflow/weir/internal/base/mempool"
	"github.com/weirflow/weir/internal/base/vector"
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/exec/block"
	"github.com/weirflow/weir/sql/function"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/table"
)

// hashProbe is the core of all bounded joins: it joins chunks of the left input with a hash table of the right input.
// It borrows the chunks, and lends its output. Both sides may have further columns after those of the plan.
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
	// marked reports that the last column of each side flags rows. A pair of two such rows has already been emitted; see
	// hashJoin.migrate.
	marked bool
	// blocks is nil unless the table has only a part of the right rows with its keys.
	blocks *blockMatches
	// lefts and rights are the candidate pairs that have not been emitted yet.
	lefts, rights []int32
	out           pairOutput
	unmatched     block.Buffers
}

func newHashProbe(n *logical.Join, used []int) (p *hashProbe, err error) {
	p = &hashProbe{kind: n.Kind,
		types: [2][]table.Type{logical.ColumnTypes(n.Left.Columns()), logical.ColumnTypes(n.Right.Columns())}, used: used}
	p.out = pairOutput{columns: make([]table.Vector, len(p.types[0])+len(p.types[1])),
		left: make([]vector.Buffer, len(p.types[0])), right: make([]block.Buffer, len(p.types[1]))}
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

// inputColumns returns the columns of one side that a join needs, apart from its key, for some output columns.
func inputColumns(n *logical.Join, used []int, side int) []int {
	columns := []int{}
	width := len(n.Left.Columns())
	for _, j := range logical.UnionOf(used, logical.ColumnsUsed(n.Residual)) {
		if function.Bit(j >= width) == side {
			columns = append(columns, j-side*width)
		}
	}
	return columns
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
		p.matched[1] = make([]bool, h.Len())
	}
	p.untilIndex = math.MaxInt64
	if p.ranges != nil {
		p.untilIndex = indexCostInPairs * int64(h.Len())
	}
}

// indexRanges builds the range index, once the pairs that were compared without it have cost about as much as it does.
func (p *hashProbe) indexRanges() {
	h := p.cursor.hashTable
	p.untilIndex = math.MaxInt64
	if !h.hasLongRuns() {
		return
	}
	if p.rangeMemory == nil {
		p.rangeMemory = mempool.Reserve(p.ctx, "the index of a range join", "")
	}
	if !p.rangesReserved { // A refusal would make the join quadratic, so other operators must spill instead.
		p.rangeMemory.Set(rangeBytesPerRow * int64(h.Len()))
	}
	p.ranges.build(h)
}

// release forgets the table.
func (p *hashProbe) release() {
	p.cursor.hashTable = nil
	p.matched[1] = nil
	if p.rangeMemory != nil {
		p.ranges.reset()
		p.rangeMemory.Free()
	}
}

// onlyFilters reports whether the output is just the left rows that have a match.
func (p *hashProbe) onlyFilters() bool {
	leftOnly := len(p.used) == 0 || p.used[len(p.used)-1] < len(p.types[0])
	return p.residual == nil &&
		(p.kind == logical.Semi && p.blocks == nil || p.kind == logical.Inner && p.cursor.unique() && leftOnly && !p.marked)
}

// probe joins the selected rows of a chunk, whose key is given.
func (p *hashProbe) probe(c *table.Chunk, key []*table.Vector) (err error) {
	if p.onlyFilters() {
		rows, _ := p.cursor.find(key, eval.Selection(c), false)
		return p.emitAlone(0, c, rows)
	}
	rows, matches := p.cursor.find(key, p.filters[0].candidates(c), !p.keysOnly())
	p.matched[0] = resized(p.matched[0], c.Rows)
	clear(p.matched[0])
	switch {
	case p.keysOnly():
		p.mark(rows, nil)
	case p.cursor.unique():
		err = p.joinFirstCandidates(c, rows, matches)
	default:
		err = p.joinRuns(c, rows, matches)
	}
	if err != nil || p.kind == logical.Inner || p.kind == logical.Right {
		return err
	}
	if p.blocks != nil {
		p.blocks.merge(p.matched[0])
		if !p.blocks.last {
			return nil
		}
	}
	return p.emitFlagged(0, c, p.matched[0], p.kind == logical.Semi)
}

// keysOnly reports whether only the distinct keys of the right input matter.
func (p *hashProbe) keysOnly() bool { return p.existence() && p.residual == nil }

// joinFirstCandidates joins each row with the first row of the table that has its key.
func (p *hashProbe) joinFirstCandidates(c *table.Chunk, rows, matches []int32) error {
	p.lefts = append(p.lefts, rows...)
	p.rights = resized(p.rights, len(matches))
	rights := p.rights
	for i, match := range matches {
		rights[i] = match - 1
	}
	return p.emitPairs(c, true)
}

// joinRuns joins each row with all rows of the table that have its key.
func (p *hashProbe) joinRuns(c *table.Chunk, rows, matches []int32) error {
	spans := p.cursor.runsOf(matches)
	indexed := p.ranges.prepare(c, rows)
	// One candidate often decides a semi or anti join, which would otherwise collect a chunk of pairs for one row.
	firstTested := p.existence() && !indexed
	if firstTested {
		if err := p.joinFirstCandidates(c, rows, matches); err != nil {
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
		if !firstTested {
			p.lefts = append(p.lefts, row)
			p.rights = append(p.rights, matches[n]-1)
		}
		if err := p.addPairs(c, row, p.cursor.runs[spans[n][0]:spans[n][1]]); err != nil {
			return err
		}
	}
	return p.emitPairs(c, false)
}

// addPairs adds candidate pairs for a left row, and leaves room for at least one more.
func (p *hashProbe) addPairs(c *table.Chunk, row int32, rights []int32) error {
	for {
		if len(p.lefts) == eval.RowsPerChunk {
			if err := p.emitPairs(c, false); err != nil {
				return err
			}
		}
		if len(rights) == 0 || p.existence() && p.matched[0][row] {
			return nil
		}
		from := len(p.lefts)
		n := min(len(rights), eval.RowsPerChunk-from)
		p.rights = append(p.rights, rights[:n]...)
		p.lefts = slices.Grow(p.lefts, n)[:from+n]
		lefts := p.lefts[from:]
		for i := range lefts {
			lefts[i] = row
		}
		rights = rights[n:]
	}
}

// probeRanges collects the candidate pairs of some rows from the range index.
func (p *hashProbe) probeRanges(c *table.Chunk, rows, matches []int32) (err error) {
	if p.existence() { // as in joinRuns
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

// emitPairs emits the candidate pairs that satisfy the residual predicate. distinct reports that no left row occurs in
// two of them.
func (p *hashProbe) emitPairs(c *table.Chunk, distinct bool) error {
	lefts, rights := p.lefts, p.rights
	p.lefts, p.rights, p.untilIndex = lefts[:0], rights[:0], p.untilIndex-int64(len(lefts))
	if err := p.ctx.Err(); err != nil || len(lefts) == 0 { // There may be many pairs of which none is emitted.
		return err
	}
	if p.residual != nil {
		candidates := p.pairs(c, p.residualColumns, lefts, rights)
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
	if p.marked {
		lefts, rights = p.newPairs(c, lefts, rights)
	}
	return p.emitMatches(c, lefts, rights, distinct)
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

// newPairs removes the pairs of two marked rows.
func (p *hashProbe) newPairs(c *table.Chunk, lefts, rights []int32) (_, _ []int32) {
	left := c.Columns[len(c.Columns)-1].Bools
	right := p.cursor.Columns[len(p.cursor.Columns)-1].Gather(&p.cursor.stored, rights).Bools
	n := 0
	for i, row := range lefts {
		lefts[n] = row
		rights[n] = rights[i]
		n += function.Bit(!left[row] || !right[i])
	}
	return lefts[:n], rights[:n]
}
