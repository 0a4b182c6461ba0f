package aggregate

import (
	"slices"

	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/exec/opgraph"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/ordered"
	"github.com/weirflow/weir/sql/physical"
)

// localAggregate is the name of the operator that pre-aggregates rows before the exchange.
const localAggregate = "LocalAggregate"

// Build builds a HashAggregate, a GroupAggregate or a WindowAggregate, each with its pre-aggregation.
func Build(b *opgraph.Builder, n *logical.Aggregate) ([]graph.Edge, error) {
	if b.Op.Kind != physical.HashAggregate {
		return buildStream(b, n)
	}
	first, final, err := hashSpecs(n, b.Op.Blocks)
	if err != nil {
		return nil, err
	}
	local, err := opgraph.Chained(b, "combine", localAggregate, b.Input(0),
		func() (*partialAggregate, error) { return newPartialAggregate(first) })
	if err != nil {
		return nil, err
	}
	checkpoints := b.Checkpoints
	return b.Keyed("group", b.ByKey(local), b.BatchStates(hashAggregateStates...),
		func() operator.Operator { return &hashAggregate{spec: final, checkpoints: checkpoints} }), nil
}

// BuildExtremumFilter builds an ExtremumFilter.
func BuildExtremumFilter(b *opgraph.Builder, n *logical.ExtremumFilter) ([]graph.Edge, error) {
	return opgraph.Stateless(b, "leaders", func() (*extremumFilter, error) { return newExtremumFilter(n) })
}

// buildStream builds a GroupAggregate or a WindowAggregate.
func buildStream(b *opgraph.Builder, n *logical.Aggregate) ([]graph.Edge, error) {
	spec := newStreamAggregateSpec(n, b.Op)
	spec.holdsUpdates = b.ReadAtBarriers && len(spec.watermarkKeys) == 0
	local, err := opgraph.Chained(b, "combine", localAggregate, b.Input(0),
		func() (*streamPreaggregate, error) { return newStreamPreaggregate(spec) })
	if err != nil {
		return nil, err
	}
	if spec.grid != nil {
		return b.Keyed("group", b.ByKey(local), sliceStates(spec), func() operator.Operator { return newSliceAggregate(spec) }), nil
	}
	states := []graph.State{opgraph.ValueState("running", "exec.runningGroup")}
	if slices.ContainsFunc(spec.calls, spec.storesValues) {
		states = append(states, opgraph.MultisetState("values"))
	}
	if slices.ContainsFunc(spec.calls, spec.ordersValues) {
		states = append(states, ordered.States(extremesState)...)
	}
	if len(spec.windowKeys) > 0 {
		states = append(states, opgraph.TimerState)
	}
	return b.Keyed("group", b.ByKey(local), states, func() operator.Operator { return newStreamAggregate(spec) }), nil
}

// BuildExpand builds an Expand, which precedes the aggregation of grouping sets.
func BuildExpand(b *opgraph.Builder, n *logical.Expand) ([]graph.Edge, error) {
	o, err := opgraph.Chained(b, "sets", "", b.Input(0), func() (*expand, error) { return newExpand(n) })
	if err != nil {
		return nil, err
	}
	o.States = []graph.State{opgraph.ValueState("sent", "bool")}
	return b.Stateful(o, opgraph.ChunkEdge), nil
}
