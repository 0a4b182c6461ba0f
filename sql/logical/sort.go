package logical

import (
	"fmt"

	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/table"
)

// Sort is ORDER BY with LIMIT and OFFSET. It may have no keys.
type Sort struct {
	parse.Place
	Input Node
	Keys  []SortKey
	// Limit is the greatest number of rows, or -1 for no limit. Offset is the number of rows to skip first.
	Limit, Offset int64
	// Visible is the number of output columns. Any further input columns are only sort keys.
	Visible int
	// Inherited marks the order of a subquery over a stream, which is dropped unless it is that of the event time.
	Inherited bool
}

// SortKey is a column by which rows are sorted.
type SortKey struct {
	Column                 int
	Descending, NullsFirst bool
}

// Columns returns the visible columns.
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
