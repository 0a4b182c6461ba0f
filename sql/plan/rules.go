package plan

import "slices"

// Improve applies the rules: conditions go down to where their columns come from, and columns that nobody wants are not read. n is the plan of a whole
// query, and stays as it is.
func Improve(n Node) Node { return pruned(push(n, nil)) }

// ruled is a node that knows itself how the rules go on below it.
type ruled interface {
	push(conditions []Expr) Node
	prune(wanted []int) (Node, map[int]int)
}

// push brings conditions on the rows of n as near to the tables as they can go.
func push(n Node, conditions []Expr) Node {
	if r, ok := n.(ruled); ok {
		return r.push(conditions)
	}
	switch n := n.(type) {
	case *Filter:
		return push(n.Input, append(conjuncts(n.If), conditions...))
	case *Project:
		inner := make([]Expr, len(conditions))
		for i, c := range conditions {
			inner[i] = within(c, n.Items)
		}
		return &Project{push(n.Input, inner), n.Items}
	case *Union:
		u := &Union{}
		for _, in := range n.Inputs {
			u.Inputs = append(u.Inputs, push(in, conditions))
		}
		return u
	case *Group:
		var inner, outer []Expr
		for _, c := range conditions {
			// Without keys there is a group also of no rows.
			if len(n.Keys) > 0 && only(c, 0, len(n.Keys)) {
				inner = append(inner, within(c, n.Keys))
			} else {
				outer = append(outer, c)
			}
		}
		g := *n
		g.Input = push(n.Input, inner)
		return filtered(&g, outer)
	case *Join:
		return pushJoin(n, conditions)
	case *Rank:
		r := *n
		r.Input = push(n.Input, nil) // fewer rows would have other numbers
		var behind []Expr
		for _, c := range conditions {
			most, exact := bounded(c, len(n.Input.Columns()))
			if most > 0 && (r.Most == 0 || most < r.Most) {
				r.Most = most
			}
			if !exact {
				behind = append(behind, c)
			}
		}
		return filtered(&r, behind)
	case *Windows:
		inner, outer := divide(conditions, len(n.Input.Columns()))
		w := *n
		w.Input = push(n.Input, inner)
		return filtered(&w, outer)
	case *Sort:
		s := *n
		s.Input = push(n.Input, nil)
		return filtered(&s, conditions)
	}
	return filtered(n, conditions)
}

func pushJoin(n *Join, conditions []Expr) Node {
	var left, right, behind []Expr
	width := len(n.Left.Columns())
	for _, c := range conditions {
		switch {
		case only(c, 0, width) && n.Kind != Right && n.Kind != Full:
			left = append(left, c)
		case only(c, width, 1<<30) && (n.Kind == Inner || n.Kind == Right):
			right = append(right, shifted(c, -width))
		default:
			behind = append(behind, c)
		}
	}
	j := *n
	j.Left, j.Right = push(n.Left, left), push(n.Right, right)
	return filtered(&j, behind)
}

func filtered(n Node, conditions []Expr) Node {
	if len(conditions) == 0 {
		return n
	}
	all := conditions[0]
	for _, c := range conditions[1:] {
		all = &Call{Place: placeOf(c), Name: "and", Args: []Expr{all, c}, Of: all.Type()}
	}
	return &Filter{n, all}
}

// divide tells the conditions on the first columns alone from the others.
func divide(conditions []Expr, width int) (inner, outer []Expr) {
	for _, c := range conditions {
		if only(c, 0, width) {
			inner = append(inner, c)
		} else {
			outer = append(outer, c)
		}
	}
	return inner, outer
}

// only reports whether all columns of a condition, of which there is one, are among [from, to).
func only(e Expr, from, to int) bool {
	some, all := false, true
	each(e, func(c *Column) { some, all = true, all && from <= c.Index && c.Index < to })
	return some && all
}

