package join

import (
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/exec/base"
	"github.com/weirflow/weir/sql/exec/opgraph"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/physical"
)

// Build builds a join with the algorithm that the plan has chosen.
func Build(b *opgraph.Builder, stages Stages, n *logical.Join) ([]graph.Edge, error) {
	if n.Residual != nil {
		if _, err := eval.Compile(n.Residual, false); err != nil {
			return nil, err
		}
	}
	switch b.Op.Kind {
	case physical.BroadcastHashJoin:
		return buildBroadcastJoin(b, stages, n)
	case physical.HashJoin:
		return buildHashJoin(b, n)
	case physical.IntervalJoin:
		return buildIntervalJoin(b, n)
	}
	return buildStreamJoin(b, n)
}

func buildHashJoin(b *opgraph.Builder, n *logical.Join) ([]graph.Edge, error) {
	checkpoints, states := b.Checkpoints, b.BatchStates(hashJoinStates...)
	used := columnsUsed(b, b.Op)
	return buildPartitioned(b, n, states, func() operator.Operator { return eval.Must(newHashJoin(n, used, checkpoints)) })
}

// exchange adds the hash exchange of one side.
func exchange(b *opgraph.Builder, n *logical.Join, side int) ([]graph.Edge, error) {
	if b.Op.Kind == physical.HashJoin {
		return b.BlockExchange(side, nullKeyMark(n.Kind, side), inputColumns(n, columnsUsed(b, b.Op), side))
	}
	return b.Exchange(side, nullKeyMark(n.Kind, side))
}

// buildPartitioned adds a join whose inputs are both partitioned by their keys.
func buildPartitioned(b *opgraph.Builder, n *logical.Join, states []graph.State, instance func() operator.Operator) ([]graph.Edge, error) {
	o := &graph.Operator{Kind: "join", Attrs: []graph.Attr{{Key: "kind", Value: n.Kind.String()}}, States: states,
		Impl: &operator.Impl{New: instance}}
	for side, name := range [2]string{"left", "right"} {
		in, err := exchange(b, n, side)
		if err != nil {
			return nil, err
		}
		o.Inputs = append(o.Inputs, graph.Input{Name: name, Type: opgraph.RecordType, Edges: in})
	}
	return b.Stateful(o, opgraph.ChunkEdge), nil
}

func describeInput(join *physical.Operator, side int) joinInput {
	in := join.Inputs[side].From
	var keyColumns []int
	for _, key := range join.ExchangeKeys(side) {
		if c, ok := key.(*logical.Column); ok {
			keyColumns = append(keyColumns, c.Index)
		}
	}
	return joinInput{
		appendOnly: !in.Retracting(),
		distinct:   len(in.UniqueKeys) > 0 || !in.Unbounded || join.Kind == physical.WindowJoin,
		uniqueKey:  in.Unique(keyColumns),
		listed:     join.Listed[side],
	}
}

// buildStreamJoin builds a StreamJoin, a WindowJoin or a LookupJoin.
func buildStreamJoin(b *opgraph.Builder, n *logical.Join) ([]graph.Edge, error) {
	strategy := b.Op.Join
	inputs := [2]joinInput{describeInput(b.Op, 0), describeInput(b.Op, 1)}
	report := b.FailingRows
	model := newStreamJoin(n, strategy, inputs)
	model.SetTTL(b.Op.StateTTL)
	return buildPartitioned(b, n, model.states(), func() operator.Operator {
		j := newStreamJoin(n, strategy, inputs)
		j.reportTo(n, report)
		return j
	})
}

func buildIntervalJoin(b *opgraph.Builder, n *logical.Join) ([]graph.Edge, error) {
	bounds := b.Op.Join.Interval
	report := b.FailingRows
	return buildPartitioned(b, n, timedJoinStates(), func() operator.Operator {
		j := newIntervalJoin(n, bounds)
		j.reportTo(n, report)
		return j
	})
}

// BuildTemporal builds a TemporalJoin.
func BuildTemporal(b *opgraph.Builder, n *logical.TemporalJoin) ([]graph.Edge, error) {
	rowLag := b.Op.Inputs[0].From.WatermarkDelay(n.Times[0])
	lag := b.Op.WatermarkDelay(n.Times[0])
	return buildPartitioned(b, n.Join(), timedJoinStates(), func() operator.Operator { return newTemporalJoin(n, rowLag, lag) })
}

// nullKeyMark returns the byte for the keys with NULL on one side of a join. It differs from that of the other side.
func nullKeyMark(kind logical.JoinKind, side int) byte {
	if emitsAlone(kind, side, false) {
		return byte(2 + side)
	}
	return base.DropNullKey
}
