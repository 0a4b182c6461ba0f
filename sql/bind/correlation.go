package bind

import (
	"fmt"

	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/parse"
)

// correlated is a correlated reference: an expression of an enclosing query. It is constant during one evaluation of the
// subquery. A finished plan has none: see [decorrelated].
type correlated struct {
	logical.Expr
	// level is the nesting level of the query whose columns it refers to.
	level int
}

func (o *correlated) At() parse.Place { return logical.PlaceOf(o.Expr) }
func (o *correlated) Nullable() bool  { return logical.Nullable(o.Expr) }
func (o *correlated) String() string  { return fmt.Sprintf("outer(%s)@%d", o.Expr, o.level) }

// open attaches a scope to the query that is being bound.
func (p *binder) open(s *scope) *scope {
	s.p, s.parent, s.level = p, p.parent, p.level
	return s
}

// inner binds a subquery that may refer to columns of s. The order of its rows is ignored.
func (p *binder) inner(s *scope, q *parse.Query) (logical.Node, error) {
	around, level := p.parent, p.level
	defer func() {
		p.parent = around
		p.level = level
	}()
	p.parent = s
	p.level = s.level + 1
	return p.unsorted(q)
}

// expressions calls f for each of a node's own expressions.
func expressions(n logical.Node, f func(logical.Expr)) {
	some := func(all ...logical.Expr) {
		for _, e := range all {
			if e != nil {
				f(e)
			}
		}
	}
	switch n := n.(type) {
	case *logical.Filter:
		f(n.Predicate)
	case *logical.Project:
		for _, i := range n.Items {
			f(i.Expr)
		}
	case *logical.Aggregate:
		for _, k := range n.Keys {
			f(k.Expr)
		}
		for _, a := range n.Aggregates {
			some(a.Arg, a.Filter)
		}
	case *logical.Join:
		some(n.LeftKeys...)
		some(n.RightKeys...)
		some(n.Residual)
	case *logical.Expand:
		for _, k := range n.Keys {
			f(k.Expr)
		}
	case *logical.ProjectSet:
		for _, s := range n.Functions {
			some(s.Args...)
		}
	}
}

// correlatedRefs returns the distinct references to the query at a level, in n and its inputs.
func correlatedRefs(n logical.Node, level int) []*correlated {
	var all []*correlated
	known := map[string]bool{}
	var visit func(logical.Node)
	visit = func(n logical.Node) {
		expressions(n, func(e logical.Expr) {
			logical.Transform(e, func(e logical.Expr) (logical.Expr, bool) {
				if o, ok := e.(*correlated); ok && o.level == level && !known[o.String()] {
					known[o.String()] = true
					all = append(all, o)
				}
				return e, false
			})
		})
		for _, in := range n.Children() {
			visit(*in)
		}
	}
	visit(n)
	return all
}

// refersTo reports whether e refers to the query at a level, and whether it refers to columns of its own query.
func refersTo(e logical.Expr, level int) (theirs, own bool) {
	logical.Transform(e, func(e logical.Expr) (logical.Expr, bool) {
		switch e := e.(type) {
		case *correlated:
			theirs = theirs || e.level == level
		case *logical.Column:
			own = true
		}
		return e, false
	})
	return theirs, own
}

// uncorrelated replaces the references to the query at a level by that query's own expressions.
func uncorrelated(e logical.Expr, level int) logical.Expr {
	return logical.Transform(e, func(e logical.Expr) (logical.Expr, bool) {
		if o, ok := e.(*correlated); ok && o.level == level {
			return o.Expr, true
		}
		return e, false
	})
}

// countNodes returns the number of nodes in a plan.
func countNodes(n logical.Node) int {
	all := 1
	for _, in := range n.Children() {
		all += countNodes(*in)
	}
	return all
}
