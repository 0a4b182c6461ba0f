package optimize

import (
	"cmp"
	"slices"

	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/table"
)

// joinGraph is a set of inner joins that may run in any order. The columns of its inputs are numbered consecutively.
//
// The inputs are arranged in a tree. The root is the input with the most rows, and every other input is attached to its
// largest neighbour, which usually refers to it by a foreign key. All inputs but the root become build sides, starting
// at the leaves.
type joinGraph struct {
	*joinPlanner
	inputs     []*joinInput
	columns    []table.Column
	equalities [][2]logical.Expr
	// pending are the other predicates that have not been placed yet.
	pending []logical.Expr
	// needed are the columns that are used after the join in which they first appear.
	needed []int
}

// joinInput is a vertex of a join graph.
type joinInput struct {
	logical.JoinInput
	size   estimate
	parent *joinInput
	// key is equal to parentKey, which is an expression over the parent.
	key, parentKey []logical.Expr
	// side is the input joined with its descendants, and carried lists the graph's columns that it returns.
	side    buildSide
	carried []int
	// deferred reports that the input is joined at the root instead of with its parent.
	deferred bool
}

// isInnerJoinTree reports whether n is an inner join that can be reordered, below any filters and column projections.
func (p *joinPlanner) isInnerJoinTree(n logical.Node) bool {
	switch n := n.(type) {
	case *logical.Join:
		return n.Kind == logical.Inner && (!isAggregation(n.Right) || !p.reducesRight(n))
	case *logical.Filter:
		return p.isInnerJoinTree(n.Input)
	case *logical.Project:
		return selectsColumns(n) && p.isInnerJoinTree(n.Input)
	}
	return false
}

// selectsColumns reports whether a projection computes nothing.
func selectsColumns(n *logical.Project) bool {
	return !slices.ContainsFunc(n.Items, func(i logical.Item) bool { _, ok := i.Expr.(*logical.Column); return !ok })
}

// joinGraphOf flattens the joins of n and returns the columns of n. If a key is computed from several inputs, these
// must be joined first, and only the topmost join is flattened.
func (p *joinPlanner) joinGraphOf(n logical.Node) (*joinGraph, []logical.Item) {
	g := &joinGraph{joinPlanner: p}
	columns := g.add(n, -1)
	spansInputs := func(e logical.Expr) bool {
		return len(logical.ColumnsOf(e)) > 0 && !slices.ContainsFunc(g.inputs, func(in *joinInput) bool { return in.has(e) })
	}
	if slices.ContainsFunc(g.equalities, func(e [2]logical.Expr) bool { return spansInputs(e[0]) || spansInputs(e[1]) }) {
		g = &joinGraph{joinPlanner: p}
		columns = g.add(n, 1)
	}
	g.pending = slices.DeleteFunc(g.pending, func(e logical.Expr) bool {
		c, ok := e.(*logical.Call)
		if !ok || c.Name != "=" || len(logical.BuildsOf(c)) > 0 || logical.Volatile(c) {
			return false
		}
		if kind := c.Args[0].Type().Kind; kind != c.Args[1].Type().Kind || kind == table.JSON || !g.connects(c.Args[0], c.Args[1]) {
			return false
		}
		g.equalities = append(g.equalities, [2]logical.Expr(c.Args))
		return true
	})
	return g, columns
}

// has reports whether e uses columns of the input, and no others.
func (in *joinInput) has(e logical.Expr) bool { return logical.Within(e, in.From, in.To) }

// connects reports whether two expressions belong to different inputs.
func (g *joinGraph) connects(a, b logical.Expr) bool {
	i := slices.IndexFunc(g.inputs, func(in *joinInput) bool { return in.has(a) })
	j := slices.IndexFunc(g.inputs, func(in *joinInput) bool { return in.has(b) })
	return i >= 0 && j >= 0 && i != j
}

