package optimize

import (
	"slices"

	"github.com/weirflow/weir/sql/logical"
)

// findAntiJoin turns a left join into an anti join if a filter requires a key of its right input to be NULL, which only a
// padded row satisfies. The matches of the other rows are then never produced.
func findAntiJoin(f *logical.Filter) logical.Node {
	j, ok := f.Input.(*logical.Join)
	if !ok || j.Kind != logical.Left {
		return f
	}
	unmatched, rest := partition(logical.Conjuncts(f.Predicate), func(e logical.Expr) bool {
		c, ok := e.(*logical.Call)
		if !ok || c.Name != "is null" {
			return false
		}
		column, ok := c.Args[0].(*logical.Column)
		return ok && slices.Contains(strictColumns(j.RightKeys...), column.Index-len(j.Left.Columns()))
	})
	if len(unmatched) == 0 {
		return f
	}
	anti := *j
	anti.Kind = logical.Anti
	return logical.WithFilter(projectColumns(&anti, compacted(logical.AllColumns(j.Left)), j.Columns()), rest)
}
