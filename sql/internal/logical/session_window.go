package logical

import (
	"github.com/weirflow/weir/sql/internal/parse"
	"github.com/weirflow/weir/table"
)

// SessionWindow gives each row with the session that it is in: the rows of a partition between which there is no pause that is as long as the gap. Start, end and last moment
// of the session stand behind the other columns; it ends a gap behind its last row.
type SessionWindow struct {
	parse.Place
	Input     Node
	Partition []int
	Column    int   // of the time
	Gap       int64 // microseconds
}

// Columns are those of the input, and three more.
func (n *SessionWindow) Columns() []table.Column {
	return (&TimeWindow{Input: n.Input, Column: n.Column}).Columns()
}

func (n *SessionWindow) Children() []*Node { return []*Node{&n.Input} }

// Describe implements [Node].
func (n *SessionWindow) Describe() string {
	return "SessionWindow" + columnArgument("time", n.Input, n.Column) + durationArgument("gap", n.Gap) +
		columnArgument("partition", n.Input, n.Partition...)
}
