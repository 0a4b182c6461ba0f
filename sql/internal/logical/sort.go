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

func (n *Sort) Describe() string {
	s := "sort" + sortedBy(n.Keys, n.Input.Columns())
	if len(n.Keys) == 0 {
		s = "take"
	}
	if n.Limit >= 0 {
		s += fmt.Sprintf(" limit %d", n.Limit)
	}
	if n.Offset > 0 {
		s += fmt.Sprintf(" offset %d", n.Offset)
	}
	return s
}

func sortedBy(keys []SortKey, columns []table.Column) string {
	s := ""
	for i, k := range keys {
		if i == 0 {
			s = " by"
		} else {
			s += ","
		}
		s += fmt.Sprintf(" %s#%d", columns[k.Column].Name, k.Column)
		if k.Descending {
			s += " desc"
		}
		if k.NullsFirst != k.Descending {
			s += map[bool]string{true: " nulls first", false: " nulls last"}[k.NullsFirst]
		}
	}
	return s
}
