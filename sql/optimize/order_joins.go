package optimize

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/table"
)

// DefaultBroadcastBytes is the default of [Options].BroadcastBytes.
const DefaultBroadcastBytes = 256 << 20

// orderJoins chooses the join order and the build sides of a bounded query. It returns other queries unchanged.
//
// The smaller input of a join becomes a build stage, so that the larger input stays in its operator chain and in
// columnar form. The keys of the build side also become a runtime filter on the larger input, which is pushed down to
// its scans. This is the semi-join reduction of Yannakakis, "Algorithms for acyclic database schemes", 1981.
//
// The rule uses only estimates. A wrong estimate costs time, but the plan is correct for any data.
func orderJoins(n logical.Node, o *Options) (logical.Node, error) {
	if logical.HasUnboundedInput(n) || !hasJoin(n) {
		return n, nil
	}
	p := &joinPlanner{broadcastBytes: float64(cmp.Or(o.BroadcastBytes, DefaultBroadcastBytes)), last: o.LastStage,
		numbers: map[string]int{}, estimator: newEstimator(n)}
	p.stable = o.Stable
	n = markSharedResults(pruned(n)) // Pruning copies the nodes that the planner modifies.
	if p.hasStages() {
		n = p.scalarSubqueries(n)
		if len(p.subqueries) > 0 {
			n = pruned(push(n, nil))
		}
	}
	n = pruned(p.plan(n, logical.AllColumns(n)))
	below := &n
	if s, ok := n.(*logical.Sort); ok {
		below = &s.Input
	}
	for _, build := range slices.Backward(p.subqueries) {
		*below = &logical.Subquery{Build: build, Input: *below}
	}
	return unmarkSharedResults(n), nil
}

func hasJoin(n logical.Node) (found bool) {
	logical.Walk(n, func(n logical.Node) {
		_, ok := n.(*logical.Join)
		found = found || ok
	})
	return found
}

// LastStage returns the highest number of a build stage in a plan, or 0 if it has none.
func LastStage(n logical.Node) (last int) {
	logical.Walk(n, func(n logical.Node) {
		if build, ok := n.(*logical.HashBuild); ok {
			last = max(last, build.Number)
		}
	})
	return last
}

type joinPlanner struct {
	*estimator
	broadcastBytes float64
	last           int            // the number of the latest stage
	numbers        map[string]int // of the stages, by their description
	subqueries     []*logical.HashBuild
}

func (p *joinPlanner) hasStages() bool { return p.broadcastBytes > 0 }

// plan returns a node with the columns of n, of which only the wanted ones need to have values.
func (p *joinPlanner) plan(n logical.Node, wanted []int) logical.Node {
	if p.isInnerJoinTree(n) {
		return p.innerJoins(n, wanted)
	}
	var needed []int
	switch n := n.(type) {
	case *logical.Join:
		if n.Kind == logical.Right {
			return p.plan(swapped(n, logical.Left), wanted)
		}
		if n.Kind != logical.Full {
			return p.fixedJoin(n, wanted)
		}
	case *sharedResult: // It hides its input from column pruning.
		n.Node = pruned(p.plan(n.Node, logical.AllColumns(n)))
		return n
	case *logical.Filter:
		needed = logical.UnionOf(wanted, logical.ColumnsOf(n.Predicate))
	case *logical.Project:
		for _, c := range wanted {
			needed = logical.UnionOf(needed, logical.ColumnsOf(n.Items[c].Expr))
		}
	case *logical.Aggregate:
		for _, k := range n.Keys {
			needed = logical.UnionOf(needed, logical.ColumnsOf(k.Expr))
		}
		for _, a := range n.Aggregates {
			needed = logical.UnionOf(needed, logical.ColumnsUsed(a.Arg, a.Filter))
		}
	}
	for _, in := range n.Children() {
		if needed == nil {
			*in = p.plan(*in, logical.AllColumns(*in))
		} else {
			*in = p.plan(*in, needed)
		}
	}
	return n
}

// fixedJoin plans a join whose inputs keep their sides: a left, semi or anti join, or an inner join with a subquery.
func (p *joinPlanner) fixedJoin(n *logical.Join, wanted []int) logical.Node {
	j, width := *n, len(n.Left.Columns())
	var left, right []int
	for _, c := range logical.UnionOf(wanted, logical.ColumnsUsed(j.Residual)) {
		if c < width {
			left = append(left, c)
		} else {
			right = append(right, c-width)
		}
	}
	left = logical.UnionOf(left, logical.ColumnsUsed(j.LeftKeys...))
	reduced := p.reducesRight(&j)
	if reduced {
		side := p.buildSide(p.plan(j.Left, left), left, j.LeftKeys)
		side.build = p.addBuild(&logical.HashBuild{Input: side.plan, Key: side.key, KeysOnly: true})
		at := map[int]int{}
		for i, c := range left {
			at[c] = i
		}
		j.Left = projectColumns(side.build, at, j.Left.Columns())
		j.Right = push(j.Right, []logical.Expr{side.runtimeFilter(j.RightKeys)})
	}
	side := p.buildSide(p.plan(j.Right, logical.UnionOf(right, logical.ColumnsUsed(j.RightKeys...))), right, j.RightKeys)
	p.broadcastIfSmall(&side, j.LeftKeys)
	if !reduced {
		if side.build != nil && (j.Kind == logical.Semi || j.Kind == logical.Inner) && !isCrossJoin(j.LeftKeys) {
			j.Left = push(j.Left, []logical.Expr{side.runtimeFilter(j.LeftKeys)})
		}
		j.Left = p.plan(j.Left, left)
	}
	at := compacted(logical.AllColumns(j.Left))
	for i, c := range right {
		at[width+c] = width + i
	}
	out := side.join(j.Kind, j.Left, j.LeftKeys)
	out.Place = j.Place
	if j.Residual != nil {
		out.Residual = logical.Remap(j.Residual, at)
	}
	return projectColumns(out, at, n.Columns())
}

