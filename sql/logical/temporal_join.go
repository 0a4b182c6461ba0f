package logical

import (
	"slices"

	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/table"
)

// TemporalJoin joins each left row with the version of its key that was valid at the row's event time: the latest right
// row with that key that is not later.
type TemporalJoin struct {
	parse.Place
	Left, Right         Node
	LeftKeys, RightKeys []Expr
	// Times holds the event time column of each side.
	Times [2]int
	// Outer indicates that a left row without a version is emitted with NULLs.
	Outer bool
	// Upserts indicates that a version replaces an earlier one with the same time, and that a version without an event
	// time, such as a deletion, has that of the right column ChangeTime.
	Upserts    bool
	ChangeTime int
}

// Columns returns the columns of both sides.
func (n *TemporalJoin) Columns() []table.Column {
	return append(slices.Clone(n.Left.Columns()), optional(n.Right.Columns(), n.Outer)...)
}

// Children returns the rows and the versions.
func (n *TemporalJoin) Children() []*Node { return []*Node{&n.Left, &n.Right} }

// Join returns an ordinary join with the same inputs, keys and kind.
func (n *TemporalJoin) Join() *Join {
	j := &Join{Place: n.Place, Left: n.Left, Right: n.Right, LeftKeys: n.LeftKeys, RightKeys: n.RightKeys}
	if n.Outer {
		j.Kind = Left
	}
	return j
}

// Describe implements [Node].
func (n *TemporalJoin) Describe() string {
	return "Temporal" + n.Join().Describe() + columnArgument("as_of", n.Left, n.Times[0]) + columnArgument("version", n.Right, n.Times[1])
}
