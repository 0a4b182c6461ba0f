package window

import (
	"fmt"
	"time"

	"github.com/weirflow/weir/flow"
)

// MaxWords is the maximum size of a trigger's state per window, in 64-bit words.
const MaxWords = 4

// Decision is the result of a trigger call.
type Decision uint8

const (
	// Continue does nothing.
	Continue Decision = iota
	// Fire emits a result. In discarding mode it also purges.
	Fire
	// FireAndPurge emits a result and clears the window's contents.
	FireAndPurge
)

// Trigger decides when a window fires. A trigger is stateless: its per-window state is the slice of 64-bit words that
// is passed to its methods. The words are initially 0, and are stored with the window's accumulator.
//
// Timers are only hints. A trigger may be called for times that it did not request, or that it requested for an earlier
// incarnation of the window, so it must check the time against its state.
type Trigger interface {
	// Words returns the number of state words that the trigger needs per window, at most MaxWords.
	Words() int
	// OnElement is called after a record has been added to the window.
	OnElement(c *Call, words []int64) Decision
	// OnEventTime is called when the watermark reaches c.Time, which is either a requested time or the window's last
	// instant. Every trigger is called once for the last instant.
	OnEventTime(c *Call, words []int64) Decision
	// OnProcessingTime is called when processing time reaches c.Time.
	OnProcessingTime(c *Call, words []int64) Decision
	// OnMerge is called when a session absorbs another session, whose state is from. It must request the timers that it
	// needs again.
	OnMerge(c *Call, words, from []int64)
	// String returns the description that explain shows.
	String() string
}

// Call is the context of a trigger call. It is valid only during the call.
type Call struct {
	Window Window
	// Time is the record's time, or the timer's.
	Time flow.Time
	// Watermark is the operator's current watermark. For processing-time windows it is the processing time.
	Watermark flow.Time
	// Now is the processing time.
	Now flow.Time

	event, processing []flow.Time // timers asked for
}

// Complete reports whether the watermark has reached the window's last instant.
func (c *Call) Complete() bool { return c.Watermark >= c.Window.Last() }

// EventTimer schedules a call of OnEventTime at t.
func (c *Call) EventTimer(t flow.Time) { c.event = append(c.event, t) }

// ProcessingTimer schedules a call of OnProcessingTime at t.
func (c *Call) ProcessingTimer(t flow.Time) { c.processing = append(c.processing, t) }

// AtWatermark fires once when the watermark reaches the window's last instant,
// and then at each late record within the allowed lateness.
func AtWatermark() Trigger { return atWatermark{} }

type atWatermark struct{}

func (atWatermark) Words() int { return 0 }
func (atWatermark) OnElement(c *Call, _ []int64) Decision {
	return fireIf(c.Complete())
}
func (atWatermark) OnEventTime(c *Call, _ []int64) Decision {
	return fireIf(c.Time == c.Window.Last())
}
func (atWatermark) OnProcessingTime(*Call, []int64) Decision { return Continue }
func (atWatermark) OnMerge(*Call, []int64, []int64)          {}
func (atWatermark) String() string                           { return "at watermark" }

func fireIf(b bool) Decision {
	if b {
		return Fire
	}
	return Continue
}

// EveryCount fires after every n records. It does not fire at the end of the window.
func EveryCount(n int64) Trigger { return everyCount{n} }

type everyCount struct{ n int64 }

func (everyCount) Words() int { return 1 }
func (t everyCount) OnElement(_ *Call, words []int64) Decision {
	words[0]++
	if words[0] < t.n {
		return Continue
	}
	words[0] = 0
	return Fire
}
func (everyCount) OnEventTime(*Call, []int64) Decision          { return Continue }
func (everyCount) OnProcessingTime(*Call, []int64) Decision     { return Continue }
func (everyCount) OnMerge(_ *Call, words []int64, from []int64) { words[0] += from[0] }
func (t everyCount) String() string                             { return fmt.Sprintf("every %d records", t.n) }

// Every fires d, in processing time, after the first record that no result includes yet. It also fires at the end of
// the window if such records remain.
func Every(d time.Duration) Trigger { return every{d} }

type every struct{ d time.Duration }

