package optimize

import "github.com/weirflow/weir/sql/logical"

// removeUnusedJoins removes each left join whose right input is unique in its key and supplies no column to the result, as
// in a query that uses a part of a wide view.
func removeUnusedJoins(n logical.Node) logical.Node {
	if !hasJoin(n) {
		return n
	}
	return withoutUnusedJoins(n, logical.AllColumns(n))
}

// withoutUnusedJoins returns a node with the columns of n, of which only the wanted ones need to have values.
func withoutUnusedJoins(n logical.Node, wanted []int) logical.Node {
	switch n := n.(type) {
	case *logical.Project:
		var used []logical.Expr
		for _, c := range wanted {
			used = append(used, n.Items[c].Expr)
		}
		n.Input = withoutUnusedJoins(n.Input, logical.ColumnsUsed(used...))
	case *logical.Filter:
		n.Input = withoutUnusedJoins(n.Input, logical.UnionOf(wanted, logical.ColumnsOf(n.Predicate)))
	case *logical.Aggregate:
		n.Input = withoutUnusedJoins(n.Input, ownColumns(n))
	case *logical.Join:
		width := len(n.Left.Columns())
		if _, right := splitSides(wanted, width); n.Kind == logical.Left && right == nil && isUnique(n.Right, n.RightKeys) {
			return projectColumns(withoutUnusedJoins(n.Left, wanted), compacted(logical.AllColumns(n.Left)), n.Columns())
		}
		left, right := splitSides(logical.UnionOf(wanted, logical.ColumnsUsed(n.Residual)), width)
		n.Left = withoutUnusedJoins(n.Left, logical.UnionOf(left, logical.ColumnsUsed(n.LeftKeys...)))
		n.Right = withoutUnusedJoins(n.Right, logical.UnionOf(right, logical.ColumnsUsed(n.RightKeys...)))
	default:
		for _, in := range n.Children() {
			*in = removeUnusedJoins(*in)
		}
	}
	return n
}
