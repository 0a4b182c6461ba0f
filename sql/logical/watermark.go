package logical

import (
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/table"
)

// Watermark declares the event-time column of an unbounded table, and how far out of order its rows may be.
type Watermark struct {
	parse.Place
	Input  Node
	Column int
	// Delay is the number of microseconds by which a row may precede the latest one without being late.
	Delay int64
}

// Columns returns the columns of the input.
func (n *Watermark) Columns() []table.Column { return n.Input.Columns() }

// Children returns the input.
func (n *Watermark) Children() []*Node { return []*Node{&n.Input} }

// Describe returns the node's line in a plan.
func (n *Watermark) Describe() string {
	return "Watermark" + columnArgument("time", n.Input, n.Column) + durationArgument("delay", n.Delay)
}

// IsClock reports whether an expression is the processing time of a row.
func IsClock(e Expr) bool {
	c, ok := e.(*Call)
	return ok && c.Name == "proctime"
}

// Source returns the scan that generates the watermarks, and the event time as an expression over its columns. Both are
// nil if the event time cannot be computed from a single scan.
func (n *Watermark) Source() (*Scan, Expr) {
	c := n.Input.Columns()[n.Column]
	var e Expr = &Column{Index: n.Column, Name: c.Name, DataType: c.Type, Optional: c.Optional}
	for in := n.Input; ; {
		switch node := in.(type) {
		case *Scan:
			return node, e
		case *Filter:
			in = node.Input
		case *Project:
			in, e = node.Input, Substitute(e, node.Items)
		case *MaterializeExprs:
			in, e = node.Input, Substitute(e, append(Identity(node.Input.Columns()), node.Items...))
		default:
			return nil, nil
		}
	}
}

// ColumnOffset matches a column plus or minus constant intervals without months. It returns the column, and the sum of
// the intervals in microseconds.
func ColumnOffset(e Expr) (column int, offset int64, ok bool) {
	switch e := e.(type) {
	case *Column:
		return e.Index, 0, true
	case *Call:
		if len(e.Args) != 2 || e.Name != "+" && e.Name != "-" {
			return 0, 0, false
		}
		c, isConst := e.Args[1].(*Const)
		if !isConst || c.DataType.Kind != table.Interval || c.Null() || c.Value.Intervals[0].Months != 0 {
			return 0, 0, false
		}
		column, offset, ok = ColumnOffset(e.Args[0])
		if e.Name == "-" {
			return column, offset - c.Value.Intervals[0].Order(), ok
		}
		return column, offset + c.Value.Intervals[0].Order(), ok
	}
	return 0, 0, false
}
