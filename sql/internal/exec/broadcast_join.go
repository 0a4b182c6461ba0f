package exec

import (
	"slices"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/sql/internal/eval"
	"github.com/weirflow/weir/sql/internal/logical"
	"github.com/weirflow/weir/table"
)

// heldBy is what the right side of a join reads, if that is rows which were held for it.
func heldBy(n *logical.Join) *HashTable {
	if scan, ok := n.Right.(*logical.Scan); ok {
		h, _ := scan.Table.(*HashTable)
		return h
	}
	return nil
}

// Contains implements eval.KeySet.
func (h *HashTable) Contains(keys []eval.Program) eval.Predicate {
	f := h.finder(keys)
	return func(c *table.Chunk, rows []int32) ([]int32, error) {
		found, _, err := f.find(c, rows, false)
		return found, err
	}
}

// broadcastJoin joins rows with held ones, in the chain that they come in: an inner, left, semi or anti join.
type broadcastJoin struct {
	step[table.Chunk]
	kind  logical.JoinKind
	table *finder
	right []int // the held columns that it gives
	types []table.Type
	is    eval.Predicate // what partners must meet besides, nil: nothing
	looks []int          // the columns that it looks at

	// Of the chunk in hand: pairs of its rows and held ones, and whether each of its rows has had a partner.
	lefts, rights []int32
	met           []bool
}

func newBroadcastJoin(n *logical.Join) (*broadcastJoin, error) {
	keys, err := eval.CompileAll(n.LeftKeys)
	if err != nil {
		return nil, err
	}
	l := &broadcastJoin{kind: n.Kind, table: heldBy(n).finder(keys), right: n.Right.(*logical.Scan).Projection, types: typesOf(n.Right.Columns())}
	if n.Residual != nil {
		l.looks = logical.ColumnsUsed(n.Residual)
		l.is, err = eval.CompilePredicate(n.Residual)
	}
	return l, err
}

func (l *broadcastJoin) Inlet(flow.Port) any { return l }

func (l *broadcastJoin) Receive(b *flow.Batch[table.Chunk]) error {
	for i := range b.Values {
		if err := l.join(&b.Values[i]); err != nil {
			return err
		}
	}
	return nil
}

// once reports whether a row comes once or not at all, however many partners it has.
func (l *broadcastJoin) once() bool { return l.kind == logical.Semi || l.kind == logical.Anti }

func (l *broadcastJoin) join(c *table.Chunk) error {
	l.count(c)
	rows, partners, err := l.table.find(c, eval.Selection(c), true)
	if err != nil {
		return err
	}
	l.met = eval.Sized(l.met, c.Rows)
	clear(l.met)
	t := l.table
	for n, row := range rows {
		for at := partners[n]; at != 0 && !(l.once() && l.met[row]); at = t.partner(t.keys, row, t.behind(at)) {
			if len(l.lefts) == eval.RowsPerChunk {
				if err := l.pairs(c); err != nil {
					return err
				}
			}
			if l.lefts, l.rights = append(l.lefts, row), append(l.rights, at-1); t.unique {
				break
			}
		}
	}
	if err := l.pairs(c); err != nil || l.kind == logical.Inner {
		return err
	}
	alone := table.Chunk{Rows: c.Rows, Columns: c.Columns, Chosen: make([]int32, 0, c.Len())}
	for _, row := range eval.Selection(c) {
		if comesAlone(l.kind, 0, l.met[row]) {
			alone.Chosen = append(alone.Chosen, row)
		}
	}
	if l.kind == logical.Left && len(alone.Chosen) > 0 {
		alone.Columns = slices.Clone(c.Columns)
		for _, t := range l.types {
			alone.Columns = append(alone.Columns, nulls(t, c.Rows))
		}
	}
	return l.send(alone)
}

// pairs sends the pairs that were found, as far as they meet the condition.
func (l *broadcastJoin) pairs(c *table.Chunk) error {
	lefts, rights := l.lefts, l.rights
	l.lefts, l.rights = lefts[:0], rights[:0]
	if err := l.Task.Context().Err(); err != nil || len(lefts) == 0 { // There may be many pairs of which none is sent.
		return err
	}
	if l.is != nil {
		tried := table.Chunk{Rows: len(lefts), Columns: make([]table.Vector, len(c.Columns)+len(l.right))}
		for _, j := range l.looks {
			tried.Columns[j] = l.column(c, j, lefts, rights)
		}
		chosen, err := l.is(&tried, eval.Selection(&tried))
		if err != nil {
			return err
		}
		for n, at := range chosen {
			lefts[n], rights[n] = lefts[at], rights[at]
		}
		lefts, rights = lefts[:len(chosen)], rights[:len(chosen)]
	}
	for _, row := range lefts {
		l.met[row] = true
	}
	if l.once() {
		return nil
	}
	out := table.Chunk{Rows: len(lefts), Columns: make([]table.Vector, len(c.Columns)+len(l.right))}
	shared := 0
	if l.table.unique && len(lefts) == c.Rows { // Each row has its one partner.
		shared = copy(out.Columns, c.Columns)
	}
	for j := shared; j < len(out.Columns); j++ {
		out.Columns[j] = l.column(c, j, lefts, rights)
	}
	return l.send(out)
}

// column is one of some pairs.
func (l *broadcastJoin) column(c *table.Chunk, j int, lefts, rights []int32) table.Vector {
	if j < len(c.Columns) {
		return c.Columns[j].Pick(lefts)
	}
	return l.table.columns[l.right[j-len(c.Columns)]].Pick(rights)
}
