package window

import (
	"fmt"
	"reflect"
	"unsafe"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/state"
)

// LateOutlet is the outlet for records that are too late for all of their windows.
const LateOutlet flow.Outlet = 1

// core is what all window operators share: keys and times of a batch, the clock,
// results and late records.
type core struct {
	operator.Base
	kept
	spec    Spec
	name    string // of the state
	in      records
	inlet   any // in, as what takes batches
	results results

	engine     engine
	processing bool // windows follow the machine's clock

	late int64 // of this batch

	cursor  operator.Cursor
	note    func() string
	noteKey unsafe.Pointer
	noteWin Window

	// clock is the watermark; in processing-time windows the time up to which no
	// record can come any more.
	clock     flow.Time
	lateness  flow.Time
	wakeAsked flow.Time

	// scratch is where panes are merged.
	scratch unsafe.Pointer

	hashes  []flow.Hash // of the batch in hand
	times   []flow.Time
	hashBuf []flow.Hash
	timeBuf []flow.Time

	marks *Marks
	forms forms
}

// engine is the part of an operator that differs from one kind of window to the
// other.
type engine interface {
	operator.Operator
	// fire fires what is due up to the clock, which has just been moved.
	fire()
	// next is the clock's time at which something is due.
	next() (flow.Time, bool)
	// nextNow is the processing time at which a trigger wants to be called.
	nextNow() (flow.Time, bool)
}

func (c *core) init(e engine) {
	c.engine = e
	c.scratch = c.Make(1)
	c.processing = c.spec.Assigner.ProcessingTime && c.spec.Assigner.timed()
	c.clock, c.wakeAsked = flow.MinTime, flow.MaxTime
	c.lateness = flow.Span(c.spec.Lateness)
	c.note = func() string {
		return fmt.Sprintf("window %v of key %s", c.noteWin, operator.Excerpt(fmt.Sprintf("%+v", reflect.NewAt(c.key, c.noteKey).Elem().Interface()), 200))
	}
}

// open is the common part of Open.
func (c *core) open(ctx *operator.Context) error {
	c.Context = ctx
	size := max(1, ctx.BatchSize)
	c.results.open(ctx, size)
	c.in.open(size)
	marks, clock, err := OpenMarks(ctx, c.state("clock").Name)
	if err != nil {
		return err
	}
	c.marks = marks
	c.clock = clock
	c.forms, err = openForms(ctx, c.state("form"), c.spec.form())
	return err
}

// state describes a part of the operator's state.
func (c *core) state(part string) state.Descriptor {
	name := c.name
	if name == "" {
		name = "window"
	}
	if part != "" {
		name += "." + part
	}
	return state.Descriptor{Operator: c.Operator, Name: name}
}

// Inlet is where records come in.
func (c *core) Inlet(p flow.Port) any {
	if p != 0 {
		return nil
	}
	return c.inlet
}

// Outlet returns the results, or the late records.
func (c *core) Outlet(o flow.Outlet) operator.Attacher {
	switch o {
	case 0:
		return c.results.outlet
	case LateOutlet:
		return c.in.outlet()
	}
	return nil
}

// Failing tells the record or window in hand.
func (c *core) Failing() string { return c.cursor.Failing() }

// Watermark fires what is complete.
func (c *core) Watermark(t flow.Time) (flow.Time, error) {
	if !c.processing || t == flow.MaxTime {
		c.moveTo(t)
	}
	return t, c.end()
}

// ProcessingTime fires windows and triggers that wait for the clock.
func (c *core) ProcessingTime(now flow.Time) error {
	c.wakeAsked = flow.MaxTime
	if c.processing {
		c.moveTo(now - 1)
	}
	if t, ok := c.engine.(interface{ triggerNow(flow.Time) }); ok {
		t.triggerNow(now)
	}
	return c.end()
}

