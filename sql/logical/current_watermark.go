package logical

import (
	"slices"

	"github.com/weirflow/weir/table"
)

// CurrentWatermark appends the watermark of a time column at the arrival of each row: the greatest value that is late.
// It is NULL before the first watermark.
type CurrentWatermark struct {
	Input  Node
	Column int
}

// Columns returns the columns of the input, followed by the watermark.
func (n *CurrentWatermark) Columns() []table.Column {
	columns := n.Input.Columns()
	return append(slices.Clip(columns), table.Column{Name: "current_watermark", Type: columns[n.Column].Type, Optional: true})
}

// Children returns the input.
func (n *CurrentWatermark) Children() []*Node { return []*Node{&n.Input} }

// Describe implements [Node].
func (n *CurrentWatermark) Describe() string {
	return "CurrentWatermark" + columnArgument("time", n.Input, n.Column)
}
