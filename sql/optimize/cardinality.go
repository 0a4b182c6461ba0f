package optimize

import (
	"math"
	"slices"
	"time"

	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/table"
)

// estimate is the predicted size of a node's output.
type estimate struct {
	rows float64
	// unfiltered is the number of rows that there would be without any predicate.
	unfiltered float64
	// peak is the largest number of rows that the node or any of its descendants returns after its filters.
	peak    float64
	columns []columnEstimate // may be shorter than the node's columns
}

// columnEstimate describes the values of a column. The zero value means that nothing is known.
type columnEstimate struct {
	distinct float64
	// low and high bound the values on a numeric scale, if bounded is true.
	low, high float64
	bounded   bool
}

const (
	// defaultRows is assumed for a table without statistics.
	defaultRows = 1 << 20
	// rowsPerSetFunction is the assumed number of rows that a set-returning function returns per call.
	rowsPerSetFunction = 10
)

func (e estimate) selectivity() float64 { return e.rows / max(e.unfiltered, 1) }

// column returns what is known about the values of x, which may be cast to another type of the same scale.
func (e estimate) column(x logical.Expr) columnEstimate {
	switch x := x.(type) {
	case *logical.Column:
		if x.Index < len(e.columns) {
			return e.columns[x.Index]
		}
	case *logical.Const:
		return columnEstimate{distinct: 1}
	case *logical.Call:
		if x.Name == "cast" && x.Type().Kind.Store() != table.InTexts {
			return e.column(x.Args[0])
		}
	}
	return columnEstimate{}
}

// distinct returns the number of distinct values of a key, and false if it is unknown.
func (e estimate) distinct(key []logical.Expr) (float64, bool) {
	n := 1.0
	for _, k := range key {
		d := e.column(k).distinct
		if d == 0 {
			return 0, false
		}
		n = min(n*d, max(e.unfiltered, 1))
	}
	return n, true
}

// estimator predicts the sizes of nodes from the statistics of their tables.
type estimator struct {
	nodes  map[logical.Node]estimate
	builds map[int]*logical.HashBuild
	stable bool // see Options.Stable
}

// newEstimator returns an estimator for a plan that contains all build stages which it reads.
func newEstimator(n logical.Node) *estimator {
	s := &estimator{nodes: map[logical.Node]estimate{}, builds: map[int]*logical.HashBuild{}}
	for _, build := range nodesOf[*logical.HashBuild](n) {
		s.builds[build.Number] = build
	}
	return s
}

func (s *estimator) of(n logical.Node) estimate {
	e, ok := s.nodes[n]
	if !ok {
		e = s.compute(n)
		e.unfiltered = min(max(e.unfiltered, 1), math.MaxInt64)
		e.rows = min(max(e.rows, 1), e.unfiltered)
		e.peak = max(e.peak, e.rows)
		s.nodes[n] = e
	}
	return e
}

func (s *estimator) compute(n logical.Node) (e estimate) {
	switch n := n.(type) {
	case *logical.Scan:
		return scanEstimate(n)
	case *logical.Values:
		return estimate{rows: float64(len(n.Rows)), unfiltered: float64(len(n.Rows))}
	case *logical.HashBuild:
		return s.of(n.Input)
	case *sharedResult:
		return s.of(n.Node)
	case *logical.Filter:
		e = s.filter(s.of(n.Input), logical.Conjuncts(n.Predicate))
		if _, ok := n.Input.(*logical.Scan); ok {
			e.peak = 0
		}
		return e
	case *logical.Project:
		return project(s.of(n.Input), n.Items)
	case *logical.ProjectSet:
		e = s.of(n.Input)
		unfiltered := max(rowsPerSetFunction*e.unfiltered, 1000) // A series in FROM has a single input row.
		e.rows, e.unfiltered = unfiltered*e.selectivity(), unfiltered
		return e
	case *logical.Aggregate:
		return aggregateEstimate(s.of(n.Input), n)
	case *logical.Join:
		return s.join(n)
	}
	for _, child := range n.Children() {
		in := s.of(*child)
		e.rows += in.rows
		e.unfiltered += in.unfiltered
		e.peak = max(e.peak, in.peak)
	}
	if s.stable {
		return e
	}
	switch n := n.(type) {
	case *logical.Union:
		e.columns = s.unionColumns(n)
	case *logical.Over:
		e.columns = s.of(n.Input).columns
	case *logical.Rank:
		return rankEstimate(s.of(n.Input), n)
	}
	return e
}

// unionColumns assumes that the branches of a union have mostly the same values, unless their ranges differ.
func (s *estimator) unionColumns(n *logical.Union) []columnEstimate {
	columns := slices.Clone(s.of(n.Inputs[0]).columns)
	for _, in := range n.Inputs[1:] {
		others := s.of(in).columns
		columns = columns[:min(len(columns), len(others))]
		for i, a := range columns {
			b := others[i]
			c := columnEstimate{low: min(a.low, b.low), high: max(a.high, b.high), bounded: a.bounded && b.bounded}
			switch {
			case a.distinct == 0 || b.distinct == 0:
			case c.bounded && a.low <= b.high && b.low <= a.high:
				c.distinct = max(a.distinct, b.distinct)
			default:
				c.distinct = a.distinct + b.distinct
			}
			columns[i] = c
		}
	}
	return columns
}

func rankEstimate(e estimate, n *logical.Rank) estimate {
	var key []logical.Expr
	for _, c := range n.Partition {
		key = append(key, &logical.Column{Index: c})
	}
	if partitions, known := e.distinct(key); known && n.Limit > 0 {
		e.rows = min(e.rows, partitions*float64(n.Limit))
		if len(key) > 0 { // No partition is filtered out.
			e.unfiltered = min(e.unfiltered, partitions*float64(n.Limit))
		}
	}
	return e
}

