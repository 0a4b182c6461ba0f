package logical

import (
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/table"
)

// SessionWindow assigns each row to its session: a run of a partition's rows without a pause as long as the gap. It
// appends window_start, window_end and window_time. A session ends one gap after its last row.
type SessionWindow struct {
	parse.Place
	Input     Node
	Partition []int
	Column    int   // has the event time
	Gap       int64 // microseconds
}

// Columns returns the input's columns, followed by those of the window.
func (n *SessionWindow) Columns() []table.Column {
	return (&TimeWindow{Input: n.Input, Column: n.Column}).Columns()
}

func (n *SessionWindow) Children() []*Node { return []*Node{&n.Input} }

// Describe implements [Node].
func (n *SessionWindow) Describe() string {
	return "SessionWindow" + columnArgument("time", n.Input, n.Column) + durationArgument("gap", n.Gap) +
		columnArgument("partition", n.Input, n.Partition...)
}
