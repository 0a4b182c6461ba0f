package window

import "fmt"

// Timing says when a pane fired relative to the end of its window. The values are Beam's.
type Timing uint8

const (
	// Early is before the watermark has reached the window's end.
	Early Timing = iota
	// OnTime is the pane that fires at the window's end. A window has at most one.
	OnTime
	// Late is after the on-time pane or the window's end.
	Late
	// Unknown is for an element that no GroupByKey produced.
	Unknown
)

// Pane is Beam's PaneInfo: it identifies one firing of a window.
type Pane struct {
	// Timing is early, on time, or late.
	Timing Timing
	// First and Last mark the window's first and final pane.
	First, Last bool
	// Index counts the panes of a window from 0.
	Index int64
	// NonSpeculative counts those that are not early from 0; it is -1 for early ones.
	NonSpeculative int64
}

// OnlyPane is the one pane of each window in bounded mode, see [Strategy.OnePane].
var OnlyPane = Pane{Timing: OnTime, First: true, Last: true}

var timingNames = [...]string{"EARLY", "ON_TIME", "LATE", "UNKNOWN"}

// String is EARLY, ON_TIME, LATE or UNKNOWN.
func (t Timing) String() string {
	if int(t) < len(timingNames) {
		return timingNames[t]
	}
	return fmt.Sprintf("Timing(%d)", uint8(t))
}

// String is the timing, the two indexes, and first and last.
func (p Pane) String() string {
	s := fmt.Sprintf("%v %d,%d", p.Timing, p.Index, p.NonSpeculative)
	if p.First {
		s += " first"
	}
	if p.Last {
		s += " last"
	}
	return s
}
