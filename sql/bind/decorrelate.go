package bind

import (
	"errors"

	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/parse"
)

// decorrelated is a decorrelated subquery, which is computed for all rows of the outer query at once. After its own
// columns, each row has the correlated values to which it belongs. The outer query is joined with it on these values.
type decorrelated struct {
	logical.Node
	// keys are the outer query's expressions for the correlated values.
	keys []logical.Expr
	// width is the number of the subquery's own columns.
	width int
	// exact reports that the join must treat NULL as an ordinary value.
	exact bool
	// empty is set if the subquery always has one row, but the node lacks that row when its input is empty. It has the
	// values of the missing row.
	empty []logical.Expr
}

var (
	// errExact reports that the subquery depends on the outer query by more than equalities.
	errExact           = errors.New("the subquery needs the values of the outer query")
	errNotDecorrelated = errors.New("the operator cannot be decorrelated")
)

// decorrelate decorrelates a subquery of the query at a level, whose rows come from n. above rewrites the outer query's
// expressions over n. With complete, the result has a row wherever the subquery has one.
//
// If the subquery is correlated only by equalities in one filter, its own columns stand in for the outer values:
//
//	(SELECT avg(quantity) FROM items i WHERE i.part = p.part)   becomes   SELECT avg(quantity), part FROM items GROUP BY part
//
// Otherwise the distinct outer values are joined with the subquery's tables (T. Neumann and A. Kemper, Unnesting
// Arbitrary Queries, 2015).
func (p *binder) decorrelate(
	inner, n logical.Node, level int, complete bool, above func(logical.Expr) (logical.Expr, error),
) (*decorrelated, error) {
	of := correlatedRefs(inner, level)
	l := &decorrelator{decorrelated: decorrelated{width: len(inner.Columns())}, level: level}
	if len(of) == 0 {
		l.Node = inner
		return &l.decorrelated, nil
	}
	at := of[0].At()
	if l.onlyEqualities(inner) {
		err := l.all(inner)
		if err == nil && !(complete && l.empty != nil) {
			return &l.decorrelated, nil
		}
		if err != nil && !errors.Is(err, errExact) {
			return nil, err
		}
	}
	p.selects += countNodes(n)
	if p.selects > maxNodes {
		return nil, tooLarge(at)
	}
	values := &logical.Project{Input: n}
	l = &decorrelator{decorrelated: decorrelated{width: l.width, exact: true}, level: level, of: of}
	for _, o := range of {
		x, err := above(o.Expr)
		if err != nil {
			return nil, err
		}
		l.keys = append(l.keys, o.Expr)
		values.Items = append(values.Items, logical.Item{Expr: typedAsText(x), Name: "value"})
	}
	if err := checkRepeatable(values); err != nil {
		return nil, err
	}
	l.domain = &logical.Aggregate{Input: values, Keys: logical.Identity(values.Columns())}
	if err := l.all(inner); err != nil {
		return nil, parse.Errorf(at, "", "this part of a subquery cannot refer to columns of the outer query").
			Instead("rewrite the subquery as a join").WithState(parse.FeatureNotSupported)
	}
	return &l.decorrelated, nil
}

// join joins n, which has the rows of the outer query, with the subquery.
func (u *decorrelated) join(kind logical.JoinKind, n logical.Node, above func(logical.Expr) (logical.Expr, error)) (*logical.Join, error) {
	j := &logical.Join{Kind: kind, Left: n, Right: u.Node}
	columns := logical.Identity(u.Columns())
	for i, k := range u.keys {
		x, err := above(k)
		if err != nil {
			return nil, err
		}
		if u.exact {
			j.AddNullSafeKey(typedAsText(x), columns[u.width+i].Expr)
		} else if err := addEquality(j, typedAsText(x), columns[u.width+i].Expr); err != nil {
			return nil, err
		}
	}
	if len(j.LeftKeys) == 0 {
		j.LeftKeys, j.RightKeys = logical.ConstantKey(), logical.ConstantKey()
	}
	return j, nil
}

// decorrelator carries the correlated values up through the operators of a subquery.
type decorrelator struct {
	decorrelated
	level int
	// at is the only correlated filter. It equates keys with own.
	at  *logical.Filter
	own []logical.Expr
	// Otherwise domain has the distinct combinations of the values in of.
	of     []*correlated
	domain logical.Node
}

func (l *decorrelator) all(n logical.Node) (err error) {
	l.Node, err = l.node(n)
	return err
}

// onlyEqualities reports whether all correlated references are equalities in one filter.
func (l *decorrelator) onlyEqualities(n logical.Node) bool {
	ok := true
	var visit func(logical.Node)
	visit = func(n logical.Node) {
		f, isFilter := n.(*logical.Filter)
		var keys, own []logical.Expr
		expressions(n, func(e logical.Expr) {
			parts := []logical.Expr{e}
			if isFilter {
				parts = logical.Conjuncts(e)
			}
			for _, part := range parts {
				if theirs, _ := refersTo(part, l.level); !theirs {
					continue
				}
				k, o := correlatedEquality(part, l.level)
				if ok = ok && isFilter && k != nil; ok {
					keys, own = append(keys, uncorrelated(k, l.level)), append(own, o)
				}
			}
		})
		if keys != nil {
			ok = ok && l.at == nil
			l.at = f
			l.keys = keys
			l.own = own
		}
		for _, in := range n.Children() {
			visit(*in)
		}
	}
	visit(n)
	return ok
}

