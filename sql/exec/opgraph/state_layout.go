package opgraph

import (
	"slices"
	"strings"

	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/physical"
	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/sql/stateview"
	"github.com/weirflow/weir/table"
)

// withLayouts returns the states of a streaming operator with the layouts that let users look them up by column.
func withLayouts(op *physical.Operator, states []graph.State) []graph.State {
	base, ok := keyLayout(op)
	if !ok {
		return states
	}
	states = slices.Clone(states)
	for i := range states {
		l := base
		describeValues(&l, op, &states[i])
		states[i].Layout = l.String()
	}
	return states
}

// keyLayout describes the keys of an operator's states. It returns false if they cannot be shown as columns.
func keyLayout(op *physical.Operator) (l stateview.Layout, ok bool) {
	var keys []table.Column
	switch op.Kind {
	case physical.GroupAggregate, physical.WindowAggregate:
		keys = op.Columns()[:len(op.Node.(*logical.Aggregate).Keys)]
		if op.Sliced {
			keys = physical.WithoutBounds(op.Slicing(), keys)
		}
	case physical.StreamJoin, physical.WindowJoin, physical.LookupJoin, physical.IntervalJoin, physical.TemporalJoin,
		physical.TopN, physical.WindowTopN, physical.StreamOver, physical.WindowOver, physical.UpsertMaterialize, physical.ChangelogNormalize:
		l.Marked = true
		for _, k := range op.ExchangeKeys(0) {
			key := table.Column{Name: "key", Type: k.Type()}
			if c, isColumn := k.(*logical.Column); isColumn {
				key.Name = op.Inputs[0].From.Columns()[c.Index].Name
			}
			keys = append(keys, key)
		}
	default:
		return l, false
	}
	l.Keys = stateview.ColumnsOf(keys)
	// The key of such an array cannot be turned back into its value.
	return l, !slices.ContainsFunc(keys, func(c table.Column) bool { return c.Type.Kind == table.Array && rowenc.Variable(c.Type) })
}

// describeValues adds the form of a state's values to l, if they hold rows.
func describeValues(l *stateview.Layout, op *physical.Operator, s *graph.State) {
	if n, ok := op.Node.(*logical.Aggregate); ok {
		switch s.Name {
		case "running":
			l.Form = stateview.Group
			l.Columns = aggregateColumns(n)
		case "slices roots", "slices pages":
			l.Form = stateview.Page
			l.Order = stateview.BySlice
			l.Columns = sliceColumns(op, n)
		}
		return
	}
	input := 0
	name := strings.TrimPrefix(s.Name, "left ")
	if rest, ok := strings.CutPrefix(name, "right "); ok {
		input = 1
		name = rest
	}
	switch name {
	case "rows":
		l.Form = stateview.Rows
		if s.Kind == "map" {
			l.Form = stateview.Counted
		}
	case "waiting":
		l.Form = stateview.Rows
		input = 1 - op.Join.BuildSide
	case "rows roots", "rows pages":
		l.Form = stateview.Page
	case "ranking roots", "ranking pages":
		l.Form = stateview.Page
		l.Order = stateview.ByRank
	case "input", "matches":
		l.Form = stateview.Indexed
	case "last", "full":
		l.Form = stateview.Block
	case "partition roots", "partition pages":
		l.Form = stateview.Page
		l.Order = stateview.ByRank
	case "sent", "current":
		l.Form = stateview.Row
	default:
		return
	}
	if op.Kind == physical.IntervalJoin || op.Kind == physical.TemporalJoin {
		l.Order = stateview.ByTime
	}
	l.Columns = stateview.ColumnsOf(op.Inputs[input].From.Columns())
}

func aggregateColumns(n *logical.Aggregate) []stateview.Column {
	columns := stateview.ColumnsOf(n.Columns()[len(n.Keys):])
	for i, call := range n.Aggregates {
		if eval.AggregateOf(call).Own != nil {
			continue
		}
		columns[i].Function = call.Name
		if call.Arg != nil {
			columns[i].Argument = stateview.TypeOf(call.Arg.Type())
		}
	}
	return columns
}

// sliceColumns returns the start of a slice, and its aggregates. Those that store their values have no accumulator.
func sliceColumns(op *physical.Operator, n *logical.Aggregate) []stateview.Column {
	columns := aggregateColumns(n)
	for i, call := range n.Aggregates {
		if call.Distinct || op.Inputs[0].From.Retracting() && !slices.Contains([]string{"count", "sum", "avg"}, call.Name) {
			columns[i].Function = ""
		}
	}
	w := op.Slicing().Window
	return slices.Insert(columns, 0, stateview.Column{Name: "slice_start", Type: *stateview.TypeOf(w.Columns()[w.Column].Type)})
}
