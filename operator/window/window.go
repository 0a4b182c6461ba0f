package window

import (
	"fmt"

	"github.com/weirflow/weir/flow"
)

// Window is the half-open span [Start, End) of time that a set of records of one
// key belongs to. Windows are compared with ==.
type Window struct {
	Start, End flow.Time
}

// All is the single window of [Global] and of count windows.
var All = Window{flow.MinTime, flow.MaxTime}

// Last returns the last instant in the window. The window is complete when the watermark reaches this time, which is
// also the timestamp of its results.
func (w Window) Last() flow.Time { return w.End - 1 }

// Contains reports whether t is in the window.
func (w Window) Contains(t flow.Time) bool { return w.Start <= t && t < w.End }

// Overlaps reports whether the two have an instant in common.
func (w Window) Overlaps(o Window) bool { return w.Start < o.End && o.Start < w.End }

// String returns "[start,end)", or "all".
func (w Window) String() string {
	if w == All {
		return "all"
	}
	return fmt.Sprintf("[%v,%v)", w.Start, w.End)
}

// expiry is the watermark at which nothing is kept of the window any more.
func (w Window) expiry(lateness flow.Time) flow.Time { return w.Last().Plus(lateness) }

// Timing is the timing of a window's firing relative to the watermark.
type Timing uint8

const (
	// Early results are emitted before the watermark reaches the window's last instant.
	Early Timing = iota
	// OnTime is the result that is emitted when the watermark reaches the window's last instant.
	OnTime
	// Late results are emitted after that, because of late records.
	Late
)

// String returns "early", "on time" or "late".
func (t Timing) String() string {
	switch t {
	case Early:
		return "early"
	case OnTime:
		return "on time"
	case Late:
		return "late"
	}
	return fmt.Sprintf("timing(%d)", uint8(t))
}

// Pane distinguishes the successive firings of one window.
type Pane struct {
	// Index numbers the results of the window, starting at 0. A merged session continues from the highest index of its
	// parts.
	Index int
	// Timing is the timing of the firing.
	Timing Timing
	// Last is true if the window is guaranteed not to fire again.
	Last bool
}

// Result is one result of a window.
type Result[K comparable, Out any] struct {
	Key    K
	Window Window
	Value  Out
	Pane   Pane
}

// Mode is the accumulation mode: what each result includes when a window fires several times.
type Mode uint8

const (
	// Accumulating results each include all records of the window so far.
	Accumulating Mode = iota
	// Discarding results each include only the records since the previous result.
	Discarding
)

// String returns "accumulating" or "discarding".
func (m Mode) String() string {
	if m == Discarding {
		return "discarding"
	}
	return "accumulating"
}
