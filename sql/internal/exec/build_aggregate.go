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
	switch {
	case b.op.Kind != physical.HashAggregate:
		return b.streamAggregate(n)
	case b.op.Transient:
		return b.transientAggregate(n)
	}
	local, err := chained(b, "combine", localAggregate, b.input(0), func() (*combiner, error) { return newCombiner(n) })
	if err != nil {
		return nil, err
	}
	local.Outputs = []graph.Output{{Type: groupedType, Impl: operator.EdgeOf[Grouped]()}}
	in := b.add(local, nil)
	in[0].Exchange = graph.Exchange{Kind: graph.Hash, Key: "string", Impl: hashOf(func(g *Grouped) string { return g.Key })}
	return b.stateful(&graph.Operator{Kind: "group", Parallelism: b.op.Parallelism,
		Inputs: []graph.Input{{Name: "in", Type: groupedType, Edges: in}},
		States: []graph.State{valueState("groups", "exec.group"), valueState("once", "uint64")},
		Impl:   &operator.Impl{New: func() operator.Operator { return newGrouper(n) }}}, chunks), nil
}

func (b *build) transientAggregate(n *logical.Aggregate) ([]graph.Edge, error) {
	local, err := chained(b, "combine", localAggregate, b.input(0), func() (*partialHashAggregate, error) {
		c, err := newCombiner(n)
		return &partialHashAggregate{packing: packing{combiner: c}}, err
	})
	if err != nil {
		return nil, err
	}
	return b.keyed("group", b.byKey(local), nil, func() operator.Operator { return newHashAggregate(n, b.Memory) }), nil
}
