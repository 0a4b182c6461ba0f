package optimize

import (
	"slices"

	"github.com/weirflow/weir/sql/internal/logical"
)

func pruneProjectSet(n *logical.ProjectSet, wanted []int) (logical.Node, map[int]int) {
	e, width, more := *n, len(n.Input.Columns()), 0
	var needs []int
	for _, c := range wanted {
		if c < width {
			needs = logical.UnionOf(needs, []int{c})
		}
	}
	for _, s := range n.Functions {
		more += len(s.Columns)
		for _, a := range s.Args {
			needs = logical.UnionOf(needs, logical.ColumnsOf(a))
		}
	}
	in, places := prune(n.Input, needs)
	e.Input, e.Functions = in, nil
	for _, s := range n.Functions {
		c := *s
		c.Args = nil
		for _, a := range s.Args {
			c.Args = append(c.Args, logical.Remap(a, places))
		}
		e.Functions = append(e.Functions, &c)
	}
	return &e, behind(places, width, len(in.Columns()), more+1)
}

func pruneOver(n *logical.Over, wanted []int) (logical.Node, map[int]int) {
	o, width := *n, len(n.Input.Columns())
	needs := logical.UnionOf(n.Partition, nil)
	for _, k := range n.Keys {
		needs = logical.UnionOf(needs, []int{k.Column})
	}
	at := map[int]int{}
	var functions []*logical.WindowFunction
	for i, f := range n.Functions {
		if !slices.Contains(wanted, width+i) {
			continue
		}
		at[width+i], functions = len(functions), append(functions, f)
		needs = logical.UnionOf(needs, f.Args)
		for _, e := range []logical.FrameBound{f.Frame.From, f.Frame.To} {
			if e.Column >= 0 {
				needs = logical.UnionOf(needs, []int{e.Column})
			}
		}
		if f.Aggregate != nil {
			for _, e := range []logical.Expr{f.Aggregate.Arg, f.Aggregate.Filter} {
				if e != nil {
					needs = logical.UnionOf(needs, logical.ColumnsOf(e))
				}
			}
		}
	}
	for _, c := range wanted {
		if c < width {
			needs = logical.UnionOf(needs, []int{c})
		}
	}
	in, places := prune(n.Input, needs)
	for from, to := range at {
		at[from] = len(in.Columns()) + to
	}
	for from, to := range places {
		at[from] = to
	}
	if len(functions) == 0 {
		return in, at
	}
	o.Input, o.Partition, o.Keys, o.Functions = in, slices.Clone(n.Partition), slices.Clone(n.Keys), nil
	for i, c := range o.Partition {
		o.Partition[i] = places[c]
	}
	for i, k := range o.Keys {
		o.Keys[i].Column = places[k.Column]
	}
	for _, f := range functions {
		c := *f
		c.Args = slices.Clone(f.Args)
		for i, a := range c.Args {
			c.Args[i] = places[a]
		}
		for _, e := range []*logical.FrameBound{&c.Frame.From, &c.Frame.To} {
			if e.Column >= 0 {
				e.Column = places[e.Column]
			}
		}
		if f.Aggregate != nil {
			a := *f.Aggregate
			if a.Arg != nil {
				a.Arg = logical.Remap(a.Arg, places)
			}
			if a.Filter != nil {
				a.Filter = logical.Remap(a.Filter, places)
			}
			c.Aggregate = &a
		}
		o.Functions = append(o.Functions, &c)
	}
	return &o, at
}

