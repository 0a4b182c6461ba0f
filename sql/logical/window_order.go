package logical

import "github.com/weirflow/weir/table"

// WindowOrder returns the rows of an append-only input so that the rows with equal keys are in the order of their
// windows. It buffers each row until the watermark has passed its window, and never drops one.
type WindowOrder struct {
	Input Node
	// Key computes the primary key of the sink.
	Key []Expr
	// Column is the watermark column that identifies a row's window, and Lag is its [Properties.WatermarkLag].
	Column int
	Lag    int64
}

// Columns returns the columns of the input.
func (n *WindowOrder) Columns() []table.Column { return n.Input.Columns() }

// Children returns the input.
func (n *WindowOrder) Children() []*Node { return []*Node{&n.Input} }

// Describe returns the node's line in a plan.
func (n *WindowOrder) Describe() string {
	return "WindowOrder" + columnArgument("window", n.Input, n.Column)
}