// reducesRight reports whether the keys of the left input should filter the right input, most of whose rows
// probably have no match. That is the typical case of a decorrelated subquery.
func (p *joinPlanner) reducesRight(j *logical.Join) bool {
	if !p.hasStages() || isCrossJoin(j.LeftKeys) || isCrossJoin(j.RightKeys) || isSharedResult(j.Right) {
		return false
	}
	left, right := p.of(j.Left), p.of(j.Right)
	if !p.stable && right.unfiltered < manyRows && left.unfiltered >= manyRows && isFilteredScan(j.Right) {
		return false // There is little to save, and much to buffer if the estimate is wrong.
	}
	if distinct, known := right.distinct(j.RightKeys); known && left.rows >= 0.75*distinct {
		return false
	}
	keyBytes := left.rows * float64(16+8*len(j.LeftKeys))
	return left.rows < max(right.rows, right.peak/2) && keyBytes <= p.broadcastBytes
}

// swapped rewrites an outer join as one of the given kind, with its inputs exchanged.
func swapped(n *logical.Join, kind logical.JoinKind) logical.Node {
	at := map[int]int{}
	left := len(n.Left.Columns())
	right := len(n.Right.Columns())
	for c := range left + right {
		at[c] = (c + right) % (left + right)
	}
	j := &logical.Join{Place: n.Place, Kind: kind, Left: n.Right, Right: n.Left, LeftKeys: n.RightKeys, RightKeys: n.LeftKeys}
	if n.Residual != nil {
		j.Residual = logical.Remap(n.Residual, at)
	}
	return projectColumns(j, at, n.Columns())
}

// projectColumns projects n onto other columns. at maps each of them to a column of n; those that it lacks are NULL.
func projectColumns(n logical.Node, at map[int]int, columns []table.Column) logical.Node {
	p, own := &logical.Project{Input: n}, logical.Identity(n.Columns())
	for i, c := range columns {
		item := logical.Item{Expr: logical.NullOf(c.Type), Name: c.Name}
		if from, ok := at[i]; ok {
			item.Expr = own[from].Expr
		}
		p.Items = append(p.Items, item)
	}
	return p
}

// buildSide is the planned right input of a join.
type buildSide struct {
	// plan returns the columns that the join needs, followed by any other key columns.
	plan  logical.Node
	key   []int
	build *logical.HashBuild // nil if the join is partitioned
}

// buildSide projects a planned node onto its wanted columns and its key.
func (p *joinPlanner) buildSide(n logical.Node, wanted []int, keys []logical.Expr) buildSide {
	projection, own := &logical.Project{Input: n}, logical.Identity(n.Columns())
	for _, c := range wanted {
		projection.Items = append(projection.Items, own[c])
	}
	var side buildSide
	for _, k := range keys {
		name := "key"
		if c, ok := k.(*logical.Column); ok {
			if i := slices.Index(wanted, c.Index); i >= 0 {
				side.key = append(side.key, i)
				continue
			}
			name = c.Name
		}
		side.key = append(side.key, len(projection.Items))
		projection.Items = append(projection.Items, logical.Item{Expr: k, Name: name})
	}
	side.plan = pruned(projection)
	return side
}

// broadcastIfSmall makes a build stage of a side. A cross join always gets one, because it has no key to partition by.
func (p *joinPlanner) broadcastIfSmall(side *buildSide, probeKey []logical.Expr) {
	if p.hasStages() && (isCrossJoin(probeKey) || p.bytes(side.plan) <= p.broadcastBytes) {
		side.build = p.addBuild(&logical.HashBuild{Input: side.plan, Key: side.key})
	}
}

// addBuild numbers a build stage. If a CTE or a view is referenced twice, its equal stages get the same number.
func (p *joinPlanner) addBuild(b *logical.HashBuild) *logical.HashBuild {
	var text strings.Builder
	fmt.Fprintln(&text, b.Key, b.KeysOnly, logical.Explain(b.Input))
	logical.Walk(b.Input, func(n logical.Node) {
		if placed, ok := n.(interface{ At() parse.Place }); ok {
			fmt.Fprintln(&text, placed.At())
		}
		if v, ok := n.(*logical.Values); ok {
			for _, row := range v.Rows {
				fmt.Fprintln(&text, logical.List(row))
			}
		}
		if scan, ok := n.(*logical.Scan); ok {
			fmt.Fprintln(&text, scan.Name, scan.Columns())
		}
	})
	if b.Number = p.numbers[text.String()]; b.Number == 0 {
		p.last++
		b.Number, p.numbers[text.String()], p.builds[p.last] = p.last, p.last, b
	}
	return b
}

func (s buildSide) runtimeFilter(key []logical.Expr) logical.Expr {
	return &logical.Call{Name: logical.RuntimeFilter, Build: s.build.Number, Args: key, DataType: table.Bool.Of()}
}

// join returns a join of left with the side. Its right columns begin with the side's wanted columns.
func (s buildSide) join(kind logical.JoinKind, left logical.Node, key []logical.Expr) *logical.Join {
	j := &logical.Join{Kind: kind, Left: left, Right: s.plan, LeftKeys: key}
	if s.build != nil {
		j.Right = s.build
	}
	own := logical.Identity(s.plan.Columns())
	for _, c := range s.key {
		j.RightKeys = append(j.RightKeys, own[c].Expr)
	}
	return j
}
