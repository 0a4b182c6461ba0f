package window

import (
	"slices"

	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/exec/base"
	"github.com/weirflow/weir/sql/exec/opgraph"
	"github.com/weirflow/weir/sql/exec/sort"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/ordered"
	"github.com/weirflow/weir/sql/physical"
)

// BuildOver builds an Over, a StreamOver, a TimeOver or a WindowOver.
func BuildOver(b *opgraph.Builder, n *logical.Over) ([]graph.Edge, error) {
	if b.Op.Kind == physical.TimeOver {
		return buildTimeOver(b, n)
	}
	op := b.Op
	if op.Kind == physical.Over {
		return sort.BuildPartitioned(b, "over", func(ctx *operator.Context, emit sort.Emit) (sort.Stage, error) {
			return newBoundedOver(ctx, op, emit)
		})
	}
	in, err := b.Partitioned()
	if err != nil {
		return nil, err
	}
	states := []graph.State{opgraph.ValueState("rows", "[]string")}
	if op.Kind == physical.StreamOver {
		holds := b.ReadAtBarriers && len(op.Watermarks) == 0
		states = slices.Concat(states, ordered.States(partitionState), ordered.States(peersState))
		return b.Keyed("over", in, states, func() operator.Operator { return newStreamOver(op, holds) }), nil
	}
	return b.Keyed("over", in, append(states, opgraph.TimerState), func() operator.Operator { return newWindowOver(n, op) }), nil
}

// BuildSession builds a SessionWindow.
func BuildSession(b *opgraph.Builder, n *logical.SessionWindow) ([]graph.Edge, error) {
	in, err := b.Partitioned()
	if err != nil {
		return nil, err
	}
	states := []graph.State{opgraph.ValueState("open", "[]exec.session"), opgraph.TimerState}
	return b.Keyed("session", in, states, func() operator.Operator {
		return &sessionWindow{node: n, types: logical.ColumnTypes(n.Input.Columns()),
			output: base.NewChangeBuilder(logical.ColumnTypes(n.Columns()))}
	}), nil
}

// BuildAssign builds the assignment of rows to tumbling, hopping or cumulating windows.
func BuildAssign(b *opgraph.Builder, n *logical.TimeWindow) ([]graph.Edge, error) {
	sliced := b.Op.Sliced
	return opgraph.Stateless(b, "windows", func() (*windowAssign, error) { return &windowAssign{node: n, sliced: sliced}, nil })
}

// BuildOrder builds a WindowOrder.
func BuildOrder(b *opgraph.Builder, n *logical.WindowOrder) ([]graph.Edge, error) {
	return opgraph.PartitionedOperator(b, "window order", func() (*windowOrder, error) { return newWindowOrder(n), nil },
		opgraph.ValueState("buffered", "[]uint8"), opgraph.TimerState)
}
