package bind

import (
	"slices"

	"github.com/weirflow/weir/sql/internal/logical"
	"github.com/weirflow/weir/sql/internal/parse"
)

// where adds conditions. One that is EXISTS or IN with a query becomes a join.
func (p *binder) where(n logical.Node, s *scope, conditions []parse.Expr) (logical.Node, error) {
	for _, part := range conditions {
		what, not := part, false
		for {
			u, ok := what.(*parse.Unary)
			if !ok || u.Op != "not" {
				break
			}
			what, not = u.X, !not
		}
		var err error
		var joined logical.Node
		switch q := what.(type) {
		case *parse.Exists:
			var inner logical.Node
			if inner, err = p.inner(s, q.Query); err == nil {
				joined, err = p.partners(n, s, q.Place, inner, nil, not)
			}
		case *parse.In:
			if q.Query != nil {
				joined, err = p.memberOf(n, s, q, not != q.Not)
			}
		}
		if err != nil {
			return nil, err
		}
		if joined != nil {
			n = joined
			continue
		}
		if n, err = p.met(n, s, part, "WHERE"); err != nil {
			return nil, err
		}
	}
	return n, nil
}

// met leaves the rows that meet a condition, in which there may be queries.
func (p *binder) met(n logical.Node, s *scope, e parse.Expr, where string) (logical.Node, error) {
	var all []subquery
	before := s.asked
	s.asked = &all
	defer func() { s.asked = before }()
	c, err := s.condition(e, where)
	if err != nil || len(all) == 0 {
		return &logical.Filter{Input: n, Predicate: c}, err
	}
	own := logical.Identity(n.Columns())
	n, replace, err := p.answered(n, all, func(e logical.Expr) (logical.Expr, error) { return e, nil })
	if err != nil {
		return nil, err
	}
	return &logical.Project{Input: &logical.Filter{Input: n, Predicate: replace(c)}, Items: own}, nil
}

// memberOf makes a join of a condition x IN (query), but for one that nobody can join: NOT IN where there may be NULL.
func (p *binder) memberOf(n logical.Node, s *scope, in *parse.In, not bool) (logical.Node, error) {
	s.p = p
	xs, inner, err := s.compared(in.Place, in.X, in.Query)
	if err != nil {
		return nil, err
	}
	for i, c := range inner.Columns() {
		if not && (c.Optional || logical.Nullable(xs[i])) {
			return nil, nil
		}
	}
	return p.partners(n, s, in.Place, inner, xs, not)
}

// partners leaves the rows of n for which an inner query has a row whose first columns are equal to xs, or none.
func (p *binder) partners(n logical.Node, s *scope, at parse.Place, inner logical.Node, xs []logical.Expr, not bool) (logical.Node, error) {
	j := &logical.Join{Place: at, Kind: logical.Semi, Left: n}
	if not {
		j.Kind = logical.Anti
	}
	rows := inner
	// Conditions on top of the inner query may compare both: they are the join's.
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
	if len(outers(inner, s.level)) > 0 {
		return p.unnestedPartners(j, s, rows, xs)
	}
	width := len(n.Columns())
	var before, both []logical.Expr
	for _, c := range conditions {
		theirs, _ := outward(c, s.level)
		if k, o := across(c, s.level); k != nil {
			if _, some := outward(o, s.level); some {
				if err := addEquality(j, returned(k, s.level), o); err != nil {
					return nil, err
				}
				continue
			}
		}
		if theirs {
			both = append(both, returned(logical.Shift(c, width), s.level))
		} else {
			before = append(before, c)
		}
	}
	for i, x := range xs {
		if theirs, _ := outward(own[i], s.level); theirs {
			both = append(both, logical.BoolCall(at, "=", x, returned(logical.Shift(own[i], width), s.level)))
		} else if err := addEquality(j, settled(x), own[i]); err != nil {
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

// unnestedPartners is for a query that names columns of the outer one deep within.
func (p *binder) unnestedPartners(j *logical.Join, s *scope, inner logical.Node, xs []logical.Expr) (logical.Node, error) {
	same := func(e logical.Expr) (logical.Expr, error) { return e, nil }
	u, err := p.unnest(inner, j.Left, s.level, true, same)
	if err != nil {
		return nil, err
	}
	out, err := u.join(j.Kind, j.Left, same)
	if err != nil {
		return nil, err
	}
	out.Place = j.Place
	for i, x := range xs {
		if err := addEquality(out, settled(x), logical.Identity(u.Columns())[i].Expr); err != nil {
			return nil, err
		}
	}
	return out, nil
}

// shared are the conditions that all parts between OR have: (a AND b) OR (a AND c) has a. Tables may be joined by them.
func shared(e parse.Expr) []parse.Expr {
	b, ok := e.(*parse.Binary)
	if !ok || b.Op != "or" {
		return nil
	}
	common := written(b.Right)
	for left := b.Left; left != nil; {
		part := left
		if l, ok := left.(*parse.Binary); ok && l.Op == "or" {
			part, left = l.Right, l.Left
		} else {
			left = nil
		}
		own := written(part)
		common = slices.DeleteFunc(common, func(c parse.Expr) bool {
			return !slices.ContainsFunc(own, func(o parse.Expr) bool { return parse.Print(o) == parse.Print(c) })
		})
	}
	return common
}

// written are the parts of a condition between which there is AND.
func written(e parse.Expr) []parse.Expr {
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
