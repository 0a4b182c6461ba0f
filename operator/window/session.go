package window

import (
	"fmt"
	"math"
	"reflect"
	"unsafe"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/flow/layout"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/state"
)

// sessions runs session windows. All sessions of a key that are kept are one
// value, in the order of time; they never overlap. A record either extends one,
// makes one, or joins several.
//
// A session's end moves with each record, its timer does not: when the timer
// comes and the end is later by now, a new one is set. So a session has one timer
// at a time, however many records it has.
type sessions struct {
	core
	gap     flow.Time
	trigger Trigger // nil: the default
	words   int
	call    Call

	cells   *state.Untyped // of a list of sessions by key
	session *layout.Type
	tail    uintptr              // where, in a session, what is behind the accumulator is
	due     *state.UntypedTimers // by the clock of the windows
	ask     *state.UntypedTimers // by processing time
	timer   unsafe.Pointer       // the key of the timer in hand

	least int   // slots of a timeline that a change may move; default leastMoved
	moved int64 // slots that were moved
	holey keys  // whose lists have had holes since the last barrier
}

// leastMoved is from how many sessions on it is worth to have holes between them.
const leastMoved = 64

type session[Acc any] struct {
	Window Window          `msgpack:"s"`
	Acc    Acc             `msgpack:"a"`
	Count  int64           `msgpack:"c,omitempty"` // records in Acc
	Panes  int32           `msgpack:"p,omitempty"` // results given
	Timer  flow.Time       `msgpack:"t"`           // noTimer if there is none
	Words  [MaxWords]int64 `msgpack:"w,omitempty"` // the trigger's
}

// sessionTail is a session without its window and its accumulator.
type sessionTail struct {
	Count int64
	Panes int32
	Timer flow.Time
	Words [MaxWords]int64
}

// sessionAcc is where the accumulator of a session is: behind its window.
const sessionAcc = unsafe.Sizeof(Window{})

const noTimer = flow.MaxTime

func (o *sessions) Open(ctx *operator.Context) (err error) {
	if err = o.open(ctx); err != nil {
		return err
	}
	elem, none := o.kept.sessions.Elem(), reflect.TypeFor[struct{}]()
	o.session, o.tail, o.timer = layout.Of(elem), behind(elem, "Acc"), layout.Of(o.key).Make(1)
	o.holey = keysOf(o.key)
	switch {
	case !builtIn(o.trigger):
		o.least = math.MaxInt // it may ask for times of which only it knows whose they are
	case o.least == 0:
		o.least = leastMoved
	}
	if o.cells, err = state.NewUntyped(ctx.State, o.state(""), o.key, none, o.kept.sessions); err != nil {
		return err
	}
	if o.due, err = state.NewUntypedTimers(ctx.State, o.state("due"), o.key, none); err != nil {
		return err
	}
	o.ask, err = state.NewUntypedTimers(ctx.State, o.state("ask"), o.key, none)
	return err
}

// windowOf, accOf and tailOf are the parts of the session at s.
func windowOf(s unsafe.Pointer) *Window     { return (*Window)(s) }
func accOf(s unsafe.Pointer) unsafe.Pointer { return unsafe.Add(s, sessionAcc) }
func (o *sessions) tailOf(s unsafe.Pointer) *sessionTail {
	return (*sessionTail)(unsafe.Add(s, o.tail))
}

func (o *sessions) each(n int) error {
	if o.trigger != nil {
		o.call.Now = o.Task.Now()
	}
	gap := o.gap
	for i := range n {
		o.cursor.I = i
		t := o.times[i]
		if !timeOK(t) {
			return o.badTime(i, t)
		}
		if o.spec.Assigner.Dynamic {
			d := o.in.gap(i)
			if gap = flow.Span(d); gap < 1 || gap > limit {
				return fmt.Errorf("window: the session gap of record %d of a batch for %q is %v; it must be at least 1µs",
					i+1, o.Name, d)
			}
		}
		o.add(o.hashes[i], o.in.key(i), Window{t, t + gap}, i, t)
	}
	return nil
}

func (o *sessions) line(p *layout.Slice) timeline { return timeline{p, o.session, &o.moved} }

func (o *sessions) add(h flow.Hash, k unsafe.Pointer, w Window, record int, t flow.Time) {
	if o.expired(w) {
		p := (*layout.Slice)(o.cells.Find(h, k, nil))
		late := p == nil
		if !late {
			l := o.line(p)
			late = !l.some(l.run(w))
		}
		if late {
			o.tooLate(record)
			return
		}
	}
	at, _ := o.cells.Ref(h, k, nil)
	l := o.line((*layout.Slice)(at))
	s := l.at(o.place(l, h, k, w))
	own := windowOf(s)
	o.in.add(accOf(s), record)
	tail := o.tailOf(s)
	tail.Count++
	if o.trigger == nil {
		if own.Last() <= o.clock {
			o.give1(s, k, Late)
		}
	} else {
		c := o.prepare(s, t)
		timing := Early
		if c.Complete() {
			timing = Late
		}
		o.follow(o.trigger.OnElement(c, tail.Words[:o.words]), s, k, timing)
		o.book(h, k)
	}
	o.watch(h, k, s, o.clock)
}

