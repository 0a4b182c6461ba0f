package logical

import (
	"strings"

	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/table"
)

// LookupTable is a table that a join with FOR SYSTEM_TIME AS OF PROCTIME() may read while it runs.
type LookupTable interface {
	// IsLookup reports whether the table's options ask for that.
	IsLookup() bool
}

// TableLookup joins each row with the rows that an external table has when it arrives. It has no state.
type TableLookup struct {
	parse.Place
	Input Node
	// Table is not an input of the node, and Items compute the right columns from it.
	Table *Scan
	Items []Item
	// RightKeys refer to the items, and Residual, which may be nil, to the node's columns.
	LeftKeys, RightKeys []Expr
	Residual            Expr
	// Outer indicates that a row without a match is emitted with NULLs.
	Outer bool
}

// Join returns an ordinary join with the same inputs, conditions and kind.
func (n *TableLookup) Join() *Join {
	j := &Join{Left: n.Input, Right: &Project{Input: n.Table, Items: n.Items}, LeftKeys: n.LeftKeys, RightKeys: n.RightKeys, Residual: n.Residual}
	if n.Outer {
		j.Kind = Left
	}
	return j
}

// Columns returns the input's columns, followed by the items.
func (n *TableLookup) Columns() []table.Column { return n.Join().Columns() }

// Children returns the input.
func (n *TableLookup) Children() []*Node { return []*Node{&n.Input} }

// Describe implements [Node].
func (n *TableLookup) Describe() string {
	return "TableLookup " + n.Table.TableName() + strings.TrimPrefix(n.Join().Describe(), "Join")
}