func (every) Words() int { return 1 }
func (t every) OnElement(c *Call, words []int64) Decision {
	if words[0] == 0 {
		words[0] = int64(c.Now.Add(t.d))
		c.ProcessingTimer(flow.Time(words[0]))
	} else if due := flow.Time(words[0]); due <= c.Now {
		c.ProcessingTimer(due) // the word may be another trigger's, which has asked for no timer
	}
	return Continue
}
func (every) OnEventTime(c *Call, words []int64) Decision {
	if words[0] == 0 || c.Time < c.Window.Last() {
		return Continue
	}
	words[0] = 0
	return Fire
}
func (every) OnProcessingTime(c *Call, words []int64) Decision {
	if words[0] == 0 || c.Now < flow.Time(words[0]) {
		return Continue
	}
	words[0] = 0
	return Fire
}
func (every) OnMerge(c *Call, words, from []int64) {
	switch {
	case words[0] == 0:
		words[0] = from[0]
	case from[0] != 0:
		words[0] = min(words[0], from[0])
	}
	if words[0] != 0 {
		c.ProcessingTimer(flow.Time(words[0]))
	}
}
func (t every) String() string { return "every " + t.d.String() }

// EarlyLate uses the trigger early until the watermark reaches the window's last instant, then fires once, and then
// uses the trigger late. If early is nil, there are no early firings; if late is nil, each late record fires the
// window.
func EarlyLate(early, late Trigger) Trigger { return earlyLate{early, late} }

type earlyLate struct{ early, late Trigger }

func wordsOf(t Trigger) int {
	if t == nil {
		return 0
	}
	return t.Words()
}

func (t earlyLate) Words() int { return wordsOf(t.early) + wordsOf(t.late) }

// now is the trigger in charge and its words.
func (t earlyLate) now(c *Call, words []int64) (Trigger, []int64) {
	if n := wordsOf(t.early); c.Complete() {
		return t.late, words[n:]
	} else {
		return t.early, words[:n]
	}
}

func (t earlyLate) OnElement(c *Call, words []int64) Decision {
	s, words := t.now(c, words)
	if s == nil {
		return fireIf(c.Complete())
	}
	return s.OnElement(c, words)
}

func (t earlyLate) OnEventTime(c *Call, words []int64) Decision {
	if c.Time == c.Window.Last() {
		clear(words) // a late record may open a session again: then both begin anew
		return Fire
	}
	if s, words := t.now(c, words); s != nil {
		return s.OnEventTime(c, words)
	}
	return Continue
}

func (t earlyLate) OnProcessingTime(c *Call, words []int64) Decision {
	if s, words := t.now(c, words); s != nil {
		return s.OnProcessingTime(c, words)
	}
	return Continue
}

func (t earlyLate) OnMerge(c *Call, words, from []int64) {
	n := wordsOf(t.early)
	if t.early != nil {
		t.early.OnMerge(c, words[:n], from[:n])
	}
	if t.late != nil {
		t.late.OnMerge(c, words[n:], from[n:])
	}
}

func (t earlyLate) String() string {
	s := "at watermark"
	if t.early != nil {
		s += ", early " + t.early.String()
	}
	if t.late != nil {
		s += ", late " + t.late.String()
	}
	return s
}

// Purging makes every firing of t clear the window's contents, regardless of the mode. A nil trigger means
// [AtWatermark].
func Purging(t Trigger) Trigger {
	if t == nil {
		t = AtWatermark()
	}
	return purging{t}
}

type purging struct{ Trigger }

func (t purging) purge(d Decision) Decision {
	if d == Fire {
		return FireAndPurge
	}
	return d
}
func (t purging) OnElement(c *Call, words []int64) Decision {
	return t.purge(t.Trigger.OnElement(c, words))
}
func (t purging) OnEventTime(c *Call, words []int64) Decision {
	return t.purge(t.Trigger.OnEventTime(c, words))
}
func (t purging) OnProcessingTime(c *Call, words []int64) Decision {
	return t.purge(t.Trigger.OnProcessingTime(c, words))
}
func (t purging) String() string { return t.Trigger.String() + ", purging" }

// builtIn reports that a trigger is one of those here, or none: they ask for no event time but that
// of the window's last instant, of which every trigger is told.
func builtIn(t Trigger) bool {
	switch t := t.(type) {
	case nil, atWatermark, everyCount, every:
		return true
	case purging:
		return builtIn(t.Trigger)
	case earlyLate:
		return builtIn(t.early) && builtIn(t.late)
	}
	return false
}

// validTrigger refuses built-in triggers that could never fire.
func validTrigger(t Trigger) error {
	switch t := t.(type) {
	case everyCount:
		if t.n < 1 {
			return fmt.Errorf("window: a trigger every %d records; it must be at least 1", t.n)
		}
	case every:
		if t.d < time.Microsecond {
			return fmt.Errorf("window: a trigger every %v; it must be at least 1µs", t.d)
		}
	case purging:
		return validTrigger(t.Trigger)
	case earlyLate:
		if err := validTrigger(t.early); err != nil {
			return err
		}
		return validTrigger(t.late)
	}
	return nil
}
