package optimize

import (
	"slices"

	"github.com/weirflow/weir/sql/logical"
)

// removeEmptyBranches removes the branches of a union that a constant condition leaves without rows, such as those that a
// filter on a literal column of the union excludes. A query with unbounded input keeps them, since their watermarks count.
func removeEmptyBranches(n logical.Node) logical.Node {
	if logical.HasUnboundedInput(n) {
		return n
	}
	return withoutEmptyBranches(n)
}

func withoutEmptyBranches(n logical.Node) logical.Node {
	n = logical.MapInputs(n, withoutEmptyBranches)
	u, ok := n.(*logical.Union)
	if !ok {
		return n
	}
	rest := slices.DeleteFunc(slices.Clone(u.Inputs), isEmpty)
	if len(rest) == len(u.Inputs) {
		return n
	} else if len(rest) == 0 {
		rest = u.Inputs[:1]
	}
	renamed := &logical.Project{Input: &logical.Union{Inputs: rest}}
	if len(rest) == 1 {
		renamed.Input = rest[0]
	}
	renamed.Items = logical.Identity(renamed.Input.Columns())
	for i, c := range u.Columns() {
		renamed.Items[i].Name = c.Name
	}
	return renamed
}

// isEmpty reports whether a plan certainly has no rows.
func isEmpty(n logical.Node) bool {
	switch n := n.(type) {
	case *logical.Filter:
		return logical.IsConst(n.Predicate) && !isBoolean(n.Predicate, true) || isEmpty(n.Input)
	case *logical.Project:
		return isEmpty(n.Input)
	case *logical.Aggregate:
		return len(n.Keys) > 0 && isEmpty(n.Input)
	case *logical.Join:
		return !n.PadsWithNull(0) && isEmpty(n.Left) || (n.Kind == logical.Inner || n.Kind == logical.Semi) && isEmpty(n.Right)
	}
	return false
}
