package optimize

import (
	"maps"
	"slices"

	"github.com/weirflow/weir/sql/logical"
)

// pruned returns a copy of a plan that reads and computes only what its result needs.
func pruned(n logical.Node) logical.Node {
	n, _ = prune(n, logical.AllColumns(n))
	return n
}

// prune returns a copy of n that has at least the wanted columns, which are sorted, and the new position of each column
// that remains.
func prune(n logical.Node, wanted []int) (logical.Node, map[int]int) {
	switch n := n.(type) {
	case *logical.Scan:
		s := *n
		s.Projection = nil
		for _, c := range wanted {
			s.Projection = append(s.Projection, n.Projection[c])
		}
		return &s, compacted(wanted)
	case *logical.Filter, *logical.TemporalFilter:
		out, at := pruneInput(n, logical.UnionOf(wanted, ownColumns(n)))
		return dropUnwanted(out, at, wanted), compacted(wanted)
	case *logical.Project:
		p := &logical.Project{Input: n.Input}
		var needs []int
		for _, c := range wanted {
			p.Items, needs = append(p.Items, n.Items[c]), logical.UnionOf(needs, logical.ColumnsOf(n.Items[c].Expr))
		}
		out, _ := pruneInput(p, needs)
		return mergeProjections(out), compacted(wanted)
	case *logical.Union:
		return logical.MapInputs(n, func(in logical.Node) logical.Node {
			out, at := prune(in, wanted)
			return dropUnwanted(out, at, wanted)
		}), compacted(wanted)
	case *logical.Sort:
		return pruneInput(n, logical.AllColumns(n.Input))
	case *logical.Aggregate:
		return pruneAggregate(n, wanted)
	case *logical.Join:
		j, at := pruneJoin(n, wanted)
		if j.Broadcast() { // it gathers only the columns that a projection above it uses
			return dropUnwanted(j, at, wanted), compacted(wanted)
		}
		return j, at
	case *logical.TemporalJoin:
		return pruneTemporalJoin(n, wanted)
	case *logical.TableLookup:
		return pruneTableLookup(n, wanted)
	case *logical.ChangelogNormalize:
		c, at := pruneAppending(n, wanted, append([]int{n.Deleted, n.Partition, n.Time}, n.Key...))
		c.Key = remapped(n.Key, at)
		c.Deleted = at[n.Deleted]
		c.Partition = at[n.Partition]
		c.Time = at[n.Time]
		return c, at
	case *logical.Rank:
		r, at := pruneAppending(n, wanted, append(sortColumns(n.Keys), n.Partition...))
		r.Unnumbered = !slices.Contains(wanted, len(n.Input.Columns()))
		r.Partition = remapped(n.Partition, at)
		r.Keys = remappedOrder(n.Keys, at)
		return r, at
	case *logical.Over:
		return pruneOver(n, wanted)
	case *logical.MatchRecognize:
		m, at := pruneInput(n, logical.UnionOf(ownColumns(n), append(sortColumns(n.Keys), n.Partition...)))
		m.Partition = remapped(n.Partition, at)
		m.Keys = remappedOrder(n.Keys, at)
		return m, compacted(logical.AllColumns(n))
	case *logical.TimeWindow:
		w, at := pruneAppending(n, wanted, []int{n.Column})
		w.Column = at[n.Column]
		return w, at
	case *logical.SessionWindow:
		w, at := pruneAppending(n, wanted, append([]int{n.Column}, n.Partition...))
		w.Column, w.Partition = at[n.Column], remapped(n.Partition, at)
		return w, at
	case *logical.Expand, *logical.ProjectSet:
		return pruneAppending(n, wanted, ownColumns(n))
	case *logical.Watermark: // it is dropped if nothing uses its column
		w, at := pruneInput(n, wanted)
		column, used := at[n.Column]
		if !used {
			return w.Input, at
		}
		w.Column = column
		return w, at
	}
	return n, compacted(logical.AllColumns(n))
}

// compacted maps sorted columns to consecutive positions.
func compacted(columns []int) map[int]int {
	at := map[int]int{}
	for i, c := range columns {
		at[c] = i
	}
	return at
}

