package exec

import (
	"slices"

	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/internal/logical"
	"github.com/weirflow/weir/sql/internal/ordered"
)

// streamAggregate builds a GroupAggregate or a WindowAggregate.
func (b *build) streamAggregate(n *logical.Aggregate) ([]graph.Edge, error) {
	spec := newStreamAggregateSpec(n, b.op)
	local, err := chained(b, "combine", localAggregate, b.input(0), func() (*streamPreaggregate, error) { return newStreamPreaggregate(spec) })
	if err != nil {
		return nil, err
	}
	states := []graph.State{valueState("running", "exec.runningGroup")}
	if slices.ContainsFunc(spec.calls, spec.storesValues) {
		states = append(states, counted("values"))
	}
	if slices.ContainsFunc(spec.calls, spec.ordersValues) {
		states = append(states, ordered.States(extremesState)...)
	}
	if len(spec.windowKeys) > 0 {
		states = append(states, ends)
	}
	return b.keyed("group", b.byKey(local), states, func() operator.Operator { return newStreamAggregate(spec) }), nil
}
