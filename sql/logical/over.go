package logical

import (
	"slices"
	"strings"

	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/table"
)

// Over computes window functions that share a partitioning and an order, and appends their results.
type Over struct {
	parse.Place
	Input     Node
	Partition []int // columns
	Keys      []SortKey
	Functions []*WindowFunction
	// WindowKeys are the elements of Partition on which the partitions of a stream close: see [ChooseEmitModes].
	WindowKeys []WatermarkKey
	TTL        TTLHint
	// Order is set if the rows of a stream are evaluated one after another, in time order.
	Order TimeOrder
	// Recompute permits an input with retractions, for which the rows that a change affects are evaluated again.
	Recompute bool
}

// WindowFunction is a call of a window function.
type WindowFunction struct {
	parse.Place
	// Name is lag, lead, first_value, last_value, nth_value, ntile, percent_rank, cume_dist, or the name of an
	// aggregate.
	Name string
	// Args are positions of input columns.
	Args []int
	// Aggregate is set if the function is an aggregate. Its argument and its filter are plain columns.
	Aggregate *AggregateCall
	Frame     Frame
	DataType  table.Type
	// IgnoreNulls skips the rows whose first argument is NULL.
	IgnoreNulls bool
	// Distance is the value of the second argument, or 1. It is set only in an Over with a time order, in which the
	// bounds of a "range" frame also have their Offset, in microseconds.
	Distance int64
}

// Frame is a window frame: the rows of a partition between two bounds.
type Frame struct {
	// Kind is "rows", "groups" or "range", and is the unit of the offsets.
	Kind     string
	From, To FrameBound
}

// FrameBound is the start or the end of a frame. Offset is its distance from the current row, and is negative for a
// preceding bound. In a "range" frame, Column has the sort key's value at the bound, or is -1 if the bound is the
// current row with its peers.
type FrameBound struct {
	Unbounded bool // the frame extends to the edge of the partition
	Offset    int64
	Column    int
}

// Columns returns the input's columns, followed by the functions.
func (n *Over) Columns() []table.Column {
	columns := slices.Clone(n.Input.Columns())
	for _, f := range n.Functions {
		columns = append(columns, table.Column{Name: f.Name, Type: f.DataType, Optional: f.Name != "count" && f.Name != "ntile"})
	}
	return columns
}

func (n *Over) Children() []*Node { return []*Node{&n.Input} }

// Describe implements [Node].
func (n *Over) Describe() string {
	var calls []string
	for _, f := range n.Functions {
		if f.Aggregate != nil {
			calls = append(calls, f.Aggregate.String())
		} else {
			calls = append(calls, f.Name+"("+ColumnNames(n.Input.Columns(), f.Args)+")"+flag("ignore nulls", f.IgnoreNulls))
		}
	}
	return "Over" + argument("functions", strings.Join(calls, ", ")) + columnArgument("partition", n.Input, n.Partition...) +
		orderArgument(n.Input, n.Keys) + n.Order.argument()
}
