package optimize

import (
	"cmp"
	"math"
	"slices"

	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/table"
)

// The costs that decide on eager aggregation, relative to that of grouping one row by one integer.
const (
	probeCost     = 1
	buildCost     = 10
	textKeyCost   = 3
	conditionCost = 2
	groupCost     = 16 // of storing, exchanging and emitting a group
	cacheMissCost = 2  // for each row, if there are more than cachedGroups
	cachedGroups  = 1 << 15
	// minSaving is the share of the cost that must be saved, since the estimates may be wrong.
	minSaving = 0.3
)

// preaggregateJoins groups the probe side of some joins by the columns that the joins and the aggregation above them need,
// so that these process groups instead of rows. The original aggregation stays and merges the partial results, so no join key
// has to be unique. This is the eager aggregation of Yan and Larson, 1995.
//
// It runs after the joins are ordered, when the selective ones come first and their runtime filters are in place.
func preaggregateJoins(n logical.Node) logical.Node { return preaggregate(n, 0) }

// preaggregate applies eager aggregation to one side (0 or 1) of the joins of a plan.
func preaggregate(n logical.Node, side int) logical.Node {
	if !hasJoin(n) {
		return n
	}
	// The references to a CTE that use different aggregates could be rewritten differently, and would then not be shared.
	first := map[parse.Place]*logical.Aggregate{}
	varies := map[parse.Place]bool{}
	for _, a := range nodesOf[*logical.Aggregate](n) {
		if _, joined := belowFilters(a.Input).(*logical.Join); joined {
			first[a.Place] = cmp.Or(first[a.Place], a)
			same := slices.EqualFunc(a.Aggregates, first[a.Place].Aggregates, func(a, b *logical.AggregateCall) bool { return a.Place == b.Place })
			varies[a.Place] = varies[a.Place] || !same
		}
	}
	s := newEstimator(n)
	return rewriteNodes(n, func(a *logical.Aggregate) logical.Node {
		top, ok := cutBelow(a, side)
		if !ok || varies[a.Place] {
			return a
		}
		var best cut
		most := 0.0
		for c, ok := top.lower(); ok; c, ok = c.lower() {
			if saving := c.saving(s); saving > most {
				best = c
				most = saving
			}
		}
		if most == 0 {
			return a
		}
		return pruned(best.apply(a))
	})
}

// cut is a place below an aggregation at which partial aggregates could be computed.
type cut struct {
	side  int
	path  []logical.Node // the nodes between the aggregation and input, from the top
	input logical.Node
	// keys are the columns of input that are used outside the arguments of aggregates.
	keys []int
	// parts are the partial aggregates. Their arguments refer to input. Their filters refer to the original input of the
	// aggregation, and apply when the parts are merged.
	parts []logical.AggregateCall
	cost  float64 // of the work on each row above the cut
}

// cutBelow returns the cut directly below an aggregation, or false if its calls cannot be computed in parts.
func cutBelow(a *logical.Aggregate, side int) (cut, bool) {
	c := cut{side: side, input: a.Input}
	others := exprsOf(a.Keys)
	for _, k := range a.Keys {
		c.cost += keyCost(k.Type())
	}
	for _, call := range a.Aggregates {
		parts := resultParts(call)
		if parts == nil {
			return c, false
		}
		for _, part := range parts {
			if e, ok := part.Arg.(*logical.Case); ok && len(e.When) == 1 && isNull(e.Else) && part.Filter == nil {
				part.Filter = e.When[0].If
				part.Arg = e.When[0].Then
			}
			if part.Filter != nil {
				others = append(others, part.Filter)
				c.cost += conditionCost
			}
			c.parts = append(c.parts, *part)
		}
	}
	c.keys = logical.ColumnsUsed(others...)
	return c, !slices.ContainsFunc(others, callsUDF)
}

func isNull(e logical.Expr) bool {
	c, ok := e.(*logical.Const)
	return e == nil || ok && c.Null()
}

func keyCost(t table.Type) float64 {
	if t.Kind.Store() == table.InTexts {
		return textKeyCost
	}
	return 1
}

// lower returns the cut below the next node, or false if there is none.
func (c cut) lower() (cut, bool) {
	c.path = append(slices.Clip(c.path), c.input)
	c.parts = slices.Clone(c.parts)
	switch n := c.input.(type) {
	case *logical.Filter:
		c.input = n.Input
		c.keys = logical.UnionOf(c.keys, logical.ColumnsOf(n.Predicate))
		return c, !callsUDF(n.Predicate)
	case *logical.Project:
		var used []logical.Expr
		for _, k := range c.keys {
			used = append(used, n.Items[k].Expr)
		}
		c.input = n.Input
		c.keys = logical.ColumnsUsed(used...)
		for i, part := range c.parts {
			if part.Arg != nil {
				c.parts[i].Arg = logical.Substitute(part.Arg, n.Items)
			}
		}
		return c, !slices.ContainsFunc(used, callsUDF) &&
			!slices.ContainsFunc(c.parts, func(part logical.AggregateCall) bool { return exprSize(part.Arg) > maxCompared })
	case *logical.Join:
		return c.belowJoin(n)
	}
	return c, false
}