// place finds the session that has w, or makes it: a new one, or one of all that have a time in
// common with w. It returns where that is.
func (o *sessions) place(l timeline, h flow.Hash, k unsafe.Pointer, w Window) int {
	i, m := l.run(w)
	if l.Len-m > o.least && m-i != 1 && !l.holey() {
		o.holey.add(h, k)
		l.spread()
		i, m = l.run(w)
	} else if l.holey() && m-i > 2*o.least && l.Len < (m-i)*(m-i) { // holes lie in the way
		l.spread()
		i, m = l.run(w)
	}
	first, last := -1, -1
	for x := i; x < m; x++ {
		if l.hole(x) {
			continue
		}
		if first < 0 {
			first = x
		}
		last = x
	}
	if first < 0 {
		if i == m {
			i = o.slot(l, i, w)
			m = i + 1
		}
		s := l.at(i)
		*windowOf(s) = w
		o.new(accOf(s))
		*o.tailOf(s) = sessionTail{Timer: noTimer}
		return o.free(l, i, i, m)
	}
	own, end := l.window(first), *l.window(last)
	grows := own.End-own.Start > end.End-end.Start // towards the end
	*own = Window{min(own.Start, w.Start), max(end.End, w.End)}
	if first == last {
		return o.free(l, i, first, m)
	}
	o.join(l, first, last+1)
	if l.Len-m > o.least && grows {
		// It takes the place at the side to which it grows, and leaves the holes behind.
		l.of.Set(l.at(last), l.at(first))
		first = last
	}
	return o.free(l, i, first, m)
}

// slot makes room for a session in front of the one at i.
func (o *sessions) slot(l timeline, i int, w Window) int {
	if l.Len-i <= o.least {
		l.insert(i)
		return i
	}
	at, ok := l.take(i, near)
	if !ok {
		l.gather(i)
		i, _ = l.run(w)
		at, _ = l.take(i, l.Len)
	}
	return at
}

// near is how far a hole may be away before others are brought.
const near = 16

// free takes all slots of [i, m) but the one at own out of the list, or makes them holes. It
// returns where own is.
func (o *sessions) free(l timeline, i, own, m int) int {
	w := *l.window(own)
	for x := i; x < own; x++ {
		l.empty(x, w.Start)
	}
	if own+1 < m && l.Len-m <= o.least {
		*l.moved += int64(l.Len - m)
		paneList{l.Slice, l.of}.cut(own+1, m)
		return own
	}
	for x := own + 1; x < m; x++ {
		l.empty(x, w.End)
	}
	return own
}

// join merges the sessions among (i, m) into session i, of which the window is merged already.
func (o *sessions) join(l timeline, i, m int) {
	s := l.at(i)
	t := o.tailOf(s)
	for x := i + 1; x < m; x++ {
		if l.hole(x) {
			continue
		}
		other := l.at(x)
		from := o.tailOf(other)
		o.merge(accOf(s), accOf(other))
		t.Count += from.Count
		t.Panes = max(t.Panes, from.Panes)
		t.Timer = min(t.Timer, from.Timer)
		if o.trigger != nil {
			o.trigger.OnMerge(o.prepare(s, o.clock), t.Words[:o.words], from.Words[:o.words])
		}
	}
}

// watch sees to a timer for what comes next to s after the time now: its end, or
// the end of what is kept of it.
func (o *sessions) watch(h flow.Hash, k, s unsafe.Pointer, now flow.Time) {
	w, t := windowOf(s), o.tailOf(s)
	at := w.Last()
	if at <= now {
		at = w.expiry(o.lateness)
	}
	// A timer before the end will set the one at the end.
	if t.Timer > at {
		t.Timer = at
		o.due.Add(h, k, nil, at)
	}
}

func (o *sessions) give1(s, k unsafe.Pointer, timing Timing) {
	w, t := *windowOf(s), o.tailOf(s)
	o.result(k, w, Pane{Index: int(t.Panes), Timing: timing, Last: o.expired(w)}, accOf(s))
	t.Panes++
	if o.spec.Mode == Discarding {
		o.new(accOf(s))
		t.Count = 0
	}
}

