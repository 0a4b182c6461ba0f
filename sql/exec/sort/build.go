package sort

import (
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/internal/engine/sortop"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/exec/opgraph"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/physical"
)

// Build builds a Sort, a Limit, or a Rank that is transient or logs its input.
func Build(b *opgraph.Builder, thresholds Thresholds) ([]graph.Edge, error) {
	if b.Op.Kind == physical.Limit { // The Result applies it.
		return b.Input(0), nil
	}
	if !isGlobal(b.Op) {
		return buildRank(b, b.Op.Node.(*logical.Rank))
	}
	spec := sortSpecOf(b.Op.Node)
	threshold := thresholds.of(b.Op)
	spec.checkpointed = !b.Op.Transient
	partial, err := opgraph.Chained(b, "presort", "PartialSort", b.Input(0),
		func() (*partialSort, error) { return newPartialSort(spec, threshold), nil })
	if err != nil {
		return nil, err
	}
	partial.Outputs = []graph.Output{sortop.Output()}
	merge := &graph.Operator{Kind: "sort", Parallelism: 1, Inputs: []graph.Input{sortop.Input(b.Add(partial, nil)[0].From)},
		Impl: &operator.Impl{New: func() operator.Operator { return &mergeSort{spec: spec} }}}
	if spec.checkpointed {
		merge.States = []graph.State{sortop.State}
	}
	return b.Stateful(merge, opgraph.ChunkEdge), nil
}

// isGlobal reports whether all tasks sort the input of an operator, and one merges it.
func isGlobal(o *physical.Operator) bool {
	return o.Kind == physical.Sort ||
		o.Kind == physical.Rank && o.Transient && o.Parallelism == 1 && o.Inputs[0].Exchange != physical.Forward
}

func buildRank(b *opgraph.Builder, n *logical.Rank) ([]graph.Edge, error) {
	types := logical.ColumnTypes(n.Input.Columns())
	keys := rankKeys(n, types)
	if b.Op.Presorted() {
		keys = nil
	} else if newRankPruner(n) != nil {
		pruner, err := opgraph.Chained(b, "prune", "PartialRank", b.Input(0), func() (*rankPruner, error) { return newRankPruner(n), nil })
		if err != nil {
			return nil, err
		}
		b.ReplaceInput(0, b.Add(pruner, opgraph.ChunkEdge))
	}
	return BuildPartitioned(b, "rank", func(ctx *operator.Context, emit Emit) (Stage, error) {
		return Sorted(ctx, types, keys, newRanker(n, emit)), nil
	})
}
