package logical

import (
	"fmt"

	"github.com/weirflow/weir/sql/internal/parse"
	"github.com/weirflow/weir/table"
)

// Sort gives rows in an order, or some of them.
type Sort struct {
	parse.Place
	Input Node
	Keys  []SortKey
	// Limit is how many rows there are at most, -1: all; Offset is how many are left out before.
	Limit, Offset int64
	// Visible is how many columns there are: those behind are only for the order.
	Visible int
}

// SortKey is a column by which rows are sorted.
type SortKey struct {
	Column                 int
	Descending, NullsFirst bool
}

// Columns are the visible ones.
func (n *Sort) Columns() []table.Column { return n.Input.Columns()[:n.Visible] }
func (n *Sort) Children() []*Node       { return []*Node{&n.Input} }

// Describe implements [Node].
func (n *Sort) Describe() string {
	s := "Sort" + orderArgument(n.Input, n.Keys)
	if n.Limit >= 0 {
		s += fmt.Sprintf(" limit=%d", n.Limit)
	}
	if n.Offset > 0 {
		s += fmt.Sprintf(" offset=%d", n.Offset)
	}
	return s
}