// ownColumns returns the input columns that the expressions of a node with one input refer to.
func ownColumns(n logical.Node) (columns []int) {
	logical.RewriteExprs(n, func(e logical.Expr) logical.Expr {
		columns = logical.UnionOf(columns, logical.ColumnsOf(e))
		return e
	})
	return columns
}

// pruneInput prunes the only input of n, and adjusts the expressions of n. It returns the positions in the input.
func pruneInput[N logical.Node](n N, needs []int) (N, map[int]int) {
	var at map[int]int
	out := logical.MapInputs(n, func(in logical.Node) logical.Node {
		in, at = prune(in, needs)
		return in
	})
	return logical.RewriteExprs(out, func(e logical.Expr) logical.Expr { return logical.Remap(e, at) }).(N), at
}

// pruneAppending prunes a node that appends columns to those of its input, of which it needs some itself.
func pruneAppending[N logical.Node](n N, wanted, needs []int) (N, map[int]int) {
	width := len((*n.Children()[0]).Columns())
	passed, _ := slices.BinarySearch(wanted, width)
	out, at := pruneInput(n, logical.UnionOf(wanted[:passed], needs))
	narrowed := len((*out.Children()[0]).Columns())
	for i := range len(n.Columns()) - width {
		at[width+i] = narrowed + i
	}
	return out, at
}

// dropUnwanted drops the columns of a pruned node that are not wanted.
func dropUnwanted(n logical.Node, at map[int]int, wanted []int) logical.Node {
	columns := n.Columns()
	if len(columns) == len(wanted) {
		return n
	}
	p, items := &logical.Project{Input: n}, logical.Identity(columns)
	for _, c := range wanted {
		p.Items = append(p.Items, items[at[c]])
	}
	return p
}

func sortColumns(keys []logical.SortKey) (columns []int) {
	for _, k := range keys {
		columns = append(columns, k.Column)
	}
	return columns
}

func remapped(columns []int, at map[int]int) []int {
	out := slices.Clone(columns)
	for i, c := range out {
		out[i] = at[c]
	}
	return out
}

func remappedOrder(keys []logical.SortKey, at map[int]int) []logical.SortKey {
	out := slices.Clone(keys)
	for i, k := range out {
		out[i].Column = at[k.Column]
	}
	return out
}

// pruneAggregate keeps all keys, since they define the groups.
func pruneAggregate(n *logical.Aggregate, wanted []int) (logical.Node, map[int]int) {
	a, at := *n, map[int]int{}
	a.Aggregates = nil
	for i := range n.Keys {
		at[i] = i
	}
	for i, call := range n.Aggregates {
		if slices.Contains(wanted, len(n.Keys)+i) {
			at[len(n.Keys)+i] = len(n.Keys) + len(a.Aggregates)
			a.Aggregates = append(a.Aggregates, call)
		}
	}
	out, _ := pruneInput(&a, ownColumns(&a))
	return out, at
}

func pruneJoin(n *logical.Join, wanted []int) (*logical.Join, map[int]int) {
	j, width := *n, len(n.Left.Columns())
	left := logical.ColumnsUsed(n.LeftKeys...)
	right := logical.ColumnsUsed(n.RightKeys...)
	for _, c := range logical.UnionOf(wanted, logical.ColumnsUsed(n.Residual)) {
		if c < width {
			left = append(left, c)
		} else {
			right = append(right, c-width)
		}
	}
	if n.RetractsLookups { // Rows that differ may have different matches.
		left = logical.AllColumns(n.Left)
	}
	var l, r map[int]int
	j.Left, l = prune(n.Left, logical.UnionOf(left, nil))
	j.Right, r = prune(n.Right, logical.UnionOf(right, nil))
	j.LeftKeys, j.RightKeys = slices.Clone(n.LeftKeys), slices.Clone(n.RightKeys)
	for i := range j.LeftKeys {
		j.LeftKeys[i], j.RightKeys[i] = logical.Remap(j.LeftKeys[i], l), logical.Remap(j.RightKeys[i], r)
	}
	at := maps.Clone(l)
	narrowed := len(j.Left.Columns())
	for from, to := range r {
		at[width+from] = narrowed + to
	}
	if n.Residual != nil {
		j.Residual = logical.Remap(n.Residual, at)
	}
	return &j, at
}

