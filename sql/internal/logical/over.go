package logical

import (
	"slices"
	"strings"

	"github.com/weirflow/weir/sql/internal/parse"
	"github.com/weirflow/weir/table"
)

// Over computes functions over the rows of each partition, in an order. What they give stands behind the other columns.
type Over struct {
	parse.Place
	Input     Node
	Partition []int // columns
	Keys      []SortKey
	Functions []*WindowFunction
}

// WindowFunction is a function over some rows of a partition for each of them.
type WindowFunction struct {
	parse.Place
	// Name is lag, lead, first_value, last_value, nth_value, ntile, percent_rank, cume_dist, or that of the aggregate.
	Name string
	// Args are columns.
	Args []int
	// Aggregate is nil for those that are none. Its argument and its filter are columns.
	Aggregate *AggregateCall
	Frame     Frame
	DataType  table.Type
}

// Frame says which rows a function looks at: those of the partition between two bounds.
type Frame struct {
	// Kind is "rows", "groups" or "range": what is counted between a row and a bound.
	Kind     string
	From, To FrameBound
}

// FrameBound is one end of a frame. Offset is the distance from the row, backwards if it is negative. Of a "range" it is the column that has the value of the
// order's key up to which rows are in it: -1 where there is none, and the bound is the row itself with its equals.
type FrameBound struct {
	Unbounded bool // up to the end of the partition
	Offset    int64
	Column    int
}

// Columns are those of the input, and the functions.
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
			calls = append(calls, f.Name+"("+ColumnNames(n.Input.Columns(), f.Args)+")")
		}
	}
	return "Over" + argument("functions", strings.Join(calls, ", ")) + columnArgument("partition", n.Input, n.Partition...) +
		orderArgument(n.Input, n.Keys)
}