// prune leaves out columns that are not in wanted, which is sorted. It returns where those of the old node are in the new one.
func prune(n logical.Node, wanted []int) (logical.Node, map[int]int) {
	at := map[int]int{}
	for i, c := range wanted {
		at[c] = i
	}
	switch n := n.(type) {
	case *logical.ProjectSet:
		return pruneProjectSet(n, wanted)
	case *logical.Over:
		return pruneOver(n, wanted)
	case *logical.SessionWindow:
		return pruneSessionWindow(n, wanted)
	case *logical.Expand:
		return pruneExpand(n, wanted)
	case *logical.TemporalJoin:
		return pruneTemporalJoin(n, wanted)
	case *logical.Watermark:
		return pruneWatermark(n, wanted)
	case *logical.Scan:
		s := *n
		s.Projection = nil
		for _, c := range wanted {
			s.Projection = append(s.Projection, n.Projection[c])
		}
		return &s, at
	case *logical.Filter:
		in, places := prune(n.Input, logical.UnionOf(wanted, logical.ColumnsOf(n.Predicate)))
		f := &logical.Filter{Input: in, Predicate: logical.Remap(n.Predicate, places)}
		if len(in.Columns()) == len(wanted) {
			return f, places
		}
		// What only the condition wanted ends here.
		items := logical.Identity(f.Columns())
		p := &logical.Project{Input: f}
		for _, c := range wanted {
			p.Items = append(p.Items, items[places[c]])
		}
		return p, at
	case *logical.Project:
		p := &logical.Project{}
		var needs []int
		for _, c := range wanted {
			needs = logical.UnionOf(needs, logical.ColumnsOf(n.Items[c].Expr))
		}
		in, places := prune(n.Input, needs)
		p.Input = in
		for _, c := range wanted {
			p.Items = append(p.Items, logical.Item{Expr: logical.Remap(n.Items[c].Expr, places), Name: n.Items[c].Name})
		}
		return merged(p), at
	case *logical.Aggregate:
		return pruneGroup(n, wanted)
	case *logical.Join:
		return pruneJoin(n, wanted)
	case *logical.Rank:
		return pruneRank(n, wanted)
	case *logical.TimeWindow:
		w := *n
		width := len(n.Input.Columns())
		needs := []int{n.Column}
		for _, c := range wanted {
			if c < width {
				needs = logical.UnionOf(needs, []int{c})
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
	case *logical.Union:
		u := &logical.Union{}
		for _, in := range n.Inputs {
			out, _ := prune(in, wanted)
			u.Inputs = append(u.Inputs, exactly(out, len(wanted)))
		}
		return u, at
	case *logical.Sort:
		s := *n
		all := logical.AllColumns(n.Input)
		s.Input, _ = prune(n.Input, all)
		return &s, identityMap(all)
	}
	return n, identityMap(logical.AllColumns(n))
}

// identityMap says that each column is where it was.
func identityMap(all []int) map[int]int {
	at := map[int]int{}
	for _, c := range all {
		at[c] = c
	}
	return at
}

// exactly is a node with as many columns, of which it may have more behind.
func exactly(n logical.Node, columns int) logical.Node {
	if len(n.Columns()) == columns {
		return n
	}
	return &logical.Project{Input: n, Items: logical.Identity(n.Columns())[:columns]}
}

func pruneGroup(n *logical.Aggregate, wanted []int) (logical.Node, map[int]int) {
	g, at := *n, map[int]int{}
	g.Aggregates = nil
	var needs []int
	for i, k := range n.Keys {
		at[i], needs = i, logical.UnionOf(needs, logical.ColumnsOf(k.Expr))
	}
	for i, a := range n.Aggregates {
		if !slices.Contains(wanted, len(n.Keys)+i) {
			continue
		}
		at[len(n.Keys)+i] = len(n.Keys) + len(g.Aggregates)
		g.Aggregates = append(g.Aggregates, a)
		for _, e := range []logical.Expr{a.Arg, a.Filter} {
			if e != nil {
				needs = logical.UnionOf(needs, logical.ColumnsOf(e))
			}
		}
	}
	in, places := prune(n.Input, needs)
	g.Input, g.Keys = in, slices.Clone(n.Keys)
	for i, k := range g.Keys {
		g.Keys[i].Expr = logical.Remap(k.Expr, places)
	}
	for i, a := range g.Aggregates {
		c := *a
		if c.Arg != nil {
			c.Arg = logical.Remap(c.Arg, places)
		}
		if c.Filter != nil {
			c.Filter = logical.Remap(c.Filter, places)
		}
		g.Aggregates[i] = &c
	}
	return &g, at
}

func pruneJoin(n *logical.Join, wanted []int) (logical.Node, map[int]int) {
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
		left, right = logical.UnionOf(left, logical.ColumnsOf(n.LeftKeys[i])), logical.UnionOf(right, logical.ColumnsOf(n.RightKeys[i]))
	}
	if n.Residual != nil {
		for _, c := range logical.ColumnsOf(n.Residual) {
			if c < width {
				left = logical.UnionOf(left, []int{c})
			} else {
				right = logical.UnionOf(right, []int{c - width})
			}
		}
	}
	var l, r map[int]int
	j.Left, l = prune(n.Left, left)
	j.Right, r = prune(n.Right, right)
	j.LeftKeys, j.RightKeys = slices.Clone(n.LeftKeys), slices.Clone(n.RightKeys)
	for i := range j.LeftKeys {
		j.LeftKeys[i], j.RightKeys[i] = logical.Remap(j.LeftKeys[i], l), logical.Remap(j.RightKeys[i], r)
	}
	for from, to := range l {
		at[from] = to
	}
	now := len(j.Left.Columns())
	for from, to := range r {
		at[width+from] = now + to
	}
	if n.Residual != nil {
		j.Residual = logical.Remap(n.Residual, at)
	}
	return &j, at
}

func pruneRank(n *logical.Rank, wanted []int) (logical.Node, map[int]int) {
	r, number := *n, len(n.Input.Columns())
	r.Unnumbered = !slices.Contains(wanted, number)
	needs := logical.UnionOf(n.Partition, nil)
	for _, k := range n.Keys {
		needs = logical.UnionOf(needs, []int{k.Column})
	}
	for _, c := range wanted {
		if c < number {
			needs = logical.UnionOf(needs, []int{c})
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

// merged makes one step of two that compute columns, where nothing is computed twice by it.
func merged(p *logical.Project) logical.Node {
	in, ok := p.Input.(*logical.Project)
	if !ok {
		return p
	}
	uses := make([]int, len(in.Items))
	for _, i := range p.Items {
		logical.VisitColumns(i.Expr, func(c *logical.Column) { uses[c.Index]++ })
	}
	for i, item := range in.Items {
		if _, plain := item.Expr.(*logical.Column); !plain && uses[i] > 1 {
			return p
		}
	}
	out := &logical.Project{Input: in.Input}
	for _, i := range p.Items {
		out.Items = append(out.Items, logical.Item{Expr: logical.Substitute(i.Expr, in.Items), Name: i.Name})
	}
	return merged(out)
}

func pruneSessionWindow(n *logical.SessionWindow, wanted []int) (logical.Node, map[int]int) {
	s, width := *n, len(n.Input.Columns())
	needs := logical.UnionOf(n.Partition, []int{n.Column})
	for _, c := range wanted {
		if c < width {
			needs = logical.UnionOf(needs, []int{c})
		}
	}
	in, places := prune(n.Input, needs)
	s.Input, s.Column, s.Partition = in, places[n.Column], slices.Clone(n.Partition)
	for i, c := range n.Partition {
		s.Partition[i] = places[c]
	}
	now := map[int]int{}
	for from, to := range places {
		now[from] = to
	}
	for i := range 3 {
		now[width+i] = len(in.Columns()) + i
	}
	return &s, now
}

func pruneExpand(n *logical.Expand, wanted []int) (logical.Node, map[int]int) {
	s, width := *n, len(n.Input.Columns())
	var needs []int
	for _, c := range wanted {
		if c < width {
			needs = logical.UnionOf(needs, []int{c})
		}
	}
	for _, k := range n.Keys {
		needs = logical.UnionOf(needs, logical.ColumnsOf(k.Expr))
	}
	in, places := prune(n.Input, needs)
	s.Input, s.Keys = in, slices.Clone(n.Keys)
	for i := range s.Keys {
		s.Keys[i].Expr = logical.Remap(s.Keys[i].Expr, places)
	}
	return &s, behind(places, width, len(in.Columns()), len(n.Keys)+2)
}

// behind says where columns are whose input has others now, and the more that stand behind those.
func behind(places map[int]int, before, now, more int) map[int]int {
	at := map[int]int{}
	for from, to := range places {
		at[from] = to
	}
	for i := range more {
		at[before+i] = now + i
	}
	return at
}

// pruned is a copy of a plan that reads nothing which its columns don't need.
func pruned(n logical.Node) logical.Node {
	n, _ = prune(n, logical.AllColumns(n))
	return n
}

func pruneTemporalJoin(n *logical.TemporalJoin, wanted []int) (logical.Node, map[int]int) {
	times := []int{n.Times[0], len(n.Left.Columns()) + n.Times[1]}
	pruned, at := pruneJoin(n.Join(), logical.UnionOf(wanted, times))
	j := pruned.(*logical.Join)
	return &logical.TemporalJoin{Place: n.Place, Left: j.Left, Right: j.Right, LeftKeys: j.LeftKeys, RightKeys: j.RightKeys, Outer: n.Outer,
		Times: [2]int{at[times[0]], at[times[1]] - len(j.Left.Columns())}}, at
}

// pruneWatermark leaves it out where nobody goes by the time.
func pruneWatermark(n *logical.Watermark, wanted []int) (logical.Node, map[int]int) {
	in, places := prune(n.Input, wanted)
	at, used := places[n.Column]
	if !used {
		return in, places
	}
	w := *n
	w.Input, w.Column = in, at
	return &w, places
}
