package stage

import (
	"fmt"

	"github.com/weirflow/weir/beam/coder"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/state"
)

// timers keeps the timers of a stage's function. A timer has a name, and replaces the one that
// had it.
type timers struct {
	// set is what is set by name. The others have the names in the order of a time: event
	// and clock of when they fire, holds of what the stage's watermark may not pass before.
	set                 *state.Cells[string, timerName, timer]
	event, clock, holds *state.Timers[string, timerName]
	// late takes the place of clock for timers that are set while those in clock fire before their time: see hurry.
	late    *state.Timers[string, timerName]
	hurried bool
	rounds  int
}

type timerName struct {
	Window string `msgpack:"w"`
	Family string `msgpack:"f"`
	Tag    string `msgpack:"t"`
}

type timer struct {
	// At is when it fires, in processing time if Clock is set.
	At    flow.Time `msgpack:"a"`
	Clock bool      `msgpack:"p"`
	// Out is the time of what it puts out, by default. Hold is what the watermark may not pass
	// before, MaxTime if anything.
	Out  flow.Time `msgpack:"t"`
	Hold flow.Time `msgpack:"h"`
	// Pane is that of the element that has set the timer, encoded.
	Pane []byte `msgpack:"o"`
}

// silent is the Out of a timer that a worker has set to put out beyond the end of time. By that Java's
// SDK knows one that may put out nothing. No time in milliseconds is this one.
const silent = flow.MaxTime - 1

// newTimer is a timer as a worker has set it for a window. It fires before the window
// expires. One in event time that puts out at its own time need not hold the watermark,
// since it fires before that goes on.
func newTimer(t *coder.Timer, w liveWindow, clock bool) timer {
	v := timer{At: t.Fire.Time(), Clock: clock, Out: t.Hold.Time(), Hold: flow.MaxTime, Pane: coder.AppendPane(nil, &t.Pane)}
	if t.Hold > coder.MaxMillis {
		v.Out = silent
	}
	switch {
	case clock:
		v.Hold = min(v.Out, w.expiry)
	default:
		v.At = min(v.At, w.expiry)
		if v.Out < v.At {
			v.Hold = v.Out
		}
	}
	return v
}

func (t *timers) open(s state.Store, op flow.OperatorID) (err error) {
	if t.set, err = state.NewCells[string, timerName, timer](s, state.Descriptor{Operator: op, Name: "timers"}); err != nil {
		return err
	}
	queue := func(name string) *state.Timers[string, timerName] {
		q, e := state.NewTimers[string, timerName](s, state.Descriptor{Operator: op, Name: name})
		if err == nil {
			err = e
		}
		return q
	}
	t.event, t.clock, t.holds, t.late = queue("event timers"), queue("processing timers"), queue("holds"), queue("late processing timers")
	return err
}

// queue is where the timer waits for its time.
func (t *timers) queue(v *timer) *state.Timers[string, timerName] {
	switch {
	case !v.Clock:
		return t.event
	case t.hurried:
		return t.late
	}
	return t.clock
}

// put sets a timer.
func (t *timers) put(o stateKey, n timerName, v timer) {
	old := t.set.Find(o.hash, o.key, n)
	if old != nil {
		if old.At == v.At && old.Clock == v.Clock && old.Out == v.Out && old.Hold == v.Hold && string(old.Pane) == string(v.Pane) {
			return
		}
		t.unqueue(o, n, *old)
	}
	t.set.Put(o.hash, o.key, n, v)
	t.queue(&v).Add(o.hash, o.key, n, v.At)
	if v.Hold != flow.MaxTime {
		t.holds.Add(o.hash, o.key, n, v.Hold)
	}
}

func (t *timers) unqueue(o stateKey, n timerName, v timer) {
	t.queue(&v).Delete(o.hash, o.key, n, v.At)
	if v.Clock && t.hurried {
		t.clock.Delete(o.hash, o.key, n, v.At)
	}
	if v.Hold != flow.MaxTime {
		t.holds.Delete(o.hash, o.key, n, v.Hold)
	}
}

// remove takes a timer back, if it is set.
func (t *timers) remove(o stateKey, n timerName) {
	if old := t.set.Find(o.hash, o.key, n); old != nil {
		v := *old
		t.set.Delete(o.hash, o.key, n)
		t.unqueue(o, n, v)
	}
}

// taken is the timer of a name that came out of its queue. It is set no more.
func (t *timers) taken(o stateKey, n timerName) timer {
	set := t.set.Find(o.hash, o.key, n)
	if set == nil {
		panic(fmt.Sprintf("stage: a timer %q of family %q is due and not set", n.Tag, n.Family))
	}
	v := *set
	t.set.Delete(o.hash, o.key, n)
	if v.Hold != flow.MaxTime {
		t.holds.Delete(o.hash, o.key, n, v.Hold)
	}
	return v
}

// maxRounds is how often timers fire before their time that such a timer has set.
const maxRounds = 10

// hurry has timers in processing time fire at once, whatever their time is: nothing can come any more that they wait for.
// So do Spark's and Flink's runners where input ends ("advance the processing time to infinity to fire any timers" in
// Java's SparkExecutableStageFunction; processPendingProcessingTimeTimers in its DoFnOperator). It returns up to which time
// timers fire. Those that they set follow when none is left, and after some rounds wait for their time: who always sets
// another may ask the world outside for something, or tell it.
func (t *timers) hurry(now flow.Time) flow.Time {
	if t.rounds == maxRounds {
		return now
	}
	t.hurried = true
	return flow.MaxTime
}

// renewed has the timers follow that were set by those that have fired in a hurry. It reports whether there are some.
func (t *timers) renewed() (some bool) {
	if !t.hurried {
		return false
	}
	t.hurried = false
	for {
		h, key, name, at, ok := t.late.Pop(flow.MaxTime)
		if !ok {
			break
		}
		t.clock.Add(h, key, name, at)
		some = true
	}
	if some {
		t.rounds++
	}
	return some
}

// hold is what the watermark may not pass.
func (t *timers) hold() flow.Time {
	if at, ok := t.holds.Next(); ok {
		return at
	}
	return flow.MaxTime
}

// appendFired appends a timer as the worker gets it when it fires.
func appendFired(dst []byte, o stateKey, n timerName, v *timer) ([]byte, error) {
	t := coder.Timer{Key: asBytes(o.key), Tag: asBytes(n.Tag), Windows: asBytes(n.Window), Count: 1,
		Fire: coder.MillisOf(v.At), Hold: coder.MillisOf(v.Out)}
	if v.Out == silent {
		t.Hold = coder.MaxMillis + 1
	}
	if _, err := coder.ReadPane(v.Pane, &t.Pane); err != nil {
		return nil, fmt.Errorf("pane of a timer %q of family %q: %w", n.Tag, n.Family, err)
	}
	return coder.AppendTimer(dst, &t), nil
}
