package optimize

import (
	"slices"

	"github.com/weirflow/weir/sql/internal/logical"
	"github.com/weirflow/weir/table"
)

func pushProjectSet(n *logical.ProjectSet, conditions []logical.Expr) logical.Node {
	inner, outer := divide(conditions, len(n.Input.Columns()))
	e := *n
	e.Input = push(n.Input, inner)
	return logical.WithFilter(&e, outer)
}

func pushOver(n *logical.Over, conditions []logical.Expr) logical.Node {
	o := *n
	o.Input = push(n.Input, nil) // fewer rows would have other results
	return logical.WithFilter(&o, conditions)
}

// bounded reports how many rows of a partition a condition wants at most, by the number in a column: 0 where it says nothing. It is exact if all of these meet
// the condition.
func bounded(e logical.Expr, column int) (most int64, exact bool) {
	c, ok := e.(*logical.Call)
	if !ok || len(c.Args) != 2 {
		return 0, false
	}
	n, ok := c.Args[0].(*logical.Column)
	value, constant := c.Args[1].(*logical.Const)
	if !ok || !constant || n.Index != column || value.Null() || value.DataType.Kind != table.Int64 {
		return 0, false
	}
	switch m := value.Value.Integers[0]; c.Name {
	case "<=":
		return max(m, 1), m >= 1
	case "=":
		return max(m, 1), m == 1
	case "<":
		return max(m-1, 1), m > 1
	}
	return 0, false
}

// push brings conditions on the rows of n as near to the tables as they can go.
func push(n logical.Node, conditions []logical.Expr) logical.Node {
	switch n := n.(type) {
	case *logical.ProjectSet:
		return pushProjectSet(n, conditions)
	case *logical.Over:
		return pushOver(n, conditions)
	case *logical.SessionWindow:
		return pushSessionWindow(n, conditions)
	case *logical.Expand:
		return pushExpand(n, conditions)
	case *logical.TemporalJoin:
		return pushTemporalJoin(n, conditions)
	case *logical.Watermark:
		return pushWatermark(n, conditions)
	case *logical.Filter:
		return push(n.Input, append(logical.Conjuncts(n.Predicate), conditions...))
	case *logical.Project:
		inner := make([]logical.Expr, len(conditions))
		for i, c := range conditions {
			inner[i] = logical.Substitute(c, n.Items)
		}
		return &logical.Project{Input: push(n.Input, inner), Items: n.Items}
	case *logical.Union:
		u := &logical.Union{}
		for _, in := range n.Inputs {
			u.Inputs = append(u.Inputs, push(in, conditions))
		}
		return u
	case *logical.Aggregate:
		var inner, outer []logical.Expr
		for _, c := range conditions {
			// Without keys there is a group also of no rows.
			if len(n.Keys) > 0 && logical.Within(c, 0, len(n.Keys)) {
				inner = append(inner, logical.Substitute(c, n.Keys))
			} else {
				outer = append(outer, c)
			}
		}
		g := *n
		g.Input = push(n.Input, inner)
		return logical.WithFilter(&g, outer)
	case *logical.Join:
		return pushJoin(n, conditions)
	case *logical.Rank:
		r := *n
		r.Input = push(n.Input, nil) // fewer rows would have other numbers
		var behind []logical.Expr
		for _, c := range conditions {
			most, exact := bounded(c, len(n.Input.Columns()))
			if most > 0 && (r.Limit == 0 || most < r.Limit) {
				r.Limit = most
			}
			if !exact {
				behind = append(behind, c)
			}
		}
		return logical.WithFilter(&r, behind)
	case *logical.TimeWindow:
		inner, outer := divide(conditions, len(n.Input.Columns()))
		w := *n
		w.Input = push(n.Input, inner)
		return logical.WithFilter(&w, outer)
	case *logical.Sort:
		s := *n
		s.Input = push(n.Input, nil)
		return logical.WithFilter(&s, conditions)
	}
	return logical.WithFilter(n, conditions)
}

func pushJoin(n *logical.Join, conditions []logical.Expr) logical.Node {
	var left, right, behind []logical.Expr
	width := len(n.Left.Columns())
	for _, c := range conditions {
		switch {
		case logical.Within(c, 0, width) && n.Kind != logical.Right && n.Kind != logical.Full:
			left = append(left, c)
		case logical.Within(c, width, 1<<30) && (n.Kind == logical.Inner || n.Kind == logical.Right):
			right = append(right, logical.Shift(c, -width))
		default:
			behind = append(behind, c)
		}
	}
	j := *n
	j.Left, j.Right = push(n.Left, left), push(n.Right, right)
	return logical.WithFilter(&j, behind)
}

// divide tells the conditions on the first columns alone from the others.
func divide(conditions []logical.Expr, width int) (inner, outer []logical.Expr) {
	for _, c := range conditions {
		if logical.Within(c, 0, width) {
			inner = append(inner, c)
		} else {
			outer = append(outer, c)
		}
	}
	return inner, outer
}

// pushSessionWindow lets no condition through but those on the partition: others would make pauses.
func pushSessionWindow(n *logical.SessionWindow, conditions []logical.Expr) logical.Node {
	var inner, outer []logical.Expr
	for _, c := range conditions {
		of := logical.ColumnsOf(c)
		if len(of) > 0 && !slices.ContainsFunc(of, func(i int) bool { return !slices.Contains(n.Partition, i) }) {
			inner = append(inner, c)
		} else {
			outer = append(outer, c)
		}
	}
	s := *n
	s.Input = push(n.Input, inner)
	return logical.WithFilter(&s, outer)
}

func pushExpand(n *logical.Expand, conditions []logical.Expr) logical.Node {
	s := *n
	s.Input = push(n.Input, nil)
	return logical.WithFilter(&s, conditions)
}

// pushTemporalJoin lets no condition through to the versions: an older one would take the place of one that is left out.
func pushTemporalJoin(n *logical.TemporalJoin, conditions []logical.Expr) logical.Node {
	left, behind := divide(conditions, len(n.Left.Columns()))
	t := *n
	t.Left, t.Right = push(n.Left, left), push(n.Right, nil)
	return logical.WithFilter(&t, behind)
}

func pushWatermark(n *logical.Watermark, conditions []logical.Expr) logical.Node {
	w := *n
	w.Input = push(n.Input, conditions)
	return &w
}