// add flattens n down to a depth of joins, or completely if depth is negative, and returns its columns.
func (g *joinGraph) add(n logical.Node, depth int) (columns []logical.Item) {
	if depth == 0 || !g.isInnerJoinTree(n) {
		from := len(g.columns)
		g.columns = append(g.columns, n.Columns()...)
		g.inputs = append(g.inputs, &joinInput{JoinInput: logical.JoinInput{Node: n, From: from, To: len(g.columns)}})
		return logical.Identity(g.columns)[from:]
	}
	switch n := n.(type) {
	case *logical.Filter:
		columns = g.add(n.Input, depth)
		g.pending = append(g.pending, logical.Conjuncts(logical.Substitute(n.Predicate, columns))...)
	case *logical.Project:
		inner := g.add(n.Input, depth)
		for _, i := range n.Items {
			columns = append(columns, logical.Item{Expr: logical.Substitute(i.Expr, inner), Name: i.Name})
		}
	case *logical.Join:
		left, right := g.add(n.Left, depth-1), g.add(n.Right, depth-1)
		for i := range n.LeftKeys {
			pair := [2]logical.Expr{logical.Substitute(n.LeftKeys[i], left), logical.Substitute(n.RightKeys[i], right)}
			g.equalities = append(g.equalities, pair)
		}
		columns = slices.Concat(left, right)
		if n.Residual != nil {
			g.pending = append(g.pending, logical.Conjuncts(logical.Substitute(n.Residual, columns))...)
		}
	}
	return columns
}

// impliedPredicate returns a predicate on one input that holds whenever e does, or nil if there is none.
func impliedPredicate(e logical.Expr, in *joinInput) logical.Expr {
	if in.has(e) {
		return e
	}
	c, ok := e.(*logical.Call)
	if !ok || c.Name != "and" && c.Name != "or" {
		return nil
	}
	a, b := impliedPredicate(c.Args[0], in), impliedPredicate(c.Args[1], in)
	switch {
	case a != nil && b != nil:
		return logical.BoolCall(c.Place, c.Name, a, b)
	case c.Name == "or":
		return nil
	case a != nil:
		return a
	}
	return b
}

// factored returns the conjuncts of a predicate that cannot fail, and takes those that both operands of an OR have out
// of the OR. The remaining OR often has a single column, so a Parquet scan evaluates it once per dictionary entry.
func factored(e logical.Expr) []logical.Expr {
	c, ok := e.(*logical.Call)
	if !ok || c.Name != "and" && c.Name != "or" {
		return []logical.Expr{e}
	}
	left, right := factored(c.Args[0]), factored(c.Args[1])
	if c.Name == "and" {
		return append(left, right...)
	}
	if min(len(left), len(right)) == 1 { // keeps the cost of a long chain of ORs linear
		return []logical.Expr{e}
	}
	among := func(all []logical.Expr) func(logical.Expr) bool {
		texts := map[string]bool{}
		for _, e := range all {
			texts[e.String()] = true
		}
		return func(e logical.Expr) bool { return texts[e.String()] }
	}
	common, onlyLeft := partition(left, among(right))
	_, onlyRight := partition(right, among(left))
	if len(onlyLeft) == 0 || len(onlyRight) == 0 {
		return common
	}
	return append(common, logical.BoolCall(c.Place, "or", logical.And(onlyLeft), logical.And(onlyRight)))
}

// onlyCompares reports whether a predicate consists of comparisons of columns and constants, and so cannot fail.
func onlyCompares(e logical.Expr) bool {
	switch e := e.(type) {
	case *logical.Column, *logical.Const:
		return true
	case *logical.Call:
		safe := []string{"and", "or", "not", "=", "<>", "<", "<=", ">", ">=", "in", "is null", logical.RuntimeFilter, logical.SubqueryValue}
		return e.UDF == nil && slices.Contains(safe, e.Name) &&
			!slices.ContainsFunc(e.Args, func(a logical.Expr) bool { return !onlyCompares(a) })
	}
	return false
}

// filterInputs gives each input the predicates that follow from those on several inputs, and estimates its size.
func (g *joinGraph) filterInputs() {
	for _, in := range g.inputs {
		for _, c := range g.pending {
			if e := impliedPredicate(c, in); e != nil && onlyCompares(e) {
				in.Node = push(in.Node, factored(logical.Shift(e, -in.From)))
			}
		}
		in.size = g.of(in.Node)
	}
}