// within puts expressions in the places of the columns that have their values.
func within(e Expr, items []Item) Expr {
	return change(e, func(e Expr) (Expr, bool) {
		if c, ok := e.(*Column); ok {
			return items[c.Index].Expr, true
		}
		return e, false
	})
}

// prune leaves out columns that are not in wanted, which is sorted. It returns where those of the old node are in the new one.
func prune(n Node, wanted []int) (Node, map[int]int) {
	if r, ok := n.(ruled); ok {
		return r.prune(wanted)
	}
	at := map[int]int{}
	for i, c := range wanted {
		at[c] = i
	}
	switch n := n.(type) {
	case *Scan:
		s := *n
		s.Of = nil
		for _, c := range wanted {
			s.Of = append(s.Of, n.Of[c])
		}
		return &s, at
	case *Filter:
		in, places := prune(n.Input, union(wanted, used(n.If)))
		f := &Filter{in, moved(n.If, places)}
		if len(in.Columns()) == len(wanted) {
			return f, places
		}
		// What only the condition wanted ends here.
		items := itself(f.Columns())
		p := &Project{Input: f}
		for _, c := range wanted {
			p.Items = append(p.Items, items[places[c]])
		}
		return p, at
	case *Project:
		p := &Project{}
		var needs []int
		for _, c := range wanted {
			needs = union(needs, used(n.Items[c].Expr))
		}
		in, places := prune(n.Input, needs)
		p.Input = in
		for _, c := range wanted {
			p.Items = append(p.Items, Item{moved(n.Items[c].Expr, places), n.Items[c].Name})
		}
		return merged(p), at
	case *Group:
		return pruneGroup(n, wanted)
	case *Join:
		return pruneJoin(n, wanted)
	case *Rank:
		return pruneRank(n, wanted)
	case *Windows:
		w := *n
		width := len(n.Input.Columns())
		needs := []int{n.Column}
		for _, c := range wanted {
			if c < width {
				needs = union(needs, []int{c})
			}
		}
		in, places := prune(n.Input, needs)
		w.Input, w.Column = in, places[n.Column]
		now := map[int]int{}
		for from, to := range places {
			now[from] = to
		}
		for i := range 3 {
			now[width+i] = len(in.Columns()) + i
		}
		return &w, now
	case *Union:
		u := &Union{}
		for _, in := range n.Inputs {
			out, _ := prune(in, wanted)
			u.Inputs = append(u.Inputs, exactly(out, len(wanted)))
		}
		return u, at
	case *Sort:
		s := *n
		all := places(n.Input)
		s.Input, _ = prune(n.Input, all)
		return &s, all2(all)
	}
	return n, all2(places(n))
}

// all2 says that each column is where it was.
func all2(all []int) map[int]int {
	at := map[int]int{}
	for _, c := range all {
		at[c] = c
	}
	return at
}

// exactly is a node with as many columns, of which it may have more behind.
func exactly(n Node, columns int) Node {
	if len(n.Columns()) == columns {
		return n
	}
	return &Project{Input: n, Items: itself(n.Columns())[:columns]}
}

func pruneGroup(n *Group, wanted []int) (Node, map[int]int) {
	g, at := *n, map[int]int{}
	g.Aggregates = nil
	var needs []int
	for i, k := range n.Keys {
		at[i], needs = i, union(needs, used(k.Expr))
	}
	for i, a := range n.Aggregates {
		if !slices.Contains(wanted, len(n.Keys)+i) {
			continue
		}
		at[len(n.Keys)+i] = len(n.Keys) + len(g.Aggregates)
		g.Aggregates = append(g.Aggregates, a)
		for _, e := range []Expr{a.Arg, a.Filter} {
			if e != nil {
				needs = union(needs, used(e))
			}
		}
	}
	in, places := prune(n.Input, needs)
	g.Input, g.Keys = in, slices.Clone(n.Keys)
	for i, k := range g.Keys {
		g.Keys[i].Expr = moved(k.Expr, places)
	}
	for i, a := range g.Aggregates {
		c := *a
		if c.Arg != nil {
			c.Arg = moved(c.Arg, places)
		}
		if c.Filter != nil {
			c.Filter = moved(c.Filter, places)
		}
		g.Aggregates[i] = &c
	}
	return &g, at
}

