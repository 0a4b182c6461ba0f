package logical

import (
	"slices"

	"github.com/weirflow/weir/table"
)

// MaterializeExprs appends non-deterministic expressions to the rows of a retracting input. It evaluates them when a
// row is inserted and stores the values, so that the retraction of the row carries the same values.
type MaterializeExprs struct {
	Input Node
	Items []Item
}

// Columns returns the columns of the input, followed by the items.
func (n *MaterializeExprs) Columns() []table.Column {
	return slices.Concat(n.Input.Columns(), itemColumns(n.Items))
}

// Children returns the input.
func (n *MaterializeExprs) Children() []*Node { return []*Node{&n.Input} }

// Describe returns the node's line in a plan.
func (n *MaterializeExprs) Describe() string { return "MaterializeExprs [" + List(n.Items) + "]" }