func (c cut) belowJoin(j *logical.Join) (cut, bool) {
	if j.PadsWithNull(0) || callsUDF(j.Residual) || slices.ContainsFunc(slices.Concat(j.LeftKeys, j.RightKeys), callsUDF) {
		return c, false
	}
	width := len(j.Left.Columns())
	left, right := splitSides(logical.UnionOf(c.keys, logical.ColumnsUsed(j.Residual)), width)
	if c.side == 0 {
		c.input = j.Left
		c.keys = logical.UnionOf(left, logical.ColumnsUsed(j.LeftKeys...))
		c.cost += probeCost
		return c, !slices.ContainsFunc(c.parts, func(part logical.AggregateCall) bool {
			_, right := splitSides(logical.ColumnsUsed(part.Arg), width)
			return right != nil
		})
	}
	for i, part := range c.parts {
		if part.Arg == nil {
			continue
		}
		if !logical.Within(part.Arg, width, math.MaxInt) || len(strictColumns(part.Arg)) == 0 { // It must be NULL in a padded row.
			return c, false
		}
		c.parts[i].Arg = logical.Shift(part.Arg, -width)
	}
	c.input = j.Right
	c.keys = logical.UnionOf(right, logical.ColumnsUsed(j.RightKeys...))
	c.cost += buildCost
	return c, j.Kind == logical.Left
}

// saving estimates what partial aggregation at the cut saves. It is 0 unless that is both correct and worthwhile.
func (c cut) saving(s *estimator) float64 {
	if _, joined := c.path[len(c.path)-1].(*logical.Join); !joined || len(c.keys) == 0 || slices.ContainsFunc(c.parts, mayFail) {
		return 0
	}
	columns := references(c.input)
	var key []logical.Expr
	perRow := 0.0
	for _, k := range c.keys {
		if !equalMeansIdentical(columns[k].Type()) {
			return 0
		}
		key = append(key, columns[k])
		perRow += keyCost(columns[k].Type())
	}
	in := s.of(c.input)
	groups, known := in.distinct(key)
	if groups > cachedGroups {
		perRow += cacheMissCost
	}
	before := min(in.rows, s.of(c.path[0]).rows) * c.cost
	saving := before - in.rows*perRow - groups*(c.cost+groupCost)
	if !known || in.rows < manyRows || saving < minSaving*before {
		return 0
	}
	return saving
}

// mayFail reports whether an aggregate can fail. It must then not see the rows that a join or a FILTER would remove.
func mayFail(part logical.AggregateCall) bool {
	if part.Arg == nil {
		return false
	}
	if _, plain := part.Arg.(*logical.Column); plain && (part.Name != "sum" || part.DataType.Kind == table.Float64) {
		return false
	}
	whole, _ := digitsOf(part.Arg)
	return whole > maxSummedDigits
}

// apply returns a plan with the columns of an aggregation, and a partial aggregation at the cut.
func (c cut) apply(a *logical.Aggregate) logical.Node {
	columns := c.input.Columns()
	items := logical.Identity(columns)
	partial := &logical.Aggregate{Place: a.Place, Input: c.input}
	for _, k := range c.keys {
		partial.Keys = append(partial.Keys, items[k])
	}
	results := make([]logical.Expr, len(c.parts))
	for i, part := range c.parts {
		part.Filter = nil
		results[i] = addCall(partial, &part)
	}
	at := compacted(c.keys)
	for i := range partial.Aggregates {
		at[len(columns)+i] = len(c.keys) + i
	}
	n := projectColumns(partial, at, slices.Concat(columns, partial.Columns()[len(c.keys):]))
	for _, above := range slices.Backward(c.path) {
		n = c.carry(above, n, len(partial.Aggregates))
	}
	final := &logical.Aggregate{Place: a.Place, Input: n, Keys: a.Keys}
	carried := references(n)[len(a.Input.Columns()):]
	for i, part := range c.parts {
		result := carried[logical.ColumnsOf(results[i])[0]-len(c.keys)]
		if part.Arg == nil && c.side == 1 { // A padded row counts once.
			result = &logical.Call{Name: "coalesce", Args: []logical.Expr{result, logical.Bigint(part.Place, 1)}, DataType: part.DataType}
		}
		merge := mergingCall(&part, result)
		merge.Filter = part.Filter
		final.Aggregates = append(final.Aggregates, merge)
	}
	return finishedAggregates(final, a.Aggregates)
}

// carry returns a node of the path over an input with additional columns at its end, which the result has at its end too.
func (c cut) carry(n, input logical.Node, added int) logical.Node {
	width := len(input.Columns()) - added
	switch n := n.(type) {
	case *logical.Filter:
		return &logical.Filter{Input: input, Predicate: n.Predicate}
	case *logical.Project:
		return &logical.Project{Input: input, Items: slices.Concat(n.Items, logical.Identity(input.Columns())[width:])}
	}
	j := *n.(*logical.Join)
	if c.side == 1 {
		j.Right = input
		return &j
	}
	j.Left = input
	if j.Residual != nil {
		at := map[int]int{}
		for _, column := range logical.ColumnsOf(j.Residual) {
			at[column] = column
			if column >= width {
				at[column] += added
			}
		}
		j.Residual = logical.Remap(j.Residual, at)
	}
	all := logical.Identity(j.Columns())
	return &logical.Project{Input: &j, Items: slices.Concat(all[:width], all[width+added:], all[width:width+added])}
}