// correlatedEquality returns the sides of an equality between the outer query and the subquery, or nil if e is not one.
func correlatedEquality(e logical.Expr, level int) (theirs, own logical.Expr) {
	c, ok := e.(*logical.Call)
	if !ok || c.Name != "=" {
		return nil, nil
	}
	for i, x := range c.Args {
		y := c.Args[1-i]
		xo, xi := refersTo(x, level)
		yo, _ := refersTo(y, level)
		if xo && !xi && !yo {
			return x, y
		}
	}
	return nil, nil
}

// rewriteExpr rewrites an expression over a node as one over the lifted node, whose own columns come first.
func (l *decorrelator) rewriteExpr(e logical.Expr, width int) logical.Expr {
	if e == nil {
		return nil
	}
	return logical.Transform(e, func(e logical.Expr) (logical.Expr, bool) {
		if o, ok := e.(*correlated); ok && o.level == l.level {
			for i, known := range l.of {
				if known.String() == o.String() {
					return l.value(width+i, i), true
				}
			}
		}
		return e, false
	})
}

// value returns the column with the i-th correlated value.
func (l *decorrelator) value(at, i int) *logical.Column {
	return &logical.Column{Index: at, Name: "value", DataType: typedAsText(l.of[i]).Type(), Optional: true}
}

func (l *decorrelator) isCorrelated(n logical.Node) bool {
	return n == logical.Node(l.at) || len(correlatedRefs(n, l.level)) > 0
}

// node lifts one operator. The result has the operator's columns, followed by one for each key.
func (l *decorrelator) node(n logical.Node) (logical.Node, error) {
	if !l.isCorrelated(n) {
		if l.domain == nil {
			return nil, errExact
		}
		return &logical.Join{Left: n, Right: l.domain, LeftKeys: logical.ConstantKey(), RightKeys: logical.ConstantKey()}, nil
	}
	if f, ok := n.(*logical.Filter); ok && !l.isCorrelated(f.Input) {
		return l.filter(f), nil
	}
	if j, ok := n.(*logical.Join); ok {
		return l.join(j)
	}
	if u, ok := n.(*logical.Union); ok {
		out := &logical.Union{}
		for _, in := range u.Inputs {
			lifted, err := l.side(in)
			if err != nil {
				return nil, err
			}
			out.Inputs = append(out.Inputs, lifted)
		}
		return out, nil
	}
	inputs := n.Children()
	if len(inputs) != 1 {
		return nil, errNotDecorrelated
	}
	width := len((*inputs[0]).Columns())
	in, err := l.node(*inputs[0])
	if err != nil {
		return nil, err
	}
	if p, ok := n.(*logical.Project); ok {
		return l.project(p, in, width), nil
	}
	if l.empty != nil {
		return nil, errExact
	}
	// The correlated values follow the input's columns, and must move to the end.
	values := make([]int, len(l.keys))
	for i := range values {
		values[i] = width + i
	}
	var out logical.Node
	own := len(n.Columns())
	switch n := n.(type) {
	case *logical.Filter:
		return &logical.Filter{Input: in, Predicate: l.rewriteExpr(n.Predicate, width)}, nil
	case *logical.Aggregate:
		return l.group(n, in, width)
	case *logical.Rank:
		r := *n
		r.Input = in
		r.Partition = append(append([]int(nil), n.Partition...), values...)
		out = &r
	case *logical.Over:
		o := *n
		o.Input = in
		o.Partition = append(append([]int(nil), n.Partition...), values...)
		out = &o
	case *logical.TimeWindow:
		w := *n
		w.Input = in
		out = &w
	case *logical.Expand:
		s := *n
		s.Input = in
		s.Keys = nil
		for _, k := range n.Keys {
			s.Keys = append(s.Keys, logical.Item{Expr: l.rewriteExpr(k.Expr, width), Name: k.Name})
		}
		out = &s
	case *logical.ProjectSet:
		e := *n
		e.Input = in
		e.Functions = nil
		for _, s := range n.Functions {
			c := *s
			c.Args = nil
			for _, a := range s.Args {
				c.Args = append(c.Args, l.rewriteExpr(a, width))
			}
			e.Functions = append(e.Functions, &c)
		}
		out = &e
	case *logical.MatchRecognize:
		return nil, parse.Errorf(n.Place, "match_recognize", "has an input that refers to the outer query").
			Instead("partition by the correlated column, and move the condition after MATCH_RECOGNIZE").WithState(parse.FeatureNotSupported)
	default:
		return nil, errNotDecorrelated
	}
	return moveToEnd(out, width, len(values), own), nil
}

// side lifts one of several inputs, which must have its rows for every correlated value.
func (l *decorrelator) side(n logical.Node) (logical.Node, error) {
	out, err := l.node(n)
	if err == nil && l.empty != nil {
		err = errExact
	}
	return out, err
}

// moveToEnd moves some columns, starting at a position, after the node's own columns.
func moveToEnd(n logical.Node, at, some, own int) logical.Node {
	all := logical.Identity(n.Columns())
	items := append(append([]logical.Item(nil), all[:at]...), all[at+some:own+some]...)
	return &logical.Project{Input: n, Items: append(items, all[at:at+some]...)}
}
