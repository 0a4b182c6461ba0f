package logical

import (
	"fmt"

	"github.com/weirflow/weir/sql/internal/parse"
	"github.com/weirflow/weir/table"
)

// Scan reads a table.
type Scan struct {
	parse.Place
	Name  string
	Table Table
	// Projection are the places of the columns that are read, in the table's schema.
	Projection []int
	// From is how the table was named, and Was the columns that are read where the plan was saved.
	From *parse.Table
	Was  []table.Column
}

// Values are rows that stand in the query. Their expressions have no columns.
type Values struct {
	Rows   [][]Expr
	Schema []table.Column
}

// Columns are those that are read.
func (n *Scan) Columns() []table.Column {
	s := n.Table.Schema()
	out := make([]table.Column, len(n.Projection))
	for i, at := range n.Projection {
		out[i] = s.Columns[at]
	}
	return out
}

// Columns are those of the rows.
func (n *Values) Columns() []table.Column { return n.Schema }

func (*Scan) Children() []*Node   { return nil }
func (*Values) Children() []*Node { return nil }

func (n *Scan) Describe() string   { return "scan " + n.Name + ": " + names(n.Columns()) }
func (n *Values) Describe() string { return fmt.Sprintf("values: %d rows", len(n.Rows)) }

// Table is what a catalog knows by a name.
type Table interface{ Schema() table.Schema }

// Counted is a table that knows about how many rows it has.
type Counted interface{ Rows() int64 }

// BuildSide is the rows of a part of a plan, which are in memory and found by their key. A join whose right side reads them looks each left row up there.
type BuildSide interface {
	Table
	Counted
	// Unique reports whether no two rows have one key.
	Unique() bool
}

// HasUnboundedInput reports whether a node reads a table that has no end.
func HasUnboundedInput(n Node) bool {
	if s, ok := n.(*Scan); ok {
		t, ok := s.Table.(interface{ Endless() bool })
		return ok && t.Endless()
	}
	for _, in := range n.Children() {
		if HasUnboundedInput(*in) {
			return true
		}
	}
	return false
}
