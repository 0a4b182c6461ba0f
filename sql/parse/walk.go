package parse

import "slices"

// Some reports whether f is true for an expression or any subexpression. It does not descend into subqueries.
func Some(e Expr, f func(Expr) bool) bool {
	if e == nil {
		return false
	}
	if f(e) {
		return true
	}
	some := func(all ...Expr) bool {
		for _, x := range all {
			if Some(x, f) {
				return true
			}
		}
		return false
	}
	switch e := e.(type) {
	case *Unary:
		return some(e.X)
	case *Binary:
		for {
			if some(e.Right) {
				return true
			}
			l, ok := e.Left.(*Binary)
			if !ok {
				return some(e.Left)
			}
			if e = l; f(e) {
				return true
			}
		}
	case *Is:
		return some(e.X)
	case *Between:
		return some(e.X, e.From, e.To)
	case *In:
		return some(e.X) || some(e.List...)
	case *Like:
		return some(e.X, e.Pattern, e.Esc)
	case *Case:
		for _, w := range e.When {
			if some(w.If, w.Then) {
				return true
			}
		}
		return some(e.Of, e.Else)
	case *Cast:
		return some(e.X)
	case *Call:
		by := slices.Concat(e.OrderBy, e.Within)
		if e.Over != nil {
			by = append(by, e.Over.OrderBy...)
		}
		return slices.ContainsFunc(by, func(o Order) bool { return some(o.Expr) }) || e.Over != nil && some(e.Over.PartitionBy...) ||
			some(e.Args...) || some(e.Filter)
	case *Quantified:
		return some(e.X, e.Of)
	case *Array:
		return some(e.Elements...)
	case *Row:
		return some(e.Parts...)
	case *Index:
		return some(e.X, e.I, e.From, e.To)
	}
	return false
}

// HasQuery reports whether an expression contains a subquery.
func HasQuery(e Expr) bool {
	return Some(e, func(e Expr) bool {
		switch e := e.(type) {
		case *Subquery, *Exists:
			return true
		case *In:
			return e.Query != nil
		case *Array:
			return e.Query != nil
		}
		return false
	})
}
