package sort

import (
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/internal/engine/sortop"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/exec/opgraph"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/physical"
)

// Build builds a Sort, or a transient Rank.
func Build(b *opgraph.Builder) ([]graph.Edge, error) {
	if b.Op.Kind == physical.Limit { // The Result applies it.
		return b.Input(0), nil
	}
	if n, ok := b.Op.Node.(*logical.Rank); ok && b.Op.Parallelism != 1 {
		in, err := b.Partitioned()
		if err != nil {
			return nil, err
		}
		return b.Keyed("rank", in, nil, func() operator.Operator { return newSortedRank(n) }), nil
	}
	spec := sortSpecOf(b.Op.Node)
	checkpointed := !b.Op.Transient
	partial, err := opgraph.Chained(b, "presort", "PartialSort", b.Input(0),
		func() (*partialSort, error) { return &partialSort{spec: spec}, nil })
	if err != nil {
		return nil, err
	}
	partial.Outputs = []graph.Output{sortop.Output()}
	merge := &graph.Operator{Kind: "sort", Parallelism: 1, Inputs: []graph.Input{sortop.Input(b.Add(partial, nil)[0].From)},
		Impl: &operator.Impl{New: func() operator.Operator { return &mergeSort{spec: spec, checkpointed: checkpointed} }}}
	if checkpointed {
		merge.States = []graph.State{sortop.State}
	}
	return b.Stateful(merge, opgraph.ChunkEdge), nil
}
