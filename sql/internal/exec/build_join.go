package exec

import (
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/internal/eval"
	"github.com/weirflow/weir/sql/internal/logical"
	"github.com/weirflow/weir/sql/internal/physical"
)

func (b *build) join(n *logical.Join) ([]graph.Edge, error) {
	if n.Residual != nil {
		if _, err := eval.Compile(n.Residual, false); err != nil {
			return nil, err
		}
	}
	switch b.op.Kind {
	case physical.BroadcastHashJoin:
		return b.broadcastJoin(n)
	case physical.HashJoin:
		return b.hashJoin(n)
	case physical.IntervalJoin:
		return b.intervalJoin(n)
	}
	return b.streamJoin(n)
}

func (b *build) hashJoin(n *logical.Join) ([]graph.Edge, error) {
	checkpoints, states := b.plan.Checkpoints, b.batchStates(hashJoinStates...)
	return b.partitionedJoin(n, states, func() operator.Operator { return eval.Must(newHashJoin(n, checkpoints)) })
}

// partitionedJoin adds a join whose inputs are both partitioned by their keys.
func (b *build) partitionedJoin(n *logical.Join, states []graph.State, instance func() operator.Operator) ([]graph.Edge, error) {
	o := &graph.Operator{Kind: "join", Attrs: []graph.Attr{{Key: "kind", Value: n.Kind.String()}}, States: states,
		Impl: &operator.Impl{New: instance}}
	for side, name := range [2]string{"left", "right"} {
		in, err := b.exchange(side, nullKeyMark(n.Kind, side))
		if err != nil {
			return nil, err
		}
		o.Inputs = append(o.Inputs, graph.Input{Name: name, Type: packedType, Edges: in})
	}
	return b.stateful(o, chunks), nil
}
