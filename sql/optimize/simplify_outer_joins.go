package optimize

import (
	"slices"

	"github.com/weirflow/weir/sql/logical"
)

// simplifyOuterJoins converts an outer join to an inner join, or a full join to a left or right join, if a predicate or
// a join key downstream rejects every row that the join pads with NULLs.
func simplifyOuterJoins(n logical.Node) logical.Node { return rejectingNulls(n, nil) }

// rejectingNulls rewrites n, given the columns in which a NULL keeps a row out of the query's result.
func rejectingNulls(n logical.Node, rejected []int) logical.Node {
	var below []int
	switch n := n.(type) {
	case *logical.Join:
		return simplifyJoin(n, rejected)
	case *logical.Filter:
		below = logical.UnionOf(rejected, nullRejected(n.Predicate))
	case *logical.Project:
		below = strictInputs(n.Items, rejected)
	case *logical.Aggregate:
		below = strictInputs(n.Keys, rejected)
	case *logical.Union:
		below = rejected
	}
	return logical.MapInputs(n, func(in logical.Node) logical.Node { return rejectingNulls(in, below) })
}

func simplifyJoin(n *logical.Join, rejected []int) logical.Node {
	j, width := *n, len(n.Left.Columns())
	left, right := splitSides(rejected, width)
	if isScalarSubquery(n) { // it has a plan of its own
		right = nil
	}
	keepsLeft := (j.Kind == logical.Left || j.Kind == logical.Full) && len(right) == 0 || j.Kind == logical.Anti
	keepsRight := (j.Kind == logical.Right || j.Kind == logical.Full) && len(left) == 0
	switch {
	case j.Kind == logical.Semi || j.Kind == logical.Anti || keepsLeft && keepsRight:
	case keepsLeft:
		j.Kind = logical.Left
	case keepsRight:
		j.Kind = logical.Right
	default:
		j.Kind = logical.Inner
	}
	// The join itself rejects NULLs on a side whose unmatched rows it drops.
	var residual []int
	if j.Residual != nil {
		residual = nullRejected(j.Residual)
	}
	leftResidual, rightResidual := splitSides(residual, width)
	if !keepsLeft {
		left = slices.Concat(left, leftResidual, strictColumns(j.LeftKeys...))
	}
	if !keepsRight {
		right = slices.Concat(right, rightResidual, strictColumns(j.RightKeys...))
	}
	j.Left, j.Right = rejectingNulls(j.Left, left), rejectingNulls(j.Right, right)
	if j.Kind == logical.Inner && j.Residual != nil {
		j.Residual = nil
		return &logical.Filter{Input: &j, Predicate: n.Residual}
	}
	return &j
}

// isScalarSubquery reports whether a join attaches the single row of an uncorrelated subquery.
func isScalarSubquery(j *logical.Join) bool {
	return j.Kind == logical.Left && len(logical.ColumnsUsed(j.LeftKeys...)) == 0 && logical.AtMostOneRow(j.Right)
}

// splitSides divides columns of a join into those of its left input and those of its right input.
func splitSides(columns []int, width int) (left, right []int) {
	for _, c := range columns {
		if c < width {
			left = append(left, c)
		} else {
			right = append(right, c-width)
		}
	}
	return left, right
}

// strictInputs returns the input columns in which a NULL makes one of the selected items NULL.
func strictInputs(items []logical.Item, selected []int) (columns []int) {
	for _, c := range selected {
		if c < len(items) {
			columns = logical.UnionOf(columns, strictColumns(items[c].Expr))
		}
	}
	return columns
}

// strictColumns returns the columns in which a NULL makes one of the expressions NULL.
func strictColumns(all ...logical.Expr) (columns []int) {
	for _, e := range all {
		switch e := e.(type) {
		case *logical.Column:
			columns = append(columns, e.Index)
		case *logical.Call:
			if e.Name == "in" {
				columns = append(columns, strictColumns(e.Args[0])...)
			} else if logical.Strict(e) {
				columns = append(columns, strictColumns(e.Args...)...)
			}
		}
	}
	return columns
}

// nullRejected returns the columns in which a NULL keeps a predicate from being true.
func nullRejected(e logical.Expr) []int {
	if c, ok := e.(*logical.Call); ok {
		switch c.Name {
		case "and":
			return append(nullRejected(c.Args[0]), nullRejected(c.Args[1])...)
		case "or":
			other := nullRejected(c.Args[1])
			return slices.DeleteFunc(nullRejected(c.Args[0]), func(column int) bool { return !slices.Contains(other, column) })
		case "not":
			if test, ok := c.Args[0].(*logical.Call); ok && test.Name == "is null" {
				return strictColumns(test.Args[0])
			}
		}
	}
	return strictColumns(e)
}
