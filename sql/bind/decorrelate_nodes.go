package bind

import (
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/table"
)

// filter lifts a filter whose input is not correlated.
func (l *decorrelator) filter(f *logical.Filter) logical.Node {
	width := len(f.Input.Columns())
	var rest []logical.Expr
	if l.domain == nil {
		for _, c := range logical.Conjuncts(f.Predicate) {
			if theirs, _ := refersTo(c, l.level); !theirs {
				rest = append(rest, c)
			}
		}
		p := &logical.Project{Input: logical.WithFilter(f.Input, rest), Items: logical.Identity(f.Columns())}
		for _, o := range l.own {
			p.Items = append(p.Items, logical.Item{Expr: o, Name: "value"})
		}
		return p
	}
	j := &logical.Join{Left: f.Input, Right: l.domain}
	for _, c := range logical.Conjuncts(f.Predicate) {
		if k, own := correlatedEquality(c, l.level); k != nil {
			if _, some := refersTo(own, l.level); some {
				j.LeftKeys, j.RightKeys = append(j.LeftKeys, own), append(j.RightKeys, l.rewriteExpr(k, 0))
				continue
			}
		}
		rest = append(rest, l.rewriteExpr(c, width))
	}
	if j.LeftKeys == nil {
		j.LeftKeys, j.RightKeys = logical.ConstantKey(), logical.ConstantKey()
	}
	return logical.WithFilter(j, rest)
}

func (l *decorrelator) project(p *logical.Project, in logical.Node, width int) logical.Node {
	out := &logical.Project{Input: in}
	for _, i := range p.Items {
		out.Items = append(out.Items, logical.Item{Expr: l.rewriteExpr(i.Expr, width), Name: i.Name})
	}
	out.Items = append(out.Items, logical.Identity(in.Columns())[width:width+len(l.keys)]...)
	if l.empty != nil {
		given := make([]logical.Item, len(l.empty))
		for i, e := range l.empty {
			given[i] = logical.Item{Expr: e}
		}
		l.empty = nil
		for _, i := range p.Items {
			l.empty = append(l.empty, logical.Substitute(i.Expr, given))
		}
	}
	return out
}

// group lifts an aggregation, by also grouping by the correlated values.
func (l *decorrelator) group(n *logical.Aggregate, in logical.Node, width int) (logical.Node, error) {
	g := *n
	g.Input = in
	g.Keys = nil
	g.Aggregates = nil
	for _, k := range n.Keys {
		g.Keys = append(g.Keys, logical.Item{Expr: l.rewriteExpr(k.Expr, width), Name: k.Name})
	}
	g.Keys = append(g.Keys, logical.Identity(in.Columns())[width:width+len(l.keys)]...)
	for _, a := range n.Aggregates {
		c := *a
		c.Arg, c.Filter = l.rewriteExpr(a.Arg, width), l.rewriteExpr(a.Filter, width)
		g.Aggregates = append(g.Aggregates, &c)
	}
	out := moveToEnd(&g, len(n.Keys), len(l.keys), len(n.Columns()))
	if len(n.Keys) > 0 {
		return out, nil
	}
	// A global aggregate has a row even if its input has none.
	var empty []logical.Expr
	for _, a := range n.Aggregates {
		e := &logical.Const{Value: table.NewVector(a.DataType.Kind.Store(), 1), DataType: a.DataType}
		if a.Name != "count" {
			e.Value.SetNull(0, 1)
		}
		empty = append(empty, e)
	}
	if l.domain == nil {
		l.empty = empty
		return out, nil
	}
	j := &logical.Join{Kind: logical.Left, Left: l.domain, Right: out}
	values := logical.Identity(l.domain.Columns())
	found := logical.Identity(out.Columns())
	for i := range values {
		j.AddNullSafeKey(values[i].Expr, found[len(empty)+i].Expr)
	}
	p, all := &logical.Project{Input: j}, logical.Identity(j.Columns())
	for i, e := range empty {
		item := all[len(values)+i]
		if !e.(*logical.Const).Null() {
			item.Expr = &logical.Call{Name: "coalesce", Args: []logical.Expr{item.Expr, e}, DataType: e.Type()}
		}
		p.Items = append(p.Items, item)
	}
	p.Items = append(p.Items, all[:len(values)]...)
	return p, nil
}

// join lifts one side of a join if that suffices. Otherwise it lifts both, and adds the correlated values to the keys.
func (l *decorrelator) join(n *logical.Join) (logical.Node, error) {
	some := func(all ...logical.Expr) bool {
		for _, e := range all {
			if e != nil {
				if theirs, _ := refersTo(e, l.level); theirs {
					return true
				}
			}
		}
		return false
	}
	left, right := l.isCorrelated(n.Left) || some(n.LeftKeys...), l.isCorrelated(n.Right) || some(n.RightKeys...)
	if some(n.Residual) && !left && !right {
		left = true
	}
	// The preserved side of an outer join must be present for every correlated value.
	switch n.Kind {
	case logical.Left, logical.Semi, logical.Anti:
		left = true
	case logical.Right:
		right = true
	case logical.Full:
		left, right = true, true
	}
	j, widths, keys := *n, [2]int{len(n.Left.Columns()), len(n.Right.Columns())}, len(l.keys)
	var err error
	if left {
		if j.Left, err = l.side(n.Left); err != nil {
			return nil, err
		}
	}
	if right {
		if j.Right, err = l.side(n.Right); err != nil {
			return nil, err
		}
	}
	j.LeftKeys, j.RightKeys = nil, nil
	for i := range n.LeftKeys {
		j.LeftKeys = append(j.LeftKeys, l.rewriteExpr(n.LeftKeys[i], widths[0]))
		j.RightKeys = append(j.RightKeys, l.rewriteExpr(n.RightKeys[i], widths[1]))
	}
	if left && right {
		if l.domain == nil {
			return nil, errExact
		}
		for i, v := range logical.Identity(j.Left.Columns())[widths[0]:] {
			j.AddNullSafeKey(v.Expr, logical.Identity(j.Right.Columns())[widths[1]+i].Expr)
		}
	}
	// The new positions of the columns of n.
	places, moved0 := map[int]int{}, 0
	if left {
		moved0 = keys
	}
	for i := range widths[0] + widths[1] {
		places[i] = i
		if i >= widths[0] {
			places[i] = i + moved0
		}
	}
	at := widths[0]
	if !left {
		at = widths[0] + widths[1]
	}
	if n.Residual != nil {
		j.Residual = logical.Transform(n.Residual, func(e logical.Expr) (logical.Expr, bool) {
			switch e := e.(type) {
			case *correlated:
				if x := l.rewriteExpr(e, at); x != logical.Expr(e) {
					return x, true
				}
			case *logical.Column:
				c := *e
				c.Index = places[e.Index]
				return &c, true
			}
			return e, false
		})
	}
	all := logical.Identity(j.Columns())
	p := &logical.Project{Input: &j}
	for i := range n.Columns() {
		p.Items = append(p.Items, all[places[i]])
	}
	for i := range keys {
		v := all[at+i]
		if n.Kind == logical.Full {
			v.Expr = &logical.Call{Name: "coalesce", Args: []logical.Expr{v.Expr, all[widths[0]+keys+widths[1]+i].Expr}, DataType: v.Type()}
		} else if n.Kind == logical.Right && left {
			v = all[widths[0]+keys+widths[1]+i]
		}
		p.Items = append(p.Items, v)
	}
	return p, nil
}
