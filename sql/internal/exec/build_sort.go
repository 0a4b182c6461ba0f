package exec

import (
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/internal/sortop"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/internal/logical"
	"github.com/weirflow/weir/sql/internal/physical"
)

// sort builds a Sort, or a transient Rank.
func (b *build) sort() ([]graph.Edge, error) {
	if b.op.Kind == physical.Limit { // The Result applies it.
		return b.input(0), nil
	}
	if n, ok := b.op.Node.(*logical.Rank); ok && b.op.Parallelism != 1 {
		in, err := b.partitioned()
		if err != nil {
			return nil, err
		}
		return b.keyed("rank", in, nil, func() operator.Operator { return newSortedRank(n) }), nil
	}
	spec, checkpointed := sortSpecOf(b.op.Node), !b.op.Transient
	partial, err := chained(b, "presort", "PartialSort", b.input(0), func() (*partialSort, error) { return &partialSort{spec: spec}, nil })
	if err != nil {
		return nil, err
	}
	partial.Outputs = []graph.Output{sortop.Output()}
	merge := &graph.Operator{Kind: "sort", Parallelism: 1, Inputs: []graph.Input{sortop.Input(b.add(partial, nil)[0].From)},
		Impl: &operator.Impl{New: func() operator.Operator { return &mergeSort{spec: spec, checkpointed: checkpointed} }}}
	if checkpointed {
		merge.States = []graph.State{sortop.State}
	}
	return b.stateful(merge, chunks), nil
}