func pruneJoin(n *Join, wanted []int) (Node, map[int]int) {
	j, at := *n, map[int]int{}
	width := len(n.Left.Columns())
	var left, right []int
	for _, c := range wanted {
		if c < width {
			left = append(left, c)
		} else {
			right = append(right, c-width)
		}
	}
	for i := range n.LeftKeys {
		left, right = union(left, used(n.LeftKeys[i])), union(right, used(n.RightKeys[i]))
	}
	if n.If != nil {
		for _, c := range used(n.If) {
			if c < width {
				left = union(left, []int{c})
			} else {
				right = union(right, []int{c - width})
			}
		}
	}
	var l, r map[int]int
	j.Left, l = prune(n.Left, left)
	j.Right, r = prune(n.Right, right)
	j.LeftKeys, j.RightKeys = slices.Clone(n.LeftKeys), slices.Clone(n.RightKeys)
	for i := range j.LeftKeys {
		j.LeftKeys[i], j.RightKeys[i] = moved(j.LeftKeys[i], l), moved(j.RightKeys[i], r)
	}
	for from, to := range l {
		at[from] = to
	}
	now := len(j.Left.Columns())
	for from, to := range r {
		at[width+from] = now + to
	}
	if n.If != nil {
		j.If = moved(n.If, at)
	}
	return &j, at
}

func pruneRank(n *Rank, wanted []int) (Node, map[int]int) {
	r, number := *n, len(n.Input.Columns())
	r.Unnumbered = !slices.Contains(wanted, number)
	needs := union(n.Partition, nil)
	for _, k := range n.Keys {
		needs = union(needs, []int{k.Column})
	}
	for _, c := range wanted {
		if c < number {
			needs = union(needs, []int{c})
		}
	}
	in, places := prune(n.Input, needs)
	r.Input, r.Partition, r.Keys = in, slices.Clone(n.Partition), slices.Clone(n.Keys)
	for i, c := range r.Partition {
		r.Partition[i] = places[c]
	}
	for i, k := range r.Keys {
		r.Keys[i].Column = places[k.Column]
	}
	at := map[int]int{number: len(in.Columns())}
	for from, to := range places {
		at[from] = to
	}
	return &r, at
}

// used are the places of an expression's columns, sorted.
func used(e Expr) (places []int) {
	each(e, func(c *Column) { places = append(places, c.Index) })
	return union(places, nil)
}

// union has each place once, in order.
func union(a, b []int) []int {
	all := append(slices.Clone(a), b...)
	slices.Sort(all)
	return slices.Compact(all)
}

// moved is an expression over a node whose columns stand elsewhere.
func moved(e Expr, places map[int]int) Expr {
	return change(e, func(e Expr) (Expr, bool) {
		c, ok := e.(*Column)
		if !ok {
			return e, false
		}
		to := *c
		to.Index = places[c.Index]
		return &to, true
	})
}

// merged makes one step of two that compute columns, where nothing is computed twice by it.
func merged(p *Project) Node {
	in, ok := p.Input.(*Project)
	if !ok {
		return p
	}
	uses := make([]int, len(in.Items))
	for _, i := range p.Items {
		each(i.Expr, func(c *Column) { uses[c.Index]++ })
	}
	for i, item := range in.Items {
		if _, plain := item.Expr.(*Column); !plain && uses[i] > 1 {
			return p
		}
	}
	out := &Project{Input: in.Input}
	for _, i := range p.Items {
		out.Items = append(out.Items, Item{within(i.Expr, in.Items), i.Name})
	}
	return merged(out)
}
