package window

import (
	"reflect"
	"unsafe"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/flow/layout"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/state"
)

// triggered runs aligned and global windows under a trigger other than the
// default. A record is added to each window that it is in, and the trigger is
// asked for each.
type triggered struct {
	core
	grid    grid
	trigger Trigger
	words   int
	call    Call

	cells *state.Untyped       // of an entry by key and window
	tail  uintptr              // where, in an entry, what is behind the accumulator is
	due   *state.UntypedTimers // by the clock of the windows
	ask   *state.UntypedTimers // by processing time
	timer unsafe.Pointer       // the key of the timer in hand
}

// entry is what is kept of one key in one window.
type entry[Acc any] struct {
	Acc   Acc             `msgpack:"a"`
	Count int64           `msgpack:"c,omitempty"` // records in Acc
	Panes int32           `msgpack:"p,omitempty"` // results given
	Words [MaxWords]int64 `msgpack:"w,omitempty"` // the trigger's
}

// entryTail is an entry without its accumulator.
type entryTail struct {
	Count int64
	Panes int32
	Words [MaxWords]int64
}

func (o *triggered) tailOf(e unsafe.Pointer) *entryTail {
	return (*entryTail)(unsafe.Add(e, o.tail))
}

func (o *triggered) Open(ctx *operator.Context) (err error) {
	if err = o.open(ctx); err != nil {
		return err
	}
	o.tail, o.timer = behind(o.entry, "Acc"), layout.Of(o.key).Make(1)
	window := reflect.TypeFor[int64]()
	if o.cells, err = state.NewUntyped(ctx.State, o.state(""), o.key, window, o.entry); err != nil {
		return err
	}
	if o.due, err = state.NewUntypedTimers(ctx.State, o.state("due"), o.key, window); err != nil {
		return err
	}
	o.ask, err = state.NewUntypedTimers(ctx.State, o.state("ask"), o.key, window)
	return err
}

func (o *triggered) each(n int) error {
	o.call.Now = o.Task.Now()
	over := o.grid.complete(o.clock.Plus(-o.lateness))
	for i := range n {
		o.cursor.I = i
		t := o.times[i]
		if o.grid.kind != KindGlobal && !timeOK(t) {
			return o.badTime(i, t)
		}
		p, _ := o.grid.paneAt(t)
		first, last := o.grid.windows(p)
		if first > last {
			continue
		}
		if last <= over {
			o.tooLate(i)
			continue
		}
		k := o.in.key(i)
		for j := max(first, over+1); j <= last; j++ {
			o.add(o.hashes[i], k, j, i, t)
		}
	}
	return nil
}

func (o *triggered) add(h flow.Hash, k unsafe.Pointer, j int64, record int, t flow.Time) {
	w := o.grid.window(j)
	e, fresh := o.cells.Ref(h, k, unsafe.Pointer(&j))
	if fresh {
		o.new(e)
		if at := w.Last(); o.clock < at {
			o.due.Add(h, k, unsafe.Pointer(&j), at)
		}
		if at := w.expiry(o.lateness); o.lateness > 0 {
			o.due.Add(h, k, unsafe.Pointer(&j), at)
		}
	}
	o.in.add(e, record)
	tail := o.tailOf(e)
	tail.Count++
	c := o.prepare(w, t)
	d := o.trigger.OnElement(c, tail.Words[:o.words])
	o.book(h, k, j)
	timing := Early
	if c.Complete() {
		timing = Late
	}
	o.follow(d, e, k, w, timing)
}

func (o *triggered) prepare(w Window, t flow.Time) *Call {
	o.call.Window = w
	o.call.Time = t
	o.call.Watermark = o.clock
	return &o.call
}

// book adds the timers that the trigger has just asked for. The global window, which has one
// for its end already, takes none at the end of time: a trigger that always asks for the next
// would be called for ever.
func (o *triggered) book(h flow.Hash, k unsafe.Pointer, j int64) {
	if o.grid.kind != KindGlobal || o.clock < flow.MaxTime {
		for _, at := range o.call.event {
			o.due.Add(h, k, unsafe.Pointer(&j), at)
		}
	}
	for _, at := range o.call.processing {
		o.ask.Add(h, k, unsafe.Pointer(&j), at)
	}
	o.call.event, o.call.processing = o.call.event[:0], o.call.processing[:0]
}

// follow does what the trigger has decided.
func (o *triggered) follow(d Decision, e, k unsafe.Pointer, w Window, timing Timing) {
	t := o.tailOf(e)
	if d == Continue || t.Count == 0 {
		return
	}
	o.result(k, w, Pane{Index: int(t.Panes), Timing: timing, Last: o.expired(w)}, e)
	t.Panes++
	if d == FireAndPurge || o.spec.Mode == Discarding {
		o.new(e)
		t.Count = 0
	}
}

func (o *triggered) fire() {
	o.call.Now = o.Task.Now()
	for {
		var j int64
		k := o.timer
		h, at, ok := o.due.Pop(o.clock, k, unsafe.Pointer(&j))
		if !ok {
			return
		}
		e := o.cells.Held(h, k, unsafe.Pointer(&j))
		if e == nil {
			continue
		}
		w := o.grid.window(j)
		c := o.prepare(w, at)
		timing := Late
		switch {
		case at < w.Last():
			timing = Early
			c.Watermark = at
		case at == w.Last():
			timing = OnTime
		}
		if expiry := w.expiry(o.lateness); at <= expiry {
			o.follow(o.trigger.OnEventTime(c, o.tailOf(e).Words[:o.words]), e, k, w, timing)
			o.book(h, k, j)
			if at == expiry {
				o.cells.Delete(h, k, unsafe.Pointer(&j))
			}
		}
	}
}

// triggerNow calls triggers whose processing time has come.
func (o *triggered) triggerNow(now flow.Time) {
	o.call.Now = now
	for {
		var j int64
		k := o.timer
		h, at, ok := o.ask.Pop(now, k, unsafe.Pointer(&j))
		if !ok {
			return
		}
		e := o.cells.Held(h, k, unsafe.Pointer(&j))
		if e == nil {
			continue
		}
		w := o.grid.window(j)
		c := o.prepare(w, at)
		timing := Early
		if c.Complete() {
			timing = Late
		}
		o.follow(o.trigger.OnProcessingTime(c, o.tailOf(e).Words[:o.words]), e, k, w, timing)
		o.book(h, k, j)
	}
}

func (o *triggered) next() (flow.Time, bool)    { return o.due.Next() }
func (o *triggered) nextNow() (flow.Time, bool) { return o.ask.Next() }
