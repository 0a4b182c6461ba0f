package exec

import (
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/internal/logical"
	"github.com/weirflow/weir/table"
)

// streamJoin builds a StreamJoin, a WindowJoin or a LookupJoin.
func (b *build) streamJoin(n *logical.Join) ([]graph.Edge, error) {
	strategy, appendOnly := b.op.Join, b.op.AppendOnly
	var states []graph.State
	for side := range appendOnly {
		if strategy.BuildSide != 1-side {
			states = append(states, sideStates(side, appendOnly[side])...)
		}
	}
	if strategy.BuildSide >= 0 {
		states = append(states, valueState("waiting", "[]string"))
	} else if len(strategy.WatermarkKeys) > 0 {
		states = append(states, ends)
	}
	return b.partitionedJoin(n, states, func() operator.Operator {
		j := newStreamJoin(n, strategy)
		j.listed = appendOnly
		return j
	})
}

func (b *build) intervalJoin(n *logical.Join) ([]graph.Edge, error) {
	strategy, states := b.op.Join, []graph.State{counted("left rows"), counted("right rows"), ends}
	return b.partitionedJoin(n, states, func() operator.Operator { return newIntervalJoin(n, strategy) })
}

func (b *build) temporalJoin(n *logical.TemporalJoin) ([]graph.Edge, error) {
	j, states := n.Join(), []graph.State{counted("left rows"), counted("right rows"), ends}
	late, wait := b.op.Inputs[0].From.WatermarkDelay(n.Times[0]), b.op.WatermarkDelay(n.Times[0])
	return b.partitionedJoin(j, states, func() operator.Operator {
		return &temporal{streamJoin: newStreamJoin(j, logical.JoinStrategy{BuildSide: -1}), times: n.Times,
			late: flow.Time(late), wait: flow.Time(wait), tidy: map[string]struct{}{},
			types: [2][]table.Type{typesOf(n.Left.Columns()), typesOf(n.Right.Columns())}}
	})
}
