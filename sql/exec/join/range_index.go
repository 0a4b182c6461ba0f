package join

import (
	"cmp"
	"slices"

	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/exec/block"
	"github.com/weirflow/weir/sql/function"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/table"
)

// rangeIndex finds the rows of a hash table that satisfy the inequalities of a residual predicate, without visiting the
// others. The caller still applies the whole predicate to them.
//
// The rows of each key are sorted by one expression, so that binary searches apply its bounds. A segment tree has the
// extreme value of a second expression for each range of these rows, and prunes the ranges in which no row satisfies its
// bound. For the usual condition start <= x AND x < end, that is an interval tree.
type rangeIndex struct {
	// searched are one or two inequalities on the sort expression, and pruned is nil or the inequality on another one.
	searched []*rangeBound
	pruned   *rangeBound
	bounds   []*rangeBound // all of them

	rows  []int32    // by key, and then by the sort expression; nil if the table is not indexed
	spans [][2]int32 // for the first row of each key, its range of rows
	// tree has the position in rows of the extreme value below each inner node. The children of node i are 2i and 2i+1, and
	// node len(rows)+p is the leaf for position p.
	tree  []int32
	stack []int
}

// rangeBound is a compiled inequality.
type rangeBound struct {
	logical.Inequality
	left, right eval.Program
	compare     function.Comparator
	values      table.Vector  // of right, in the order of rangeIndex.rows
	limits      *table.Vector // of left, for the current chunk
}

const (
	// minRangeCandidates is the average number of rows with the key of a row from which an index is worth its cost.
	minRangeCandidates = 12
	// indexCostInPairs is about how many candidate pairs cost as much as indexing one row.
	indexCostInPairs = 8
	// rangeBytesPerRow covers the index and two values of the widest kind. Strings refer to the table's.
	rangeBytesPerRow = 16 + 2*24
)

// newRangeIndex returns nil if the join has no inequality.
func newRangeIndex(n *logical.Join) (*rangeIndex, error) {
	var all []*rangeBound
	for _, e := range logical.Conjuncts(n.Residual) {
		if q, ok := n.InequalityOf(e); ok {
			programs, err := eval.CompileAll([]logical.Expr{q.Left, q.Right})
			if err != nil {
				return nil, err
			}
			all = append(all, &rangeBound{Inequality: q, left: programs[0], right: programs[1], compare: function.ComparatorOf(q.Right.Type())})
		}
	}
	if len(all) == 0 {
		return nil, nil //nolint:nilnil // See above.
	}
	x := &rangeIndex{searched: all[:1]}
	for _, a := range all {
		for _, b := range all {
			if len(x.searched) == 1 && !a.Upper && b.Upper && a.Right.String() == b.Right.String() {
				x.searched = []*rangeBound{a, b}
			}
		}
	}
	x.bounds = slices.Clone(x.searched)
	if i := slices.IndexFunc(all, func(b *rangeBound) bool { return b.Right.String() != x.searched[0].Right.String() }); i >= 0 {
		x.pruned, x.bounds = all[i], append(x.bounds, all[i])
	}
	return x, nil
}

// reset releases the index of a table.
func (x *rangeIndex) reset() {
	x.rows = nil
	x.spans = nil
	x.tree = nil
	for _, b := range x.bounds {
		b.values = table.Vector{}
	}
}

// hasLongRuns reports whether a table has many rows for each key.
func (h *hashTable) hasLongRuns() bool {
	pairs := int64(0)
	for head := range h.heads {
		n := int64(1 + len(h.duplicates(head)))
		pairs += n * n
	}
	return pairs >= minRangeCandidates*int64(h.Len())
}

