package bind

import (
	"fmt"

	"github.com/weirflow/weir/sql/internal/logical"
	"github.com/weirflow/weir/sql/internal/parse"
	"github.com/weirflow/weir/table"
)

// outer is an expression of the query around the one in which it stands. It is the same for all rows of the inner query, which is computed for each row of the
// outer one. In a complete plan there is none: see [unnested].
type outer struct {
	logical.Expr
	// level is that of the query whose columns it has.
	level int
}

func (o *outer) At() parse.Place { return logical.PlaceOf(o.Expr) }
func (o *outer) Nullable() bool  { return logical.Nullable(o.Expr) }
func (o *outer) String() string  { return fmt.Sprintf("outer(%s)@%d", o.Expr, o.level) }

// open makes a scope one of the query that is being planned.
func (p *binder) open(s *scope) *scope {
	s.p, s.around, s.level = p, p.around, p.level
	return s
}

// inner plans a query that may name columns of s. Its order means nothing.
func (p *binder) inner(s *scope, q *parse.Query) (logical.Node, error) {
	around, level := p.around, p.level
	defer func() { p.around, p.level = around, level }()
	p.around, p.level = s, s.level+1
	return p.unsorted(q)
}

// expressions calls f for each expression of a node itself.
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

// outers are the expressions of a level's query that a node, or what it reads, has. Each comes once.
func outers(n logical.Node, level int) []*outer {
	var all []*outer
	known := map[string]bool{}
	var visit func(logical.Node)
	visit = func(n logical.Node) {
		expressions(n, func(e logical.Expr) {
			logical.Transform(e, func(e logical.Expr) (logical.Expr, bool) {
				if o, ok := e.(*outer); ok && o.level == level && !known[o.String()] {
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

// outward reports whether an expression has a part of a level's query, and whether it has a column of its own one.
func outward(e logical.Expr, level int) (theirs, own bool) {
	logical.Transform(e, func(e logical.Expr) (logical.Expr, bool) {
		switch e := e.(type) {
		case *outer:
			theirs = theirs || e.level == level
		case *logical.Column:
			own = true
		}
		return e, false
	})
	return theirs, own
}

// returned are the parts of a level's query in an expression as they are in that query.
func returned(e logical.Expr, level int) logical.Expr {
	return logical.Transform(e, func(e logical.Expr) (logical.Expr, bool) {
		if o, ok := e.(*outer); ok && o.level == level {
			return o.Expr, true
		}
		return e, false
	})
}

// count is how many nodes there are.
func count(n logical.Node) int {
	all := 1
	for _, in := range n.Children() {
		all += count(*in)
	}
	return all
}

// addNullSafeKey adds keys that are equal also where both are NULL.
func addNullSafeKey(j *logical.Join, left, right logical.Expr) {
	if !logical.Nullable(left) && !logical.Nullable(right) {
		j.LeftKeys, j.RightKeys = append(j.LeftKeys, left), append(j.RightKeys, right)
		return
	}
	t := left.Type()
	none := &logical.Const{Value: table.NewVector(t.Kind.Store(), 1), DataType: t}
	for _, key := range []func(logical.Expr) logical.Expr{
		func(e logical.Expr) logical.Expr {
			return &logical.Call{Name: "is null", Args: []logical.Expr{e}, DataType: table.Bool.Of()}
		},
		func(e logical.Expr) logical.Expr {
			return &logical.Call{Name: "coalesce", Args: []logical.Expr{e, none}, DataType: t}
		},
	} {
		j.LeftKeys, j.RightKeys = append(j.LeftKeys, key(left)), append(j.RightKeys, key(right))
	}
}