func (o *sessions) fire() {
	if o.trigger != nil {
		o.call.Now = o.Task.Now()
	}
	for {
		k := o.timer
		h, at, ok := o.due.Pop(o.clock, k, nil)
		if !ok {
			return
		}
		p := (*layout.Slice)(o.cells.Held(h, k, nil))
		left := 0
		if p == nil {
			continue
		}
		if o.least < math.MaxInt {
			o.fireOf(o.line(p), h, k, at)
			continue
		}
		for i := range p.Len {
			s := o.session.At(p.Data, i)
			o.fireAt(h, k, s, at)
			if at >= windowOf(s).expiry(o.lateness) {
				continue
			}
			if t := o.tailOf(s); t.Timer <= at {
				t.Timer = noTimer
			}
			o.watch(h, k, s, at)
			if left < i {
				o.session.Set(o.session.At(p.Data, left), s)
			}
			left++
		}
		if left == 0 {
			o.cells.Delete(h, k, nil)
			continue
		}
		paneList{p, o.session}.cut(left, p.Len)
	}
}

// fireOf is for the sessions of a key that can have something to do at a time: the one that
// nothing is kept of from then on, and the one that has the time. The timers of all others are at
// other times.
func (o *sessions) fireOf(l timeline, h flow.Hash, k unsafe.Pointer, at flow.Time) {
	for _, t := range [...]flow.Time{at - o.lateness, at} {
		i, m := l.run(Window{t, t + 1})
		for i < m && l.hole(i) {
			i++
		}
		if i == m {
			continue
		}
		s := l.at(i)
		w := *windowOf(s)
		o.fireAt(h, k, s, at)
		if at < w.expiry(o.lateness) {
			if t := o.tailOf(s); t.Timer <= at {
				t.Timer = noTimer
			}
			o.watch(h, k, s, at)
		} else if !l.remove(i) {
			o.cells.Delete(h, k, nil)
			return
		}
		if w.Contains(at) {
			return
		}
	}
}

// Barrier takes the holes out of all lists, so that they are stored without.
func (o *sessions) Barrier(b flow.Barrier) ([]byte, error) {
	o.holey.each(func(h flow.Hash, k unsafe.Pointer) {
		if p := (*layout.Slice)(o.cells.Held(h, k, nil)); p != nil {
			o.line(p).close()
		}
	})
	return o.core.Barrier(b)
}

// fireAt gives what s has to give at the time at.
func (o *sessions) fireAt(h flow.Hash, k, s unsafe.Pointer, at flow.Time) {
	last, t := windowOf(s).Last(), o.tailOf(s)
	if o.trigger == nil {
		if at == last && t.Count > 0 {
			o.give1(s, k, OnTime)
		}
		return
	}
	timing := Late
	c := o.prepare(s, at)
	switch {
	case at < last:
		timing = Early
		c.Watermark = at
	case at == last:
		timing = OnTime
	}
	o.follow(o.trigger.OnEventTime(c, t.Words[:o.words]), s, k, timing)
	o.book(h, k)
}

func (o *sessions) prepare(s unsafe.Pointer, t flow.Time) *Call {
	o.call.Window = *windowOf(s)
	o.call.Time = t
	o.call.Watermark = o.clock
	return &o.call
}

func (o *sessions) book(h flow.Hash, k unsafe.Pointer) {
	for _, at := range o.call.event {
		o.due.Add(h, k, nil, at)
	}
	for _, at := range o.call.processing {
		o.ask.Add(h, k, nil, at)
	}
	o.call.event, o.call.processing = o.call.event[:0], o.call.processing[:0]
}

func (o *sessions) follow(d Decision, s, k unsafe.Pointer, timing Timing) {
	t := o.tailOf(s)
	if d == Continue || t.Count == 0 {
		return
	}
	o.give1(s, k, timing)
	if d == FireAndPurge {
		o.new(accOf(s))
		t.Count = 0
	}
}

// triggerNow calls triggers whose processing time has come.
func (o *sessions) triggerNow(now flow.Time) {
	o.call.Now = now
	for {
		k := o.timer
		h, at, ok := o.ask.Pop(now, k, nil)
		if !ok {
			return
		}
		p := (*layout.Slice)(o.cells.Held(h, k, nil))
		if p == nil {
			continue
		}
		for i := range p.Len {
			s := o.session.At(p.Data, i)
			if w := windowOf(s); w.Start == w.End {
				continue // a hole
			}
			c := o.prepare(s, at)
			timing := Early
			if c.Complete() {
				timing = Late
			}
			o.follow(o.trigger.OnProcessingTime(c, o.tailOf(s).Words[:o.words]), s, k, timing)
		}
		o.book(h, k)
	}
}

func (o *sessions) next() (flow.Time, bool)    { return o.due.Next() }
func (o *sessions) nextNow() (flow.Time, bool) { return o.ask.Next() }
