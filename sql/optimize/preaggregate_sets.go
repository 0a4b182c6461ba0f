package optimize

import (
	"math"
	"slices"
	"strings"

	"github.com/weirflow/weir/sql/accumulator"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/table"
)

// minPreaggregatedSets is the number of grouping sets from which one more aggregation costs little even if it merges no rows.
const minPreaggregatedSets = 3

// The aggregates of a union of groups are computed from the groups' results, or from their accumulators.
var (
	mergedByResult = []string{"count", "min", "max", "bool_and", "bool_or", "bit_and", "bit_or", "bit_xor"}
	mergedByState  = []string{"var_samp", "var_pop", "stddev_samp", "stddev_pop", "corr", "covar_samp", "covar_pop"}
)

// worthPreaggregating reports whether there are many sets, or several of which one has all keys anyway.
func worthPreaggregating(n *logical.Expand, o *Options) bool {
	hasFinest := slices.ContainsFunc(n.Sets, func(set []int) bool { return len(set) >= len(n.Keys) })
	return len(n.Keys) > 0 && (len(n.Sets) >= minPreaggregatedSets || len(n.Sets) > 1 && hasFinest && !o.Stable)
}

// preaggregateSets groups the bounded input of grouping sets by all of their keys first, so that each set aggregates these
// groups instead of all rows.
func preaggregateSets(n logical.Node, o *Options) logical.Node {
	n = logical.MapInputs(n, func(in logical.Node) logical.Node { return preaggregateSets(in, o) })
	a, ok := n.(*logical.Aggregate)
	if !ok {
		return n
	}
	sets, ok := a.Input.(*logical.Expand)
	if !ok || !worthPreaggregating(sets, o) || len(a.Keys) != len(sets.Keys)+1 || logical.HasUnboundedInput(sets) {
		return n
	}
	finest := &logical.Aggregate{Place: a.Place, Input: sets.Input, Keys: sets.Keys}
	for _, call := range a.Aggregates {
		parts := partialAggregates(call, len(sets.Input.Columns()), o)
		if parts == nil {
			return n
		}
		finest.Aggregates = append(finest.Aggregates, parts...)
	}
	expand := *sets
	expand.Input, expand.Keys = finest, logical.Identity(finest.Columns())[:len(sets.Keys)]
	columns := logical.Identity(expand.Columns())
	width := len(finest.Columns())
	final := &logical.Aggregate{Place: a.Place, Input: &expand, Keys: columns[width : width+len(a.Keys)]}
	for i, part := range finest.Aggregates { // The seed row of an empty set has only NULLs, which all of these ignore.
		final.Aggregates = append(final.Aggregates, mergingCall(part, columns[len(sets.Keys)+i].Expr))
	}
	return finishedAggregates(final, a.Aggregates)
}

// mergingCall returns the aggregate that combines the results of a partial aggregate.
func mergingCall(part *logical.AggregateCall, results logical.Expr) *logical.AggregateCall {
	merge := &logical.AggregateCall{Place: part.Place, Name: part.Name, Arg: results, DataType: part.DataType}
	if part.Name == "count" {
		merge.Name = "sum"
	} else if name, ok := strings.CutSuffix(part.Name, accumulator.StateSuffix); ok {
		merge.Name = name + accumulator.MergeSuffix
		merge.DataType = table.Float64.Of()
	}
	return merge
}

// finishedAggregates returns the keys and some calls, given the aggregation that merges their partial aggregates in order.
func finishedAggregates(final *logical.Aggregate, calls []*logical.AggregateCall) logical.Node {
	merged := logical.Identity(final.Columns())
	out := &logical.Project{Input: final, Items: slices.Clone(merged[:len(final.Keys)])}
	merged = merged[len(final.Keys):]
	for _, call := range calls {
		result := merged[0].Expr
		merged = merged[1:]
		switch call.Name {
		case "count":
			result = &logical.Call{Name: "coalesce", Args: []logical.Expr{result, logical.Bigint(call.Place, 0)}, DataType: call.DataType}
		case "avg":
			rows := &logical.Call{Name: "cast", Args: []logical.Expr{merged[0].Expr}, DataType: call.DataType}
			result = &logical.Call{Place: call.Place, Name: "/", Args: []logical.Expr{result, rows}, DataType: call.DataType}
			merged = merged[1:]
		}
		out.Items = append(out.Items, logical.Item{Expr: result, Name: call.Name})
	}
	return out
}

// resultParts is partialAggregates for any input, without the aggregates that return accumulators.
func resultParts(call *logical.AggregateCall) []*logical.AggregateCall {
	if slices.Contains(mergedByState, call.Name) {
		return nil
	}
	return partialAggregates(call, math.MaxInt, &Options{})
}

// partialAggregates returns the aggregates of the first width columns from which a call can be computed for a union of groups,
// or nil if there are none.
func partialAggregates(call *logical.AggregateCall, width int, o *Options) []*logical.AggregateCall {
	part := *call
	if call.Filter != nil { // The condition on a later column excludes the seed rows.
		part.Filter = logical.And(slices.DeleteFunc(logical.Conjuncts(call.Filter), func(e logical.Expr) bool {
			c, ok := e.(*logical.Column)
			return ok && c.Index >= width
		}))
	}
	if call.Distinct || call.UDF != nil || slices.ContainsFunc(logical.ColumnsUsed(part.Arg, part.Filter), func(c int) bool { return c >= width }) {
		return nil
	}
	switch kind := call.DataType.Kind; {
	case call.Name == "avg" && (kind == table.Decimal || kind == table.Float64):
		count := part
		part.Name, count.Name, count.DataType = "sum", "count", table.Int64.Of()
		return []*logical.AggregateCall{&part, &count}
	case o.Stable && (strings.HasPrefix(call.Name, "bit_") || slices.Contains(mergedByState, call.Name)):
		return nil
	case call.Name == "sum" && kind != table.Float32, slices.Contains(mergedByResult, call.Name):
		return []*logical.AggregateCall{&part}
	case slices.Contains(mergedByState, call.Name):
		part.Name += accumulator.StateSuffix
		part.DataType = table.Bytes.Of()
		return []*logical.AggregateCall{&part}
	}
	return nil
}