func scanEstimate(n *logical.Scan) estimate {
	statistics, columns := n.Statistics(), n.Columns()
	e := estimate{rows: float64(statistics.Rows)}
	if statistics.Rows <= 0 {
		e.rows = defaultRows
	}
	e.unfiltered = e.rows
	for i, from := range statistics.Columns {
		low, hasLow := onScale(from.Min)
		high, hasHigh := onScale(from.Max)
		c := columnEstimate{low: low, high: high, bounded: hasLow && hasHigh && low <= high}
		switch kind := columns[i].Type.Kind; {
		case c.bounded && (kind == table.Int16 || kind == table.Int32 || kind == table.Int64):
			c.distinct = high - low + 1
		case c.bounded && kind == table.Date:
			c.distinct = (high-low)/(24*60*60) + 1
		case kind == table.Bool:
			c.distinct = 2
		default:
			c.distinct = float64(from.Distinct) // Only a lower bound, so a range is preferred.
		}
		c.distinct = min(c.distinct, e.rows)
		e.columns = append(e.columns, c)
	}
	return e
}

// onScale maps a value of the types that [table.Vector.Value] returns to a number with the same order.
func onScale(v any) (float64, bool) {
	switch v := v.(type) {
	case int64:
		return float64(v), true
	case float64:
		return v, !math.IsNaN(v) && !math.IsInf(v, 0)
	case table.Number:
		return v.Float(), true
	case time.Time:
		return float64(v.Unix()), true
	case time.Duration:
		return v.Seconds(), true
	}
	return 0, false
}

func project(in estimate, items []logical.Item) estimate {
	e := in
	e.columns = make([]columnEstimate, len(items))
	for i, item := range items {
		e.columns[i] = in.column(item.Expr)
	}
	return e
}

func aggregateEstimate(in estimate, n *logical.Aggregate) estimate {
	e := project(in, n.Keys)
	key := make([]logical.Expr, len(n.Keys))
	for i, k := range n.Keys {
		key[i] = k.Expr
	}
	groups, known := in.distinct(key)
	if !known || groups > in.unfiltered/2 {
		groups = in.unfiltered / 2
		e.rows = in.rows / 2
	}
	e.rows, e.unfiltered = min(e.rows, groups), groups
	return e
}

// join assumes that the key of the smaller table is unique and contains every key of the larger one.
func (s *estimator) join(n *logical.Join) estimate {
	left, right := s.of(n.Left), s.of(n.Right)
	e := left
	e.peak = max(left.peak, right.peak)
	switch n.Kind {
	case logical.Semi:
		if !n.Broadcast() { // Otherwise, its runtime filter is part of left.
			e.rows *= s.matchRate(left, n.LeftKeys, right)
		}
		return e
	case logical.Anti:
		e.rows *= unknownSelectivity
		return e
	}
	e.columns = make([]columnEstimate, len(n.Left.Columns()))
	copy(e.columns, left.columns)
	e.columns = slices.Concat(e.columns, right.columns)
	e.unfiltered = max(left.unfiltered, right.unfiltered)
	switch {
	case isCrossJoin(n.LeftKeys):
		e.rows, e.unfiltered = left.rows*right.rows, left.unfiltered*right.unfiltered
	case n.Kind == logical.Inner && n.Broadcast():
		e.rows = e.unfiltered * left.selectivity()
	case n.Kind == logical.Inner:
		e.rows = e.unfiltered * left.selectivity() * right.selectivity()
		if !s.stable {
			e.rows = max(e.rows, left.rows*containedRate(left, n.LeftKeys, right), right.rows*containedRate(right, n.RightKeys, left))
		}
	case n.Kind == logical.Left:
		e.rows = max(left.rows, left.selectivity()*right.rows)
	default:
		e.rows = max(left.rows, right.rows)
	}
	return e
}

// matchRate returns the share of the probe rows whose key occurs in the build side.
func (s *estimator) matchRate(probe estimate, key []logical.Expr, build estimate) float64 {
	rate := build.selectivity()
	if distinct, known := probe.distinct(key); known && 10*build.unfiltered < distinct {
		rate = build.rows / distinct
	}
	if !s.stable {
		rate = max(rate, containedRate(probe, key, build))
	}
	return rate
}

// containedRate is the match rate if the probe side uses only a small range of the build side's keys, as sales use a few years
// of a calendar, and the selected keys fit into that range. Queries usually ask for data that exists. Otherwise it is 0.
func containedRate(probe estimate, key []logical.Expr, build estimate) float64 {
	if len(key) != 1 {
		return 0
	}
	c := probe.column(key[0])
	keys := c.high - c.low + 1
	if key[0].Type().Kind == table.Date {
		keys = (c.high-c.low)/(24*60*60) + 1
	}
	isKey := func(k columnEstimate) bool {
		return k.bounded && k.low <= c.low && c.high <= k.high && k.distinct >= 0.9*build.unfiltered
	}
	if !c.bounded || 4*keys > build.unfiltered || build.rows >= keys || !slices.ContainsFunc(build.columns, isKey) {
		return 0
	}
	return build.rows / keys
}

func isCrossJoin(key []logical.Expr) bool { return len(logical.ColumnsUsed(key...)) == 0 }

// bytes predicts the memory that the rows of n take in a hash table.
func (s *estimator) bytes(n logical.Node) float64 {
	width := 16 // for the index
	for _, c := range n.Columns() {
		switch c.Type.Kind.Store() {
		case table.InTexts:
			width += 40
		case table.InNumbers, table.InIntervals:
			width += 24
		default:
			width += 8
		}
	}
	return s.of(n).rows * float64(width)
}