func pruneTemporalJoin(n *logical.TemporalJoin, wanted []int) (logical.Node, map[int]int) {
	times := []int{n.Times[0], len(n.Left.Columns()) + n.Times[1]}
	if n.Upserts {
		times = append(times, len(n.Left.Columns())+n.ChangeTime)
	}
	j, at := pruneJoin(n.Join(), logical.UnionOf(wanted, times))
	t := *n
	t.Left = j.Left
	t.Right = j.Right
	t.LeftKeys = j.LeftKeys
	t.RightKeys = j.RightKeys
	t.Times = [2]int{at[times[0]], at[times[1]] - len(j.Left.Columns())}
	if n.Upserts {
		t.ChangeTime = at[times[2]] - len(j.Left.Columns())
	}
	return &t, at
}

func pruneTableLookup(n *logical.TableLookup, wanted []int) (logical.Node, map[int]int) {
	j, at := pruneJoin(n.Join(), wanted)
	t, right := *n, j.Right.(*logical.Project)
	t.Input, t.Table, t.Items = j.Left, right.Input.(*logical.Scan), right.Items
	t.LeftKeys = j.LeftKeys
	t.RightKeys = j.RightKeys
	t.Residual = j.Residual
	return &t, at
}

// pruneOver drops the window functions that are not wanted, and the node itself if none remains.
func pruneOver(n *logical.Over, wanted []int) (logical.Node, map[int]int) {
	width := len(n.Input.Columns())
	passed, _ := slices.BinarySearch(wanted, width)
	needs := slices.Concat(wanted[:passed], n.Partition, sortColumns(n.Keys))
	for _, c := range wanted[passed:] {
		f := n.Functions[c-width]
		needs = append(needs, f.Args...)
		for _, b := range []logical.FrameBound{f.Frame.From, f.Frame.To} {
			if b.Column >= 0 {
				needs = append(needs, b.Column)
			}
		}
		if f.Aggregate != nil {
			needs = append(needs, logical.ColumnsUsed(f.Aggregate.Arg, f.Aggregate.Filter)...)
		}
	}
	o, at := pruneInput(n, logical.UnionOf(needs, nil))
	if passed == len(wanted) {
		return o.Input, at
	}
	o.Partition = remapped(n.Partition, at)
	o.Keys = remappedOrder(n.Keys, at)
	o.Functions = nil
	narrowed := len(o.Input.Columns())
	for i, c := range wanted[passed:] {
		o.Functions = append(o.Functions, remappedWindowFunction(*n.Functions[c-width], at))
		at[c] = narrowed + i
	}
	return o, at
}

func remappedWindowFunction(f logical.WindowFunction, at map[int]int) *logical.WindowFunction {
	f.Args = remapped(f.Args, at)
	for _, b := range []*logical.FrameBound{&f.Frame.From, &f.Frame.To} {
		if b.Column >= 0 {
			b.Column = at[b.Column]
		}
	}
	if f.Aggregate != nil {
		a := *f.Aggregate
		for _, e := range []*logical.Expr{&a.Arg, &a.Filter} {
			if *e != nil {
				*e = logical.Remap(*e, at)
			}
		}
		f.Aggregate = &a
	}
	return &f
}

// mergeProjections combines a projection with the one below it, unless that would compute an expression twice.
func mergeProjections(p *logical.Project) logical.Node {
	in, ok := p.Input.(*logical.Project)
	if !ok {
		return p
	}
	uses := make([]int, len(in.Items))
	for _, i := range p.Items {
		logical.VisitColumns(i.Expr, func(c *logical.Column) { uses[c.Index]++ })
	}
	for i, item := range in.Items {
		if _, column := item.Expr.(*logical.Column); !column && uses[i] > 1 {
			return p
		}
	}
	out := &logical.Project{Input: in.Input}
	for _, i := range p.Items {
		out.Items = append(out.Items, logical.Item{Expr: logical.Substitute(i.Expr, in.Items), Name: i.Name})
	}
	return mergeProjections(out)
}
