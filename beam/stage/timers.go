package stage

import (
	"fmt"

	"github.com/weirflow/weir/beam/coder"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/state"
)

// timers stores the user timers of a stage. Setting a timer replaces the timer with the same name.
type timers struct {
	// set has the timers by name. The queues order the names by time: event and clock by firing time, and holds by
	// watermark hold.
	set                 *state.Cells[string, timerName, timer]
	event, clock, holds *state.Timers[string, timerName]
	// nextRound replaces clock for timers that are set while those in clock are being drained: see drain.
	nextRound *state.Timers[string, timerName]
	draining  bool
	rounds    int
}

type timerName struct {
	Window string `msgpack:"w"`
	Family string `msgpack:"f"`
	Tag    string `msgpack:"t"`
}

type timer struct {
	// At is the firing time, in processing time if Clock is set.
	At    flow.Time `msgpack:"a"`
	Clock bool      `msgpack:"p"`
	// Out is the output timestamp. Hold is the watermark hold, or MaxTime if there is none.
	Out  flow.Time `msgpack:"t"`
	Hold flow.Time `msgpack:"h"`
	// Pane is the encoded pane of the element that set the timer.
	Pane []byte `msgpack:"o"`
}

// noOutput is the Out of a timer whose output timestamp is beyond the maximum timestamp, which is how the Java SDK
// marks a timer that may not emit output. It is not a whole millisecond, so no Beam timestamp equals it.
const noOutput = flow.MaxTime - 1

// newTimer converts a timer that a worker has set in a window. An event-time timer fires no later than the window's
// expiry. It needs no hold if its output timestamp is its firing time, because it fires before the watermark advances.
func newTimer(t *coder.Timer, w liveWindow, clock bool) timer {
	v := timer{At: t.Fire.Time(), Clock: clock, Out: t.Hold.Time(), Hold: flow.MaxTime, Pane: coder.AppendPane(nil, &t.Pane)}
	if t.Hold > coder.MaxMillis {
		v.Out = noOutput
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
	t.event, t.clock, t.holds, t.nextRound = queue("event timers"), queue("processing timers"), queue("holds"), queue("late processing timers")
	return err
}

// queue returns the queue for a timer.
func (t *timers) queue(v *timer) *state.Timers[string, timerName] {
	switch {
	case !v.Clock:
		return t.event
	case t.draining:
		return t.nextRound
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
	if v.Clock && t.draining {
		t.clock.Delete(o.hash, o.key, n, v.At)
	}
	if v.Hold != flow.MaxTime {
		t.holds.Delete(o.hash, o.key, n, v.Hold)
	}
}

// remove clears a timer, if it is set.
func (t *timers) remove(o stateKey, n timerName) {
	if old := t.set.Find(o.hash, o.key, n); old != nil {
		v := *old
		t.set.Delete(o.hash, o.key, n)
		t.unqueue(o, n, v)
	}
}

// take removes and returns a timer whose name was popped from its queue.
func (t *timers) take(o stateKey, n timerName) timer {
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

// maxRounds limits the rounds in which drain fires timers that other drained timers have set.
const maxRounds = 10

// drain makes all processing-time timers due immediately, because no more input can arrive. It returns the time up to
// which timers fire. The Spark and Flink runners do the same at the end of input ("advance the processing time to
// infinity to fire any timers" in SparkExecutableStageFunction; processPendingProcessingTimeTimers in DoFnOperator).
// Timers that the drained ones set fire in the next round. After maxRounds they wait for their time, because a timer
// that always sets another may be polling or calling an external system.
func (t *timers) drain(now flow.Time) flow.Time {
	if t.rounds == maxRounds {
		return now
	}
	t.draining = true
	return flow.MaxTime
}

// startNextRound queues the timers that drained timers have set, and reports whether there are any.
func (t *timers) startNextRound() (some bool) {
	if !t.draining {
		return false
	}
	t.draining = false
	for {
		h, key, name, at, ok := t.nextRound.Pop(flow.MaxTime)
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

// hold returns the earliest watermark hold.
func (t *timers) hold() flow.Time {
	if at, ok := t.holds.Next(); ok {
		return at
	}
	return flow.MaxTime
}

// appendFired appends the wire encoding of a firing timer.
func appendFired(dst []byte, o stateKey, n timerName, v *timer) ([]byte, error) {
	t := coder.Timer{Key: asBytes(o.key), Tag: asBytes(n.Tag), Windows: asBytes(n.Window), Count: 1,
		Fire: coder.MillisOf(v.At), Hold: coder.MillisOf(v.Out)}
	if v.Out == noOutput {
		t.Hold = coder.MaxMillis + 1
	}
	if _, err := coder.ReadPane(v.Pane, &t.Pane); err != nil {
		return nil, fmt.Errorf("pane of a timer %q of family %q: %w", n.Tag, n.Family, err)
	}
	return coder.AppendTimer(dst, &t), nil
}