// arrange gives each input its parent, and returns the inputs with parents before their children.
func (g *joinGraph) arrange() []*joinInput {
	bySize := slices.Clone(g.inputs)
	slices.SortStableFunc(bySize, func(a, b *joinInput) int { return cmp.Compare(b.size.unfiltered, a.size.unfiltered) })
	root := slices.MaxFunc(bySize, func(a, b *joinInput) int { return cmp.Compare(a.size.rows, b.size.rows) })
	order := []*joinInput{root}
	rest := slices.DeleteFunc(slices.Clone(bySize), func(in *joinInput) bool { return in == root })
	for len(rest) > 0 {
		next := slices.IndexFunc(rest, func(in *joinInput) bool {
			return slices.ContainsFunc(bySize, func(parent *joinInput) bool {
				return slices.Contains(order, parent) && g.attach(in, parent)
			})
		})
		if next < 0 { // a cross join
			next = 0
			rest[0].parent = root
			rest[0].key = logical.ConstantKey()
			rest[0].parentKey = logical.ConstantKey()
		}
		order = append(order, rest[next])
		rest = slices.Delete(rest, next, next+1)
	}
	var unused []logical.Expr // They come first, because they may guard a predicate that can fail.
	for _, e := range g.equalities {
		if !equalConstants(e[0], e[1]) {
			unused = append(unused, &logical.Call{Name: "=", Args: []logical.Expr{e[0], e[1]}, DataType: table.Bool.Of()})
		}
	}
	g.pending = append(unused, g.pending...)
	return order
}

// attach makes the equalities between two inputs the key of the first, and reports whether there are any.
func (g *joinGraph) attach(in, parent *joinInput) bool {
	g.equalities = slices.DeleteFunc(g.equalities, func(e [2]logical.Expr) bool {
		if in.has(e[1]) {
			e[0], e[1] = e[1], e[0]
		}
		if !in.has(e[0]) || !parent.has(e[1]) {
			return false
		}
		in.parent, in.key, in.parentKey = parent, append(in.key, e[0]), append(in.parentKey, e[1])
		return true
	})
	return in.parent != nil
}

// probablyUnique predicts whether a row of the parent matches at most one row of the input.
func (in *joinInput) probablyUnique() bool {
	if isCrossJoin(in.key) || in.size.unfiltered > in.parent.size.unfiltered && !isAggregation(in.Node) {
		return false
	}
	key := make([]logical.Expr, len(in.key))
	for i, k := range in.key {
		key[i] = logical.Shift(k, -in.From)
	}
	distinct, known := in.size.distinct(key)
	return !known || distinct >= 0.9*in.size.rows
}

// innerJoins plans a node for which isInnerJoinTree is true.
func (p *joinPlanner) innerJoins(n logical.Node, wanted []int) logical.Node {
	g, columns := p.joinGraphOf(n)
	g.filterInputs()
	order := g.arrange()
	if !p.stable && p.hasStages() {
		g.reduceAcrossCycles(order[0])
	}
	for _, c := range wanted {
		g.needed = logical.UnionOf(g.needed, logical.ColumnsOf(columns[c].Expr))
	}
	g.needed = logical.UnionOf(g.needed, logical.ColumnsUsed(g.pending...))
	for _, in := range slices.Backward(order[1:]) {
		j := g.joinChildren(in, order)
		var carried []int
		for _, c := range g.needed {
			if at, ok := j.at[c]; ok {
				carried, in.carried = append(carried, at), append(in.carried, c)
			}
		}
		in.side = p.buildSide(j.Node, carried, j.remap(in.key))
		p.broadcastIfSmall(&in.side, in.parentKey)
		// A join that multiplies rows or needs a shuffle comes last, so that no build side grows beyond its input.
		if in.deferred = in.side.build == nil || !in.probablyUnique(); in.deferred {
			g.needed = logical.UnionOf(g.needed, logical.ColumnsUsed(in.parentKey...))
		}
	}
	j := g.joinChildren(order[0], order)
	for _, in := range order[1:] {
		if in.deferred {
			j.add(g, in)
		}
	}
	j.Node = logical.WithFilter(j.Node, j.remap(g.pending))
	at := map[int]int{}
	for _, c := range wanted {
		at[c] = j.at[logical.ColumnsOf(columns[c].Expr)[0]]
	}
	return projectColumns(j.Node, at, n.Columns())
}

