package join

import (
	"math"

	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/table"
)

// sideFilter has the conjuncts of a residual predicate that refer to one input only. They cannot be pushed below an outer
// or anti join, which emits the rows that fail them. Such rows have no match, however, so their pairs need not be formed.
// The whole predicate is still applied to the remaining pairs.
type sideFilter struct {
	predicate eval.Predicate // nil if there is no such conjunct
}

// newSideFilters returns the filters of the left and the right input.
func newSideFilters(n *logical.Join) (filters [2]sideFilter, err error) {
	var conjuncts [2][]logical.Expr
	width := len(n.Left.Columns())
	for _, e := range logical.Conjuncts(n.Residual) {
		switch {
		case logical.Volatile(e) || len(logical.BuildsOf(e)) > 0:
		case logical.Within(e, 0, width):
			conjuncts[0] = append(conjuncts[0], e)
		case logical.Within(e, width, math.MaxInt):
			conjuncts[1] = append(conjuncts[1], logical.Shift(e, -width))
		}
	}
	for side, all := range conjuncts {
		if len(all) > 0 && err == nil {
			filters[side].predicate, err = eval.CompilePredicate(logical.And(all))
		}
	}
	return filters, err
}

// candidates returns the selected rows that can have a match, in ascending order. The slice is valid until the next call.
func (f sideFilter) candidates(c *table.Chunk) []int32 {
	rows := eval.Selection(c)
	if f.predicate != nil {
		// An error is left to the whole predicate, which may never be applied to that row.
		if passed, err := f.predicate(c, rows); err == nil {
			return passed
		}
	}
	return rows
}
