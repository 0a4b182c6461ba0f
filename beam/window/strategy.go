package window

import "fmt"

// OutputTime is Beam's timestamp combiner: how a pane's timestamp derives from those of its elements.
type OutputTime uint8

const (
	// EndOfWindow is the window's maximum timestamp.
	EndOfWindow OutputTime = iota
	// Latest is the latest time in the pane.
	Latest
	// Earliest is the earliest time in the pane.
	Earliest
)

// Strategy is a compiled windowing strategy. It is not changed after Compile.
type Strategy struct {
	// Fn is the window function.
	Fn Fn
	// Merging says whether windows of a key are to be merged. Sessions that an
	// earlier GroupByKey has merged are not merged again.
	Merging bool
	// Trigger determines when panes fire.
	Trigger *Trigger
	// Accumulating says that a pane includes the elements of earlier panes.
	Accumulating bool
	// OutputTime determines the timestamp of a pane.
	OutputTime OutputTime
	// CloseAlways emits a final pane even if it has no new elements.
	CloseAlways bool
	// OnTimeAlways emits the on-time pane even if it has no new elements.
	OnTimeAlways bool
	// Lateness is the allowed lateness: how long a window is retained after its end.
	Lateness Time

	fastPath         bool // no metadata is needed before the window's end: see Trigger.waits
	onePane          bool // see OnePane
	neverCloses      bool // a finished trigger does not close the window: see the package comment
	finalIfRemaining bool // the final pane is only for remaining elements: see CompilePython
}

// Expiry returns the window's garbage collection time: once the watermark passes it, the window's state is deleted and
// its elements are dropped. It also applies to the windows of a stateful DoFn.
func (s *Strategy) Expiry(w Window) Time {
	return min(w.Last().Plus(s.Lateness), EndOfGlobal)
}

// Expired reports whether elements of w are droppably late at this watermark.
func (s *Strategy) Expired(w Window, watermark Time) bool { return s.Expiry(w) < watermark }

// StateForm returns a fingerprint that is equal for strategies with compatible state. It is stored with the state, so
// that a changed pipeline is rejected instead of misreading it. Window sizes, lateness and modes may change.
func (s *Strategy) StateForm() string {
	return fmt.Sprintf("beam-window 1 merging=%t %s %s", s.Merging, s.Fn.URN, s.Trigger)
}

// OnePane reports whether, in batch mode, each key and window has exactly one pane: OnlyPane. All elements arrive
// before any trigger is evaluated, so all triggers give the same result. A group is then a run of sorted input, and no
// Machine is needed. Merging windows must be native.
func (s *Strategy) OnePane() bool { return s.onePane }

// Early reports whether panes may fire before the end of their window.
func (s *Strategy) Early() bool { return !s.Trigger.waits(false) }

// PaneTime returns the timestamp of the only pane, given the range of its elements' timestamps.
func (s *Strategy) PaneTime(w Window, earliest, latest Time) Time {
	switch s.OutputTime {
	case Earliest:
		return min(earliest, w.Last())
	case Latest:
		return min(latest, w.Last())
	}
	return w.Last()
}
