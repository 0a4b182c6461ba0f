package topn

import (
	"slices"

	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/exec/base"
	"github.com/weirflow/weir/sql/exec/opgraph"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/physical"
)

// Build builds a Rank that is checkpointed, a TopN, a WindowTopN or a Deduplicate.
func Build(b *opgraph.Builder, n *logical.Rank) ([]graph.Edge, error) {
	if b.Op.Kind == physical.Deduplicate {
		return buildDeduplicate(b, n)
	}
	in, err := b.Partitioned()
	if err != nil {
		return nil, err
	}
	spec := topNSpec{Rank: n, bounded: b.Op.Kind == physical.Rank, watermarkKeys: b.Op.WatermarkKeys,
		retracting: b.Op.Inputs[0].From.Retracting(), monotonic: b.Op.Monotonic}
	columns := slices.Clone(n.Partition)
	for _, k := range n.Keys {
		columns = append(columns, k.Column)
	}
	spec.unique = b.Op.Inputs[0].From.Unique(columns) && !b.HasTTL()
	states := spec.states()
	if len(b.Op.StateTTL) > 0 {
		states = append(states, base.EntryExpiryStates(0)...)
	}
	return b.Keyed("rank", in, states, func() operator.Operator { return newTopN(spec) }), nil
}

func buildDeduplicate(b *opgraph.Builder, n *logical.Rank) ([]graph.Edge, error) {
	if n.Name != "row_number" {
		return opgraph.PartitionedOperator(b, "rank", func() (*rankSorted, error) { return newRankSorted(n), nil },
			opgraph.ValueState("last rank", "topn.lastRank"))
	}
	return opgraph.PartitionedOperator(b, "deduplicate", func() (*deduplicate, error) { return newDeduplicate(n), nil },
		opgraph.ValueState("counts", "int64"))
}
