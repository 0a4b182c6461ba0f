package logical

import "slices"

// Transform returns a copy of e in which f has replaced subexpressions, from the root down. Where f reports false,
// Transform descends into the arguments.
func Transform(e Expr, f func(Expr) (Expr, bool)) Expr {
	if to, ok := f(e); ok {
		return to
	}
	return MapArgs(e, func(e Expr) Expr { return Transform(e, f) })
}

// MapArgs returns a copy of e in which each direct subexpression is replaced by the result of f.
func MapArgs(e Expr, f func(Expr) Expr) Expr {
	switch e := e.(type) {
	case *Call:
		c := *e
		c.Args = mapped(e.Args, f)
		return &c
	case *Case:
		c := *e
		c.When = mapped(e.When, func(w When) When { return When{f(w.If), f(w.Then)} })
		if e.Else != nil {
			c.Else = f(e.Else)
		}
		return &c
	}
	return e
}

// Visit calls f for e and for each of its subexpressions.
func Visit(e Expr, f func(Expr)) {
	f(e)
	switch e := e.(type) {
	case *Call:
		for _, a := range e.Args {
			Visit(a, f)
		}
	case *Case:
		for _, w := range e.When {
			Visit(w.If, f)
			Visit(w.Then, f)
		}
		if e.Else != nil {
			Visit(e.Else, f)
		}
	}
}

// VisitColumns calls f for each column reference in e.
func VisitColumns(e Expr, f func(*Column)) {
	Visit(e, func(e Expr) {
		if c, ok := e.(*Column); ok {
			f(c)
		}
	})
}

// ColumnsOf returns the sorted positions of the columns that e refers to.
func ColumnsOf(e Expr) (positions []int) {
	VisitColumns(e, func(c *Column) { positions = append(positions, c.Index) })
	return UnionOf(positions, nil)
}

// ColumnsUsed is like [ColumnsOf] for several expressions, any of which may be nil.
func ColumnsUsed(all ...Expr) (columns []int) {
	for _, e := range all {
		if e != nil {
			columns = UnionOf(columns, ColumnsOf(e))
		}
	}
	return columns
}

// AllColumns returns the positions of all columns of n.
func AllColumns(n Node) []int {
	all := make([]int, len(n.Columns()))
	for i := range all {
		all[i] = i
	}
	return all
}

// UnionOf returns the sorted union of two sets of positions.
func UnionOf(a, b []int) []int {
	all := append(slices.Clone(a), b...)
	slices.Sort(all)
	return slices.Compact(all)
}

// Within reports whether e refers to at least one column, and only to columns in [from, to).
func Within(e Expr, from, to int) bool {
	some, all := false, true
	VisitColumns(e, func(c *Column) { some, all = true, all && from <= c.Index && c.Index < to })
	return some && all
}

func mapColumns(e Expr, f func(*Column) Expr) Expr {
	return Transform(e, func(e Expr) (Expr, bool) {
		if c, ok := e.(*Column); ok {
			return f(c), true
		}
		return e, false
	})
}

// Substitute replaces each column reference in e by the item that computes the column.
func Substitute(e Expr, items []Item) Expr {
	return mapColumns(e, func(c *Column) Expr { return items[c.Index].Expr })
}

// Remap moves each column reference in e to its new position.
func Remap(e Expr, positions map[int]int) Expr {
	return mapColumns(e, func(c *Column) Expr {
		to := *c
		to.Index = positions[c.Index]
		return &to
	})
}

// Shift adds an offset to each column reference in e.
func Shift(e Expr, by int) Expr {
	return mapColumns(e, func(c *Column) Expr {
		to := *c
		to.Index += by
		return &to
	})
}

// Conjuncts splits a predicate at its ANDs.
func Conjuncts(e Expr) []Expr {
	if c, ok := e.(*Call); ok && c.Name == "and" {
		return append(Conjuncts(c.Args[0]), Conjuncts(c.Args[1])...)
	}
	return []Expr{e}
}

// AtMostOneRow reports whether n never has more than one row.
func AtMostOneRow(n Node) bool {
	switch n := n.(type) {
	case *Project:
		return AtMostOneRow(n.Input)
	case *Filter:
		return AtMostOneRow(n.Input)
	case *Aggregate:
		return len(n.Keys) == 0
	case *Values:
		return len(n.Rows) == 1
	}
	return false
}
