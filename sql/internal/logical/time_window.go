package logical

import (
	"slices"

	"github.com/weirflow/weir/sql/internal/parse"
	"github.com/weirflow/weir/table"
)

// TimeWindow gives each row once for each window that its time is in, with the window's start, its end, and the last moment within it
// behind the other columns.
type TimeWindow struct {
	parse.Place
	Input  Node
	Kind   WindowKind
	Column int // of the time
	// Size is the length of a window, and Step how far one begins behind another. Windows begin at multiples of it since 1970. Both are microseconds.
	Size, Step int64
}

// WindowKind says which windows there are.
type WindowKind uint8

// The kinds of windows. Those of Cumulate begin each Size anew and end at multiples of Step.
const (
	Tumble WindowKind = iota
	Hop
	Cumulate
)

var WindowNames = [...]string{"tumble", "hop", "cumulate"}

// Columns are those of the input, and three more.
func (n *TimeWindow) Columns() []table.Column {
	columns := slices.Clone(n.Input.Columns())
	t := columns[n.Column].Type
	for _, name := range []string{"window_start", "window_end", "window_time"} {
		columns = append(columns, table.Column{Name: name, Type: t})
	}
	return columns
}

func (n *TimeWindow) Children() []*Node { return []*Node{&n.Input} }

// Describe implements [Node].
func (n *TimeWindow) Describe() string {
	s := "TimeWindow " + WindowNames[n.Kind] + columnArgument("time", n.Input, n.Column) + durationArgument("size", n.Size)
	if n.Kind != Tumble {
		s += durationArgument("step", n.Step)
	}
	return s
}
