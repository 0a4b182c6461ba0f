package logical

import (
	"slices"

	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/table"
)

// TimeOrder says how an operator that processes the rows of a stream in order establishes that order.
type TimeOrder uint8

// The time orders.
const (
	NoTimeOrder TimeOrder = iota // the operator needs complete partitions
	EventTime                    // rows are buffered until the watermark has passed their first sort key
	Arrival                      // the first sort key is the processing time, and rows are processed as they arrive
)

func (o TimeOrder) argument() string { return [...]string{"", " event_time", " processing_time"}[o] }

// TimeOrderOf returns how the rows of a stream can be put into the order of some keys.
func (a *Analysis) TimeOrderOf(n Node, keys []SortKey) TimeOrder {
	in := a.of[n]
	if !in.Unbounded || in.Retracting || len(keys) == 0 || keys[0].Descending {
		return NoTimeOrder
	}
	if hasClock(n, keys[0].Column) {
		return Arrival
	}
	if _, ok := in.watermarks[keys[0].Column]; ok {
		return EventTime
	}
	return NoTimeOrder
}

// hasClock reports whether a column is the processing time.
func hasClock(n Node, column int) bool {
	n, column = originOf(n, column)
	switch n := n.(type) {
	case *Project:
		return IsClock(n.Items[column].Expr)
	case *Union:
		return !slices.ContainsFunc(n.Inputs, func(in Node) bool { return !hasClock(in, column) })
	case *MatchRecognize:
		return column >= len(n.Partition) && IsClock(n.Measures[column-len(n.Partition)].Expr)
	}
	return false
}

// originOf follows a column down to the node that computes it, or that combines its rows.
func originOf(n Node, column int) (Node, int) {
	switch node := n.(type) {
	case *Project:
		if c, ok := node.Items[column].Expr.(*Column); ok {
			return originOf(node.Input, c.Index)
		}
	case *Filter, *Watermark, *CurrentWatermark, *Over, *Rank, *ProjectSet, *Join, *TableLookup:
		if in := *n.Children()[0]; column < len(in.Columns()) {
			return originOf(in, column)
		}
	}
	return n, column
}

// definitionOf returns the expression by which a projection computes a column, or nil.
func definitionOf(n Node, column int) Expr {
	n, column = originOf(n, column)
	if p, ok := n.(*Project); ok {
		return p.Items[column].Expr
	}
	return nil
}

// errNoTimeOrder explains why an operator cannot order its input.
func errNoTimeOrder(at parse.Place, word string, in Properties) *parse.Error {
	if in.Retracting {
		return parse.Errorf(at, word, "requires an append-only input over a stream, but its input has updates").
			Instead("apply it before the aggregation, outer join, rank() or dense_rank(), in a subquery, or aggregate by a window")
	}
	return parse.Errorf(at, word, "requires an ascending time attribute as its first ORDER BY key, because its input is unbounded").
		Instead("order by the WATERMARK FOR column or by proctime()")
}

// TimeSort emits the rows of each partition of an append-only stream in order. Its first key is an event time.
type TimeSort struct {
	parse.Place
	Input     Node
	Partition []int
	Keys      []SortKey
}

// Columns returns the columns of the input.
func (n *TimeSort) Columns() []table.Column { return n.Input.Columns() }

// Children returns the input.
func (n *TimeSort) Children() []*Node { return []*Node{&n.Input} }

// Describe implements [Node].
func (n *TimeSort) Describe() string {
	return "TimeSort" + columnArgument("partition", n.Input, n.Partition...) + orderArgument(n.Input, n.Keys)
}

// sortedBy returns the properties of rows that have waited for the watermark to pass a column.
func (p Properties) sortedBy(column int) Properties {
	return Properties{watermarks: watermarkColumns{column: p.watermarks[column]}}
}
