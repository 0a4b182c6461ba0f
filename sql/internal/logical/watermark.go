package logical

import (
	"github.com/weirflow/weir/sql/internal/parse"
	"github.com/weirflow/weir/table"
)

// Watermark says by which column the event time of an endless table advances, and how late a row may be.
type Watermark struct {
	parse.Place
	Input  Node
	Column int
	// Delay is how many microseconds a row may be behind the newest one before it.
	Delay int64
}

// Columns are those of the input.
func (n *Watermark) Columns() []table.Column { return n.Input.Columns() }
func (n *Watermark) Children() []*Node       { return []*Node{&n.Input} }

// Describe implements [Node].
func (n *Watermark) Describe() string {
	return "Watermark" + columnArgument("time", n.Input, n.Column) + durationArgument("delay", n.Delay)
}

// IsClock reports whether an expression is the time at which a row is read.
func IsClock(e Expr) bool {
	c, ok := e.(*Call)
	return ok && c.Name == "proctime"
}

// Source is the scan whose rows have the time, and the time as an expression over its columns; nil where there is no such one.
func (n *Watermark) Source() (*Scan, Expr) {
	c := n.Input.Columns()[n.Column]
	var e Expr = &Column{Index: n.Column, Name: c.Name, DataType: c.Type, Optional: c.Optional}
	for in := n.Input; ; {
		switch of := in.(type) {
		case *Scan:
			return of, e
		case *Filter:
			in = of.Input
		case *Project:
			in, e = of.Input, Substitute(e, of.Items)
		default:
			return nil, nil
		}
	}
}

// ColumnOffset reads an expression that is a column, or one with an interval of one length added or taken off: how many microseconds that adds.
func ColumnOffset(e Expr) (column int, by int64, ok bool) {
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
		column, by, ok = ColumnOffset(e.Args[0])
		if e.Name == "-" {
			return column, by - c.Value.Intervals[0].Order(), ok
		}
		return column, by + c.Value.Intervals[0].Order(), ok
	}
	return 0, 0, false
}
