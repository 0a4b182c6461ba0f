package exec

import (
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/internal/logical"
	"github.com/weirflow/weir/sql/internal/physical"
)

// localAggregate is the name of the operator that pre-aggregates rows before the exchange.
const localAggregate = "LocalAggregate"

func (b *build) aggregate(n *logical.Aggregate) ([]graph.Edge, error) {
	if b.op.Kind != physical.HashAggregate {
		return b.streamAggregate(n)
	}
	local, err := chained(b, "combine", localAggregate, b.input(0), func() (*partialAggregate, error) { return newPartialAggregate(n) })
	if err != nil {
		return nil, err
	}
	checkpoints, states := b.plan.Checkpoints, b.batchStates(hashAggregateStates...)
	return b.keyed("group", b.byKey(local), states, func() operator.Operator { return newHashAggregate(n, checkpoints) }), nil
}
