package bind

import (
	"slices"

	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/parse"
)

// where applies the conjuncts of a WHERE clause. EXISTS and IN with a subquery become semi joins or anti joins.
func (p *binder) where(n logical.Node, s *scope, conditions []parse.Expr) (logical.Node, error) {
	for _, part := range conditions {
		what, not := part, false
		for {
			u, ok := what.(*parse.Unary)
			if !ok || u.Op != "not" {
				break
			}
			what = u.X
			not = !not
		}
		var err error
		var joined logical.Node
		switch q := what.(type) {
		case *parse.Exists:
			var inner logical.Node
			if inner, err = p.inner(s, q.Query); err == nil {
				joined, err = p.semiJoin(n, s, q.Place, inner, nil, not)
			}
		case *parse.In:
			if q.Query != nil {
				joined, err = p.inToJoin(n, s, q, not != q.Not)
			}
		}
		if err != nil {
			return nil, err
		}
		if joined != nil {
			n = joined
			continue
		}
		if n, err = p.filter(n, s, part, "WHERE"); err != nil {
			return nil, err
		}
	}
	return n, nil
}

// filter filters n by a condition, which may contain subqueries.
func (p *binder) filter(n logical.Node, s *scope, e parse.Expr, where string) (logical.Node, error) {
	var all []subquery
	before := s.subqueries
	s.subqueries = &all
	defer func() { s.subqueries = before }()
	c, err := s.condition(e, where)
	if err != nil || len(all) == 0 {
		return &logical.Filter{Input: n, Predicate: c}, err
	}
	own := logical.Identity(n.Columns())
	n, replace, err := p.joinSubqueries(n, all, func(e logical.Expr) (logical.Expr, error) { return e, nil })
	if err != nil {
		return nil, err
	}
	return &logical.Project{Input: &logical.Filter{Input: n, Predicate: replace(c)}, Items: own}, nil
}

// inToJoin turns x IN (query) into a join. It returns nil for NOT IN over nullable columns, which no join expresses.
func (p *binder) inToJoin(n logical.Node, s *scope, in *parse.In, not bool) (logical.Node, error) {
	s.p = p
	xs, inner, err := s.comparisonOperand(in.Place, in.X, in.Query, true)
	if err != nil {
		return nil, err
	}
	for i, c := range inner.Columns() {
		if not && (c.Optional || logical.Nullable(xs[i])) {
			return nil, nil
		}
	}
	return p.semiJoin(n, s, in.Place, inner, xs, not)
}

// semiJoin keeps the rows of n for which a subquery has a row whose first columns equal xs, or with not, has none.
func (p *binder) semiJoin(n logical.Node, s *scope, at parse.Place, inner logical.Node, xs []logical.Expr, not bool) (logical.Node, error) {
	j := &logical.Join{Place: at, Kind: logical.Semi, Left: n}
	if not {
		j.Kind = logical.Anti
	}
	rows := inner
	// Filters at the top of the subquery may refer to both sides, and become join conditions.
	var own []logical.Expr
	for i := range xs {
		own = append(own, logical.Identity(inner.Columns())[i].Expr)
	}
	var conditions []logical.Expr
	for peeled := true; peeled; {
		switch top := inner.(type) {
		case *logical.Filter:
			conditions = append(conditions, logical.Conjuncts(top.Predicate)...)
			inner = top.Input
		case *logical.Project:
			for _, all := range [][]logical.Expr{own, conditions} {
				for i := range all {
					all[i] = logical.Substitute(all[i], top.Items)
				}
			}
			inner = top.Input
		default:
			peeled = false
		}
	}
	if len(correlatedRefs(inner, s.level)) > 0 {
		return p.decorrelatedSemiJoin(j, s, rows, xs)
	}
	width := len(n.Columns())
	var before, both []logical.Expr
	for _, c := range conditions {
		theirs, _ := refersTo(c, s.level)
		if k, o := correlatedEquality(c, s.level); k != nil {
			if _, some := refersTo(o, s.level); some {
				if err := addEquality(j, uncorrelated(k, s.level), o); err != nil {
					return nil, err
				}
				continue
			}
		}
		if theirs {
			both = append(both, uncorrelated(logical.Shift(c, width), s.level))
		} else {
			before = append(before, c)
		}
	}
	for i, x := range xs {
		if theirs, _ := refersTo(own[i], s.level); theirs {
			both = append(both, logical.BoolCall(at, "=", x, uncorrelated(logical.Shift(own[i], width), s.level)))
		} else if err := addEquality(j, typedAsText(x), own[i]); err != nil {
			return nil, err
		}
	}
	j.Right = logical.WithFilter(inner, before)
	j.Residual = logical.And(both)
	if len(j.LeftKeys) == 0 {
		j.LeftKeys, j.RightKeys = logical.ConstantKey(), logical.ConstantKey()
	}
	return j, nil
}

// decorrelatedSemiJoin handles a subquery that is correlated below its top filters.
func (p *binder) decorrelatedSemiJoin(j *logical.Join, s *scope, inner logical.Node, xs []logical.Expr) (logical.Node, error) {
	same := func(e logical.Expr) (logical.Expr, error) { return e, nil }
	u, err := p.decorrelate(inner, j.Left, s.level, true, same)
	if err != nil {
		return nil, err
	}
	out, err := u.join(j.Kind, j.Left, same)
	if err != nil {
		return nil, err
	}
	out.Place = j.Place
	for i, x := range xs {
		if err := addEquality(out, typedAsText(x), logical.Identity(u.Columns())[i].Expr); err != nil {
			return nil, err
		}
	}
	return out, nil
}

// commonConjuncts returns the conjuncts that all operands of an OR have in common, such as a in (a AND b) OR (a AND c).
// They may be join conditions.
func commonConjuncts(e parse.Expr) []parse.Expr {
	b, ok := e.(*parse.Binary)
	if !ok || b.Op != "or" {
		return nil
	}
	common := splitAnd(b.Right)
	for left := b.Left; left != nil; {
		part := left
		if l, ok := left.(*parse.Binary); ok && l.Op == "or" {
			part, left = l.Right, l.Left
		} else {
			left = nil
		}
		own := splitAnd(part)
		common = slices.DeleteFunc(common, func(c parse.Expr) bool {
			return !slices.ContainsFunc(own, func(o parse.Expr) bool { return parse.Print(o) == parse.Print(c) })
		})
	}
	return common
}

// splitAnd splits an unbound condition at its ANDs.
func splitAnd(e parse.Expr) []parse.Expr {
	var parts []parse.Expr
	for e != nil {
		b, ok := e.(*parse.Binary)
		if !ok || b.Op != "and" {
			parts = append(parts, e)
			slices.Reverse(parts)
			return parts
		}
		parts = append(parts, b.Right)
		e = b.Left
	}
	return nil
}
