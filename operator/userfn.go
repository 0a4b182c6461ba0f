package operator

import (
	"encoding/binary"
	"fmt"

	"github.com/weirflow/weir/checkpoint"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/state"
)

// userfn is what operators that run functions of the user's own have in common: the key in
// hand, timers, the main output and side outputs.
type userfn[K comparable, Out any] struct {
	Base
	out      Output[Out]
	declared *Declared
	sides    map[string]Attacher
	setup    Setup[K]
	key      Keyed[K]
	emit     Emitter[Out]
	onTimer  func(c *Keyed[K], t Timer, out *Emitter[Out])
	onClose  func() error
	timer    Timer // in hand
	note     Cursor
}

func (u *userfn[K, Out]) Outlet(o flow.Outlet) Attacher {
	if o == 0 {
		return &u.out
	}
	if u.sides == nil {
		u.sides = map[string]Attacher{}
	}
	return outlets(u.declared, u.sides, o)
}

// open prepares all but the user's functions, which make makes.
func (u *userfn[K, Out]) open(ctx *Context, op Operator, make func(*Setup[K])) error {
	u.Context = ctx
	u.out.Metrics = ctx.Metrics
	u.emit.Bind(&u.out, ctx.BatchSize)
	u.key.task = ctx.Task
	u.key.watermark = flow.MinTime
	if err := u.key.timers.open(ctx, op); err != nil {
		return err
	}
	u.setup = Setup[K]{ctx: ctx, cur: &u.key.Current, decl: &Declared{}, side: u.sides}
	u.note.EnterNote(func() string { return "its setup" })
	make(&u.setup)
	u.key.timers.heard = u.onTimer != nil
	u.note.LeaveNote()
	return u.setup.decl.err
}

func (u *userfn[K, Out]) at(t flow.Time) {
	u.key.time = t
	u.emit.At(t)
	u.setup.at(t)
}

func (u *userfn[K, Out]) flush() error {
	err := u.emit.Flush()
	if e := u.setup.flush(); err == nil {
		err = e
	}
	return err
}

// Watermark fires timers. After a restore the first ones may be behind the one that was kept.
func (u *userfn[K, Out]) Watermark(t flow.Time) (flow.Time, error) {
	u.key.watermark = max(u.key.watermark, t)
	u.fire(t, false)
	return t, u.flush()
}

// Keep returns the watermark if there are timers by the clock: after a restore one may be due
// before there is a new watermark, and what it emits needs a time.
func (u *userfn[K, Out]) Keep() ([]checkpoint.OperatorState, error) {
	w := u.key.watermark
	// The end of the input is not kept: a job that goes on from its last epoch has new input.
	if _, some := u.key.timers.processing.Next(); !some || w == flow.MinTime || w == flow.MaxTime {
		return nil, nil
	}
	at := binary.BigEndian.AppendUint64(nil, uint64(w))
	return []checkpoint.OperatorState{{Name: watermarkState, Mode: checkpoint.Union, Items: [][]byte{at}}}, nil
}

// watermarkState is the name of what Keep returns.
const watermarkState = "timers/watermark"

// Restore takes the greatest of the watermarks that the subtasks have kept.
func (u *userfn[K, Out]) Restore(kept []checkpoint.OperatorState) error {
	for _, o := range kept {
		if o.Name != watermarkState {
			return fmt.Errorf("%w: a process function has no operator state %q", state.ErrIncompatible, o.Name)
		}
		for _, at := range o.Items {
			if len(at) != 8 {
				return fmt.Errorf("%w: a watermark of %d bytes", state.ErrCorrupt, len(at))
			}
			u.key.watermark = max(u.key.watermark, flow.Time(binary.BigEndian.Uint64(at)))
		}
	}
	return nil
}

func (u *userfn[K, Out]) ProcessingTime(now flow.Time) error {
	u.fire(now, true)
	return u.flush()
}

func (u *userfn[K, Out]) fire(upTo flow.Time, processing bool) {
	u.key.timers.fire(&u.key, upTo, processing, func(t Timer) {
		if u.onTimer == nil {
			return
		}
		u.at(u.key.time)
		u.timer = t
		u.note.EnterNote(u.describeTimer)
		u.onTimer(&u.key, t, &u.emit)
		u.note.LeaveNote()
	})
}

func (u *userfn[K, Out]) describeTimer() string {
	return fmt.Sprintf("timer of %s for key %v", u.timer.At, u.key.Key)
}

func (u *userfn[K, Out]) Close() error {
	if u.onClose != nil {
		return u.onClose()
	}
	return nil
}

// keyedPort is an input of such an operator: records with a key.
type keyedPort[K comparable, In, Out any] struct {
	hasher[In, K]
	cursor Cursor
	fn     *userfn[K, Out]
	each   func(c *Keyed[K], v In, out *Emitter[Out])
}

func (p *keyedPort[K, In, Out]) Receive(b *flow.Batch[In]) error {
	u := p.fn
	u.Metrics.RecordsIn.Add(int64(len(b.Values)))
	hashes := p.hashes(b)
	Enter(&p.cursor, b)
	for i, v := range b.Values {
		p.cursor.I = i
		u.key.Hash, u.key.Key = hashes[i], p.key.Of(v)
		u.at(b.Time(i))
		p.each(&u.key, v, &u.emit)
	}
	p.cursor.Leave()
	return u.flush()
}

// failing is the first of the descriptions that says something.
func failing(of ...Failer) string {
	for _, f := range of {
		if s := f.Failing(); s != "" {
			return s
		}
	}
	return ""
}
