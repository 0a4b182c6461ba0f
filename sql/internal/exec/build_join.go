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
		return stateless(b, "lookup", func() (*broadcastJoin, error) { return newBroadcastJoin(n) })
	case physical.HashJoin:
		return b.hashJoin(n)
	case physical.IntervalJoin:
		return b.intervalJoin(n)
	}
	return b.streamJoin(n)
}

func (b *build) hashJoin(n *logical.Join) ([]graph.Edge, error) {
	instance := func() pairing {
		if n.Residual != nil {
			return newMatcher(n)
		}
		return newJoiner(n)
	}
	if b.op.Transient && b.Memory > 0 {
		return b.partitionedJoin(n, nil, func() operator.Operator { return &graceHashJoin{pairing: instance(), room: b.Memory} })
	}
	states := []graph.State{valueState("left", "[]string"), valueState("right", "[]string")}
	return b.partitionedJoin(n, states, func() operator.Operator { return instance() })
}

// partitionedJoin adds a join whose inputs are both partitioned by their keys.
func (b *build) partitionedJoin(n *logical.Join, states []graph.State, instance func() operator.Operator) ([]graph.Edge, error) {
	o := &graph.Operator{Kind: "join", Attrs: []graph.Attr{{Key: "kind", Value: n.Kind.String()}}, States: states,
		Impl: &operator.Impl{New: instance}}
	for side, name := range [2]string{"left", "right"} {
		nullKeys := byte(0)
		if comesAlone(n.Kind, side, false) {
			nullKeys = byte(2 + side)
		}
		in, err := b.exchange(side, nullKeys)
		if err != nil {
			return nil, err
		}
		o.Inputs = append(o.Inputs, graph.Input{Name: name, Type: packedType, Edges: in})
	}
	return b.stateful(o, chunks), nil
}
