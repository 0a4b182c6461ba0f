package window

import (
	"reflect"
	"unsafe"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/state"
)

// aligned runs tumbling and global windows that fire by the watermark: the case
// that there mostly is. A record costs one look into a table; see [receiveAligned].
type aligned struct {
	core
	grid  grid
	cells *state.Untyped // of a cell by key and window
	tail  uintptr        // where, in a cell, what is behind the accumulator is
	crowd *crowd
	rooms rooms

	// The window of the record before, how it stands with the clock, and its room if it has one.
	span   Window
	j      int64
	status status
	room   *state.Untyped
}

// cell is what is kept of one key in one window.
type cell[Acc any] struct {
	Acc   Acc   `msgpack:"a"`
	Panes int32 `msgpack:"p,omitempty"` // results given
	Dirty bool  `msgpack:"d,omitempty"` // has records that no result covers
}

// cellTail is a cell without its accumulator.
type cellTail struct {
	Panes int32
	Dirty bool
}

// status is how a window stands with the clock.
type status uint8

const (
	open     status = iota // not complete
	retained               // complete, and still takes records
	closed                 // over: records are late
)

func (c *core) statusOf(w Window) status {
	switch {
	case c.clock < w.Last():
		return open
	case c.expired(w):
		return closed
	}
	return retained
}

func (o *aligned) Open(ctx *operator.Context) (err error) {
	if err = o.open(ctx); err != nil {
		return err
	}
	o.tail = behind(o.cell, "Acc")
	if o.cells, err = state.NewUntyped(ctx.State, o.state(""), o.key, reflect.TypeFor[int64](), o.cell); err != nil {
		return err
	}
	if o.crowd, err = openCrowd(ctx.State, &o.kept, o.marks.delegates, ctx.Operator, o.state("").Name); err != nil {
		return err
	}
	o.crowd.ahead = o.cells.Ahead
	if o.lateness == 0 && state.IsTransient(ctx.State) {
		o.rooms.most = maxRooms
	}
	return nil
}

// behind is where in a struct the field behind another one is.
func behind(t reflect.Type, field string) uintptr {
	f, _ := t.FieldByName(field)
	return t.Field(f.Index[0] + 1).Offset
}

func (o *aligned) tailOf(c unsafe.Pointer) *cellTail { return (*cellTail)(unsafe.Add(c, o.tail)) }

// enter goes over to the window that t is in.
func (o *aligned) enter(i int, t flow.Time) error {
	if o.grid.kind == KindGlobal {
		o.j = 0
		o.span = All
	} else {
		if !timeOK(t) {
			return o.badTime(i, t)
		}
		o.j, o.span = o.grid.paneAt(t)
	}
	o.room = nil
	if o.status = o.statusOf(o.span); o.status != open {
		return nil
	}
	r, err := o.roomOf(o.j, o.span)
	if r != nil {
		o.room = r.Untyped
	}
	return err
}

// begun handles a cell that is new.
func (o *aligned) begun(c unsafe.Pointer, h flow.Hash, k unsafe.Pointer) {
	o.new(c)
	o.crowd.add(h, k, o.j, o.span.Last())
}

// addLate handles a record whose window is complete.
func (o *aligned) addLate(i int) {
	if o.status == closed {
		o.tooLate(i)
		return
	}
	k := o.in.key(i)
	c, fresh := o.cells.Ref(o.hashes[i], k, unsafe.Pointer(&o.j))
	if fresh {
		o.new(c)
		o.crowd.add(o.hashes[i], k, o.j, o.span.expiry(o.lateness))
	}
	o.in.add(c, i)
	o.give1(c, k, o.span, Late)
}

// give1 gives the result of one key in one window.
func (o *aligned) give1(c, k unsafe.Pointer, w Window, timing Timing) {
	t := o.tailOf(c)
	o.result(k, w, Pane{Index: int(t.Panes), Timing: timing, Last: o.expired(w)}, c)
	t.Panes++
	t.Dirty = false
	if o.spec.Mode == Discarding {
		o.new(c)
	}
}

func (o *aligned) fire() {
	o.span = Window{} // its status may have changed
	if o.grid.kind == KindGlobal {
		o.fireAll()
		return
	}
	for {
		first, ok := o.crowd.timers.Next()
		if !ok {
			first = flow.MaxTime
		}
		o.leave(min(first, o.clock))
		p, at, ok := o.crowd.due(o.clock)
		if !ok {
			return
		}
		delete(o.rooms.full, p.window)
		w := o.grid.window(p.window)
		j := unsafe.Pointer(&p.window)
		expiry := w.expiry(o.lateness)
		switch {
		case o.lateness == 0:
			o.crowd.members(p, true, func(h flow.Hash, k unsafe.Pointer) {
				if c := o.cells.Find(h, k, j); c != nil {
					if o.tailOf(c).Dirty { // else it was given, when there was a lateness
						o.result(k, w, Pane{Timing: OnTime, Last: true}, c)
					}
					o.cells.Delete(h, k, j)
				}
			})
		case at < expiry:
			o.crowd.members(p, false, func(h flow.Hash, k unsafe.Pointer) {
				if c, fresh := o.cells.Ref(h, k, j); !fresh && o.tailOf(c).Dirty {
					o.give1(c, k, w, OnTime)
				}
			})
			o.crowd.see(p, expiry)
		default:
			o.crowd.members(p, true, func(h flow.Hash, k unsafe.Pointer) { o.cells.Delete(h, k, j) })
		}
	}
}

// fireAll ends the global window of all keys, in the order in which they lie.
func (o *aligned) fireAll() {
	o.leave(o.clock)
	if !o.crowd.over(o.clock) {
		return
	}
	o.cells.Empty(false, func(_ flow.Hash, k, _, c unsafe.Pointer) { o.result(k, All, Pane{Timing: OnTime, Last: true}, c) })
}

func (o *aligned) next() (flow.Time, bool) {
	at, ok := o.crowd.timers.Next()
	if o.rooms.used > 0 && (!ok || o.rooms.made[0].span.Last() < at) {
		return o.rooms.made[0].span.Last(), true
	}
	return at, ok
}
