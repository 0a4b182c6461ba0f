package exec

import (
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/internal/logical"
	"github.com/weirflow/weir/sql/internal/physical"
)

// rank builds a Rank, a TopN or a WindowTopN.
func (b *build) rank(n *logical.Rank) ([]graph.Edge, error) {
	in, err := b.partitioned()
	if err != nil {
		return nil, err
	}
	spec := topNSpec{Rank: n, bounded: b.op.Kind == physical.Rank, watermarkKeys: b.op.WatermarkKeys,
		retracting: b.op.Inputs[0].From.Retracting(), monotonic: b.op.Monotonic}
	return b.keyed("rank", in, spec.states(), func() operator.Operator { return newTopN(spec) }), nil
}
