package exec

import (
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/internal/logical"
)

// streamJoin builds a StreamJoin, a WindowJoin or a LookupJoin.
func (b *build) streamJoin(n *logical.Join) ([]graph.Edge, error) {
	strategy, appendOnly := b.op.Join, b.op.AppendOnly
	return b.partitionedJoin(n, streamJoinStates(strategy, appendOnly), func() operator.Operator {
		return newStreamJoin(n, strategy, appendOnly)
	})
}

func (b *build) intervalJoin(n *logical.Join) ([]graph.Edge, error) {
	bounds := b.op.Join.Interval
	return b.partitionedJoin(n, timedJoinStates(), func() operator.Operator { return newIntervalJoin(n, bounds) })
}

func (b *build) temporalJoin(n *logical.TemporalJoin) ([]graph.Edge, error) {
	rowLag, lag := b.op.Inputs[0].From.WatermarkDelay(n.Times[0]), b.op.WatermarkDelay(n.Times[0])
	return b.partitionedJoin(n.Join(), timedJoinStates(), func() operator.Operator { return newTemporalJoin(n, rowLag, lag) })
}