// joinChildren filters an input by the keys of its children, and joins it with those that are not deferred.
func (g *joinGraph) joinChildren(in *joinInput, order []*joinInput) *partialJoin {
	children := slices.DeleteFunc(slices.Clone(order), func(c *joinInput) bool { return c.parent != in || isCrossJoin(c.key) })
	j := &partialJoin{at: map[int]int{}}
	for c := in.From; c < in.To; c++ {
		j.at[c] = c - in.From
	}
	rate := func(c *joinInput) float64 { return g.matchRate(in.size, j.remap(c.parentKey), g.of(c.side.plan)) }
	slices.SortStableFunc(children, func(a, b *joinInput) int { return cmp.Compare(rate(a), rate(b)) })
	var filters []logical.Expr
	needed := logical.UnionOf(g.needed, logical.ColumnsUsed(in.key...))
	for _, c := range children {
		needed = logical.UnionOf(needed, logical.ColumnsUsed(c.parentKey...))
		if c.side.build != nil && rate(c) < 1 {
			filters = append(filters, c.side.runtimeFilter(j.remap(c.parentKey)))
		}
	}
	filters = append(filters, g.siblingFilters(in, order, j)...)
	if !g.stable { // A filter on one column is far cheaper, and can skip row groups.
		single, several := partition(filters, func(e logical.Expr) bool { return len(logical.ColumnsOf(e)) == 1 })
		filters = slices.Concat(single, several)
	}
	var wanted []int
	for _, c := range needed {
		if at, ok := j.at[c]; ok {
			wanted = append(wanted, at)
		}
	}
	j.Node = g.plan(push(in.Node, filters), wanted)
	j.applyPredicates(g)
	for _, c := range children {
		if !c.deferred {
			j.add(g, c)
		}
	}
	return j
}

// siblingFilters returns runtime filters on an input from the build sides that have been planned already, and join the
// same columns of its parent.
func (g *joinGraph) siblingFilters(in *joinInput, order []*joinInput, j *partialJoin) (filters []logical.Expr) {
	for _, s := range order {
		if s.parent != in.parent || s.side.build == nil {
			continue
		}
		if key := equatedColumns(s.parentKey, in.parentKey, in.key); key != nil && g.matchRate(in.size, j.remap(key), g.of(s.side.plan)) < 0.5 {
			filters = append(filters, s.side.runtimeFilter(j.remap(key)))
		}
	}
	return filters
}

// partialJoin is the join of some inputs of a graph.
type partialJoin struct {
	logical.Node
	at map[int]int // maps columns of the graph to those of the node
}

func (j *partialJoin) remap(all []logical.Expr) []logical.Expr {
	out := make([]logical.Expr, len(all))
	for i, e := range all {
		out[i] = logical.Remap(e, j.at)
	}
	return out
}

func (j *partialJoin) add(g *joinGraph, in *joinInput) {
	width := len(j.Columns())
	j.Node = in.side.join(logical.Inner, j.Node, j.remap(in.parentKey))
	for i, c := range in.carried {
		j.at[c] = width + i
	}
	j.applyPredicates(g)
}

// applyPredicates places the pending predicates whose columns are available. A predicate that can fail waits for all
// predicates before it, which may be there to guard it. A volatile one stays pending, because it must be evaluated
// once for each row of the whole join.
func (j *partialJoin) applyPredicates(g *joinGraph) {
	var now, later []logical.Expr
	for _, e := range g.pending {
		missing := slices.ContainsFunc(logical.ColumnsOf(e), func(c int) bool { _, ok := j.at[c]; return !ok })
		if missing || logical.Volatile(e) || len(later) > 0 && !onlyCompares(e) {
			later = append(later, e)
		} else {
			now = append(now, e)
		}
	}
	j.Node = logical.WithFilter(j.Node, j.remap(now))
	g.pending = later
}
