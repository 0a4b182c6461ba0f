package window

import "fmt"

// OutputTime says how the time of a pane follows from its elements' times.
type OutputTime uint8

const (
	// EndOfWindow is the window's last instant.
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
	// Trigger says when panes leave.
	Trigger *Trigger
	// Accumulating says that a pane has the elements of the panes before it as well.
	Accumulating bool
	// OutputTime is the panes' time.
	OutputTime OutputTime
	// CloseAlways wants a last pane even if nothing new is in it.
	CloseAlways bool
	// OnTimeAlways wants the on-time pane even if nothing new is in it.
	OnTimeAlways bool
	// Lateness is how long a window is kept after its end.
	Lateness Time
	// OneWindow says that an element has exactly one window.
	OneWindow bool
	// Coder is the id of the windows' coder.
	Coder string
	// Environment is the id of the environment that has the window function; empty
	// if any will do.
	Environment string

	direct  bool // see Trigger.waits: no note is needed before the window's end
	onePane bool // see OnePane
	open    bool // a finished trigger does not close the window, see the package's comment
	rest    bool // the last pane is for what is left, see CompilePython
}

// Expiry is the last instant at which the window's elements are taken: its state goes
// when the watermark is after it. A stateful DoFn's window expires then as well.
func (s *Strategy) Expiry(w Window) Time {
	return min(w.Last().Plus(s.Lateness), EndOfGlobal)
}

// Expired says whether elements of w are late at this watermark, and so are dropped.
func (s *Strategy) Expired(w Window, watermark Time) bool { return s.Expiry(w) < watermark }

// StateForm says which strategies read each other's state: those that have the same
// form. It goes with the state, so that a changed pipeline is refused and not misread.
// Sizes of windows, lateness and modes may change.
func (s *Strategy) StateForm() string {
	return fmt.Sprintf("beam-window 1 merging=%t %s %s", s.Merging, s.Fn.URN, s.Trigger)
}

// OnePane says that in batch mode each key and window has exactly one pane: OnlyPane. All
// elements are there before any trigger is asked, so each trigger has the same to say. A
// group is then the run of a sorted input, and no machine is needed. Windows that merge
// must be native; Runs cuts sorted times into sessions.
func (s *Strategy) OnePane() bool { return s.onePane }

// Early says that panes may leave before the end of their window.
func (s *Strategy) Early() bool { return !s.Trigger.waits(false) }

// PaneTime is the time of the only pane with elements between the two times.
func (s *Strategy) PaneTime(w Window, earliest, latest Time) Time {
	switch s.OutputTime {
	case Earliest:
		return min(earliest, w.Last())
	case Latest:
		return min(latest, w.Last())
	}
	return w.Last()
}

// Runs cuts the sorted times of a key into sessions.
type Runs struct {
	open bool
	w    Window
}

// Add takes the next time, not before the ones before it, and its window. When it
// starts a new session, it returns the one that is over.
func (r *Runs) Add(w Window) (over Window, ok bool) {
	if r.open && w.Start < r.w.End {
		r.w.End = max(r.w.End, w.End)
		return Window{}, false
	}
	over = r.w
	ok = r.open
	r.w = w
	r.open = true
	return over, ok
}

// End returns the last session, if there was any, and begins anew.
func (r *Runs) End() (over Window, ok bool) {
	over = r.w
	ok = r.open
	*r = Runs{}
	return over, ok
}
