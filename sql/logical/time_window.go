package logical

import (
	"slices"

	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/table"
)

// TimeWindow repeats each row for each window that contains its time, and appends window_start, window_end and
// window_time.
type TimeWindow struct {
	parse.Place
	Input  Node
	Kind   WindowKind
	Column int // has the event time
	// Size is the length of a window, and Step the distance between the starts of two windows, in microseconds. Windows
	// are aligned to 1970-01-01.
	Size, Step int64
}

// WindowKind is the kind of a time window.
type WindowKind uint8

// The kinds of windows. Cumulative windows start at multiples of Size, and end at multiples of Step.
const (
	Tumble WindowKind = iota
	Hop
	Cumulate
)

var WindowNames = [...]string{"tumble", "hop", "cumulate"}

// Columns returns the input's columns, followed by those of the window.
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