// build indexes a table. It does nothing if an expression fails, since the predicate may guard it against that.
func (x *rangeIndex) build(h *hashTable) {
	for i, b := range x.bounds {
		if i > 0 && b != x.pruned {
			b.values = x.bounds[0].values
		} else if b.evaluate(h) != nil {
			x.reset()
			return
		}
	}
	x.rows, x.spans = make([]int32, 0, h.Len()), make([][2]int32, h.Len())
	by := x.searched[0]
	for head := range h.heads {
		from := len(x.rows)
		x.rows = append(append(x.rows, head-1), h.duplicates(head)...)
		kept := eval.NonNull(&by.values, x.rows[from:], x.rows[from:])
		if x.pruned != nil {
			kept = eval.NonNull(&x.pruned.values, kept, kept)
		}
		x.rows = x.rows[:from+len(kept)]
		slices.SortFunc(x.rows[from:], func(a, b int32) int {
			return cmp.Or(by.compare(&by.values, int(a), &by.values, int(b)), cmp.Compare(a, b))
		})
		x.spans[head-1] = [2]int32{int32(from), int32(len(x.rows))}
	}
	sorted := by.values.Pick(x.rows)
	for _, b := range x.searched {
		b.values = sorted
	}
	if x.pruned != nil {
		x.pruned.values = x.pruned.values.Pick(x.rows)
		x.buildTree()
	}
}

// evaluate computes the right operand for all rows of a table.
func (b *rangeBound) evaluate(h *hashTable) error {
	results := new(block.NewColumn(b.Right.Type())) // It is not reset, because the values refer to its strings.
	if c, ok := b.Right.(*logical.Column); ok {
		results = &h.Columns[c.Index]
	} else {
		for _, c := range h.chunks(logical.ColumnsOf(b.Right)) {
			v, err := b.right(c, nil)
			if err != nil {
				return err
			}
			results.Append(v, eval.Selection(c))
		}
	}
	b.values = results.GatherFlat(new(block.Buffer), eval.AllRows(h.Len()))
	return nil
}

func (x *rangeIndex) buildTree() {
	x.tree = make([]int32, len(x.rows))
	for node, b := len(x.rows)-1, x.pruned; node > 0; node-- {
		left, right := x.extreme(2*node), x.extreme(2*node+1)
		if (b.compare(&b.values, left, &b.values, right) > 0) == b.Upper {
			left = right
		}
		x.tree[node] = int32(left)
	}
}

func (x *rangeIndex) extreme(node int) int {
	if node >= len(x.rows) {
		return node - len(x.rows)
	}
	return int(x.tree[node])
}

// prepare computes the left operands for some rows of a chunk, and reports whether the index can be used for them.
func (x *rangeIndex) prepare(c *table.Chunk, rows []int32) bool {
	if x == nil || x.rows == nil || len(rows) == 0 {
		return false
	}
	for _, b := range x.bounds {
		var err error
		if b.limits, err = b.left(c, rows); err != nil { // The predicate may guard the expression against the error.
			return false
		}
	}
	return true
}

// holds reports whether the value at a position satisfies the inequality for a row of the chunk.
func (b *rangeBound) holds(position, row int) bool {
	c := b.compare(&b.values, position, b.limits, row)
	return c == 0 && !b.Strict || c != 0 && (c < 0) == b.Upper
}

// each calls found for the candidates of a row of the chunk, until it returns false. head is the first row with its key.
func (x *rangeIndex) each(row int, head int32, found func(match int32) bool) {
	for _, b := range x.bounds {
		if b.limits.Null(row) {
			return
		}
	}
	from, to := int(x.spans[head][0]), int(x.spans[head][1])
	for _, b := range x.searched {
		low, high := from, to
		for low < high {
			if middle := int(uint(low+high) >> 1); b.holds(middle, row) == b.Upper {
				low = middle + 1
			} else {
				high = middle
			}
		}
		if b.Upper {
			to = low
		} else {
			from = low
		}
	}
	if x.pruned != nil {
		x.descend(row, from, to, found)
		return
	}
	for _, match := range x.rows[from:to] {
		if !found(match) {
			return
		}
	}
}

// descend visits the subtrees that cover a range of positions.
func (x *rangeIndex) descend(row, from, to int, found func(match int32) bool) {
	leaves, stack := len(x.rows), x.stack[:0]
	for from, to = from+leaves, to+leaves; from < to; from, to = (from+1)/2, to/2 {
		if from&1 == 1 {
			stack = append(stack, from)
		}
		if to&1 == 1 {
			stack = append(stack, to-1)
		}
	}
	for len(stack) > 0 {
		node := stack[len(stack)-1]
		stack = stack[:len(stack)-1]
		switch {
		case !x.pruned.holds(x.extreme(node), row):
		case node < leaves:
			stack = append(stack, 2*node+1, 2*node)
		case !found(x.rows[node-leaves]):
			stack = stack[:0]
		}
	}
	x.stack = stack
}
