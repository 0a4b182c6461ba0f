package optimize

import (
	"math"
	"slices"

	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/table"
)

// pushPredicates moves each conjunct of each filter as close to the scans as it can go.
func pushPredicates(n logical.Node) logical.Node { return push(n, nil) }

// push returns a copy of n that also applies the predicates. Conjuncts keep their order, since an earlier one may guard
// a later one against an error. A volatile expression is neither moved nor duplicated.
func push(n logical.Node, predicates []logical.Expr) logical.Node {
	// through pushes the predicates that can pass to the only input of n, and applies the others above n.
	through := func(passes func(logical.Expr) bool) logical.Node {
		below, above := partition(predicates, passes)
		return logical.WithFilter(logical.MapInputs(n, func(in logical.Node) logical.Node { return push(in, below) }), above)
	}
	switch n := n.(type) {
	case *logical.Filter:
		volatile, stable := partition(logical.Conjuncts(n.Predicate), logical.Volatile)
		if len(volatile) > 0 { // it may guard the predicates from above
			return logical.WithFilter(push(n.Input, stable), append(volatile, predicates...))
		}
		return push(n.Input, append(stable, predicates...))
	case *logical.Project:
		// The references to a CTE see the same random values only if their sub-plans stay equal, and so are shared.
		random := slices.ContainsFunc(n.Items, callsRandom)
		below, above := substituted(predicates, n.Items, func(logical.Expr) bool { return !random })
		return logical.WithFilter(&logical.Project{Input: push(n.Input, below), Items: n.Items}, above)
	case *logical.Aggregate:
		// A predicate without columns stays above: a global aggregate has a row even if its input has none.
		below, above := substituted(predicates, n.Keys, readsFirstColumns(len(n.Keys)))
		a := *n
		a.Input = push(n.Input, below)
		return logical.WithFilter(&a, above)
	case *logical.Union, *logical.Watermark, *logical.TemporalFilter:
		return through(func(logical.Expr) bool { return true })
	case *logical.TimeWindow:
		return through(readsFirstColumns(len(n.Input.Columns())))
	case *logical.TableLookup:
		return through(readsFirstColumns(len(n.Input.Columns())))
	case *logical.ProjectSet:
		return through(readsFirstColumns(len(n.Input.Columns())))
	case *logical.SessionWindow: // a predicate on any other column would open gaps between rows
		return through(func(p logical.Expr) bool {
			columns := logical.ColumnsOf(p)
			return len(columns) > 0 && !slices.ContainsFunc(columns, func(c int) bool { return !slices.Contains(n.Partition, c) })
		})
	case *logical.Join:
		return pushJoin(n, predicates)
	case *logical.TemporalJoin: // a filter on the versions would let an older version replace one that it removes
		left, above := partition(predicates, readsFirstColumns(len(n.Left.Columns())))
		t := *n
		t.Left, t.Right = push(n.Left, left), push(n.Right, nil)
		return logical.WithFilter(&t, above)
	case *logical.Rank:
		return pushRank(n, predicates)
	}
	return through(func(logical.Expr) bool { return false })
}

func callsRandom(item logical.Item) (calls bool) {
	logical.Visit(item.Expr, func(e logical.Expr) {
		if c, ok := e.(*logical.Call); ok && c.Name == "random" {
			calls = true
		}
	})
	return calls
}

func partition(all []logical.Expr, test func(logical.Expr) bool) (yes, no []logical.Expr) {
	for _, e := range all {
		if test(e) {
			yes = append(yes, e)
		} else {
			no = append(no, e)
		}
	}
	return yes, no
}

// readsFirstColumns returns a test for predicates that refer only to the first columns.
func readsFirstColumns(width int) func(logical.Expr) bool {
	return func(p logical.Expr) bool { return logical.Within(p, 0, width) }
}

// maxSubstituted bounds the subexpressions of a predicate that is pushed through computed columns. Substitution can
// double the size of a predicate at each level of a query.
const maxSubstituted = 10_000

// substituted rewrites the predicates that can pass in terms of the input of items, and returns the others unchanged.
func substituted(predicates []logical.Expr, items []logical.Item, passes func(logical.Expr) bool) (below, above []logical.Expr) {
	for _, p := range predicates {
		if passes(p) {
			if s := logical.Substitute(p, items); !logical.Volatile(s) && exprSize(s) <= max(maxSubstituted, exprSize(p)) {
				below = append(below, s)
				continue
			}
		}
		above = append(above, p)
	}
	return below, above
}

func exprSize(e logical.Expr) (n int) {
	logical.Visit(e, func(logical.Expr) { n++ })
	return n
}

func pushJoin(n *logical.Join, predicates []logical.Expr) logical.Node {
	var left, right, above []logical.Expr
	width := len(n.Left.Columns())
	for _, p := range predicates {
		switch {
		case logical.Within(p, 0, width) && n.Kind != logical.Right && n.Kind != logical.Full:
			left = append(left, p)
		case logical.Within(p, width, math.MaxInt) && (n.Kind == logical.Inner || n.Kind == logical.Right):
			right = append(right, logical.Shift(p, -width))
		default:
			above = append(above, p)
		}
	}
	if n.Kind == logical.Inner {
		left, right = append(left, transferred(right, n.RightKeys, n.LeftKeys)...), append(right, transferred(left, n.LeftKeys, n.RightKeys)...)
	}
	j := *n
	j.Left, j.Right = push(n.Left, left), push(n.Right, right)
	return logical.WithFilter(&j, above)
}

// transferred returns the runtime filters on the keys of one side of a join, in terms of the keys of the other side.
func transferred(predicates, from, to []logical.Expr) (filters []logical.Expr) {
	for _, p := range predicates {
		if c, ok := p.(*logical.Call); ok && c.Name == logical.RuntimeFilter {
			if args := equatedColumns(c.Args, from, to); args != nil {
				filter := *c
				filter.Args = args
				filters = append(filters, &filter)
			}
		}
	}
	return filters
}

// equatedColumns returns for each of some columns the column that a join equates it with, or nil unless all have one.
func equatedColumns(columns, from, to []logical.Expr) (equated []logical.Expr) {
	for _, e := range columns {
		column, ok := e.(*logical.Column)
		i := slices.IndexFunc(from, func(key logical.Expr) bool {
			k, isColumn := key.(*logical.Column)
			return ok && isColumn && k.Index == column.Index
		})
		if i < 0 {
			return nil
		}
		if other, ok := to[i].(*logical.Column); !ok || other.DataType.Kind != column.DataType.Kind {
			return nil
		}
		equated = append(equated, to[i])
	}
	return equated
}

// pushRank turns upper bounds on the rank into its limit. No predicate passes, since it would change the ranks.
func pushRank(n *logical.Rank, predicates []logical.Expr) logical.Node {
	r := *n
	r.Input = push(n.Input, nil)
	var above []logical.Expr
	for _, p := range predicates {
		limit, exact := rankLimit(p, len(n.Input.Columns()))
		if limit > 0 && (r.Limit == 0 || limit < r.Limit) {
			r.Limit = limit
		}
		if !exact {
			above = append(above, p)
		}
	}
	return logical.WithFilter(&r, above)
}

// rankLimit returns the greatest rank that a predicate accepts in a column, or 0 if it sets no bound. The limit is exact
// if the predicate accepts all ranks up to it.
func rankLimit(e logical.Expr, column int) (limit int64, exact bool) {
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
		return max(m, 2) - 1, m > 1
	}
	return 0, false
}