// Barrier stores the clock, so that after a restart late records are late still.
func (c *core) Barrier(flow.Barrier) ([]byte, error) {
	if !c.processing {
		c.marks.Save(c.clock)
	}
	c.forms.save(c.marks)
	return nil, c.State.Err()
}

// moveTo moves the clock and fires.
func (c *core) moveTo(t flow.Time) {
	if t <= c.clock {
		return
	}
	c.clock = t
	c.cursor.EnterNote(c.note)
	c.engine.fire()
	c.cursor.LeaveNote()
}

// begin prepares a batch: hashes and times are set for each of its records.
func (c *core) begin(b *flow.Rows, hashes []flow.Hash) error {
	n := b.Values.Len
	c.Metrics.RecordsIn.Add(int64(n))
	c.hashes = hashes
	c.times = b.Times
	switch timed := c.spec.Assigner.timed(); {
	case c.processing:
		now := c.Task.Now()
		if c.clock < flow.MaxTime {
			now = max(now, c.clock+1)
		}
		c.moveTo(now - 1)
		c.fillTimes(n, now)
	case len(b.Times) == n:
	case timed:
		return c.badTime(0, flow.MinTime)
	default:
		c.fillTimes(n, flow.MinTime)
	}
	return nil
}

func (c *core) fillTimes(n int, t flow.Time) {
	if len(c.timeBuf) < n || c.timeBuf[0] != t {
		c.timeBuf = append(c.timeBuf[:0], make([]flow.Time, max(n, len(c.timeBuf)))...)
		for i := range c.timeBuf {
			c.timeBuf[i] = t
		}
	}
	c.times = c.timeBuf[:n]
}

// badTime is the error of record i of a batch, which has a time that no window
// can have.
func (c *core) badTime(i int, t flow.Time) error {
	if t == flow.MinTime {
		return fmt.Errorf("window: record %d of a batch for %q has no event time, and windows %v need one: "+
			"give the source a watermark strategy that sets timestamps, or use processing-time windows", i+1, c.Name, c.spec.Assigner)
	}
	if t == All.Last() {
		return fmt.Errorf("window: record %d of a batch for %q has the timestamp of a global window's result, the end of time, "+
			"which windows %v cannot hold: assign another timestamp to such results first", i+1, c.Name, c.spec.Assigner)
	}
	return fmt.Errorf("window: record %d of a batch for %q has the event time %d, in microseconds since 1970; "+
		"that is more than 146,000 years away: check the unit in which the source reads timestamps", i+1, c.Name, int64(t))
}

// timeOK reports whether t can be in a window.
func timeOK(t flow.Time) bool { return -limit < t && t < limit }

// end is the end of every call: nothing is held back.
func (c *core) end() error {
	if c.late > 0 {
		c.Metrics.Late.Add(c.late)
		c.late = 0
	}
	if err := c.results.flush(); err != nil {
		return err
	}
	if err := c.in.flush(); err != nil {
		return err
	}
	c.wake()
	return c.State.Err()
}

// wake asks for a call when something is due by the clock.
func (c *core) wake() {
	at := flow.MaxTime
	if c.processing {
		if t, ok := c.engine.next(); ok {
			at = t.Plus(1)
		}
	}
	if t, ok := c.engine.nextNow(); ok {
		at = min(at, t)
	}
	if at < c.wakeAsked {
		c.wakeAsked = at
		c.Task.WakeAt(c.engine, at)
	}
}

// tooLate counts record i and sends it to the late outlet.
func (c *core) tooLate(i int) {
	c.late++
	c.in.late(i, c.times[i])
}

// result sends one result.
func (c *core) result(k unsafe.Pointer, w Window, p Pane, acc unsafe.Pointer) {
	c.noteKey = k
	c.noteWin = w
	c.give(k, w, p, w.Last(), acc)
}

// expired reports whether nothing will follow in w.
func (c *core) expired(w Window) bool { return c.clock >= w.expiry(c.lateness) }

// nextNow is overridden by engines with triggers.
func (c *core) nextNow() (flow.Time, bool) { return 0, false }
