package base

import (
	"errors"
	"fmt"
	"strings"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/state"
	"github.com/weirflow/weir/state/rows"
)

// Expirer is the keyed state that an operator has for one input. It expires in members: a whole key ([WholeKey]), or a
// part of a key's state, such as a row.
type Expirer interface {
	// StoredKeys and EachMember list the state that a job has when it gets a TTL.
	StoredKeys() []HashedKey
	EachMember(h flow.Hash, key string, f func(member string))
	// Expire deletes a member, which may no longer exist.
	Expire(h flow.Hash, key, member string) error
}

// WholeKey is the member that stands for all state of a key.
const WholeKey = ""

// Expiry deletes the members of an [Expirer] that have not been written for a state TTL. A nil Expiry does nothing.
//
// A [state.TTL] expires each value on its own. That would tear apart state that spans several values, such as the pages
// of a multiset, or an accumulator and its distinct values.
//
// Each member has one timer, which a write does not move: when it fires too early, it is set again. The time of a timer
// is that of a write, not that of the expiry, so a changed TTL applies to existing state.
type Expiry struct {
	ttl     flow.Time
	tick    flow.Time                                // times are rounded up to a multiple, so that many members share a list of timers and expire together
	written *state.Cells[string, string, writeTimes] // by key and member
	timers  *state.Timers[string, string]
	of      Expirer
	op      operator.Operator
	ctx     *operator.Context
	waking  bool // a call of ProcessingTime has been requested
}

// maxTick bounds the microseconds by which a member outlives its TTL.
const maxTick = 100_000

// writeTimes has the processing time of a member's latest write, and the time of its timer.
type writeTimes struct{ Latest, Timer flow.Time }

// ExpiryStates returns the states of the [Expiry] of an input.
func ExpiryStates(input int) []graph.State {
	return []graph.State{
		{Name: fmt.Sprint("ttl writes ", input), Kind: "value", Key: "string", Value: "base.writeTimes"},
		{Name: fmt.Sprint("ttl timers ", input), Kind: "timers", Key: "string"},
	}
}

// stateTTL is the part of an [Operator] that expires its state.
type stateTTL struct {
	ttl      []int64
	expiries []*Expiry
	ctx      *operator.Context
}

// SetTTL sets the state TTL of each input, in microseconds, before the operator is opened. 0 means no expiry.
func (s *stateTTL) SetTTL(ttl []int64) { s.ttl = ttl }

// HasTTL reports whether state may have expired, so that a retraction may find no row.
func (s *stateTTL) HasTTL() bool { return len(s.ttl) > 0 }

// WithTTL gives the instances of an operator their state TTL.
func WithTTL(impl *operator.Impl, ttl []int64) {
	instance := impl.New
	impl.New = func() operator.Operator {
		o := instance()
		if s, ok := o.(interface{ SetTTL([]int64) }); ok {
			s.SetTTL(ttl)
		}
		return o
	}
}

// OpenExpiry returns the Expiry of an input, or nil if its state does not expire. op is the operator that embeds s, and
// must have opened its states.
func (s *stateTTL) OpenExpiry(op operator.Operator, input int, of Expirer) (*Expiry, error) {
	return s.OpenEntryExpiry(op, input, of, nil)
}

// MemberConverter returns the member that replaces one of an earlier release, or false if its state no longer exists.
type MemberConverter func(k rows.Key, former string) (member string, ok bool)

// EntryExpiryStates returns the further states that an operator must declare if it passes a [MemberConverter].
func EntryExpiryStates(input int) []graph.State {
	states := ExpiryStates(input)
	for i := range states {
		states[i].Name = "entry " + states[i].Name
	}
	return states
}

// OpenEntryExpiry is OpenExpiry for an operator whose members were whole rows in earlier releases, and now identify the
// entries of a [rows.Table]. It converts restored members, which keep their times.
func (s *stateTTL) OpenEntryExpiry(op operator.Operator, input int, of Expirer, convert MemberConverter) (none *Expiry, err error) {
	if !s.HasTTL() {
		return none, nil
	}
	ctx := s.ctx
	states := ExpiryStates(input)
	if convert != nil {
		states = EntryExpiryStates(input)
	}
	e := &Expiry{ttl: flow.Time(s.ttl[input]), of: of, op: op, ctx: ctx}
	e.tick = min(e.ttl/32+1, maxTick)
	named := func(i int) state.Descriptor { return state.Descriptor{Operator: ctx.Operator, Name: states[i].Name} }
	if e.written, err = state.NewCells[string, string, writeTimes](ctx.State, named(0)); err != nil {
		return nil, err
	}
	if e.timers, err = state.NewTimers[string, string](ctx.State, named(1)); err != nil {
		return nil, err
	}
	if convert != nil {
		if err := e.migrate(ExpiryStates(input), convert); err != nil {
			return nil, err
		}
	}
	if e.ttl == 0 { // The times would be out of date if the job got a TTL again.
		return none, e.sweep(flow.MaxTime, func(flow.Hash, string, string) error { return nil })
	}
	e.schedule()
	if !e.waking {
		e.adopt()
	}
	s.expiries = append(s.expiries, e)
	return e, nil
}

// migrate takes over the members in the states of another Expiry, and deletes those states.
func (e *Expiry) migrate(from []graph.State, convert MemberConverter) error {
	named := func(i int) state.Descriptor { return state.Descriptor{Operator: e.ctx.Operator, Name: from[i].Name} }
	err := rows.Migrate(e.ctx.State, named(0), func(k rows.Key, former string, times writeTimes) {
		if member, ok := convert(k, former); ok {
			member = strings.Clone(member)
			e.written.Put(k.Hash, k.Key, member, times)
			e.timers.Add(k.Hash, k.Key, member, times.Timer)
		}
	})
	if store, ok := e.ctx.State.(state.Dropper); ok {
		return errors.Join(err, store.Drop(named(1)))
	}
	return err
}

// adopt starts the TTL of state that was written without one.
func (e *Expiry) adopt() {
	for _, k := range e.of.StoredKeys() {
		e.of.EachMember(k.Hash, k.Key, func(member string) { e.Touch(k.Hash, k.Key, member) })
		e.ctx.State.Step() // stay within the memory budget
	}
}

// ProcessingTime deletes expired state. An operator that has its own ProcessingTime must call it.
func (s *Operator[Out]) ProcessingTime(now flow.Time) error { return s.expire(now) }

func (s *stateTTL) expire(now flow.Time) error {
	for _, e := range s.expiries {
		if err := e.sweep(now-e.ttl, e.of.Expire); err != nil {
			return err
		}
		e.schedule()
	}
	return nil
}

// Touch records that a member is written. It copies the strings.
func (e *Expiry) Touch(h flow.Hash, key, member string) {
	if e != nil {
		e.touch(h, key, member)
	}
}

func (e *Expiry) touch(h flow.Hash, key, member string) {
	now := e.ctx.Task.Now()
	now += e.tick - 1 - (now+e.tick-1)%e.tick
	member = strings.Clone(member) // States do not copy a namespace.
	times, fresh := e.written.Ref(h, key, member)
	times.Latest = now
	if !fresh {
		return
	}
	times.Timer = now
	e.timers.Add(h, key, member, now)
	if !e.waking {
		e.schedule()
	}
}

// Forget records that the operator has deleted a member.
func (e *Expiry) Forget(h flow.Hash, key, member string) {
	if e == nil {
		return
	}
	member = strings.Clone(member)
	if times := e.written.Find(h, key, member); times != nil {
		e.timers.Delete(h, key, member, times.Timer)
		e.written.Delete(h, key, member)
	}
}

func (e *Expiry) schedule() {
	var next flow.Time
	if next, e.waking = e.timers.Next(); e.waking {
		e.ctx.Task.WakeAt(e.op, next.Plus(e.ttl))
	}
}

// sweep passes the members that have not been written since a time to expire, and forgets them.
func (e *Expiry) sweep(until flow.Time, expire func(h flow.Hash, key, member string) error) error {
	for n := 1; ; n++ {
		if n%1024 == 0 {
			e.ctx.State.Step() // stay within the memory budget
		}
		h, key, member, _, due := e.timers.Pop(until)
		if !due {
			return nil
		}
		if times, _ := e.written.Ref(h, key, member); times.Latest > until {
			times.Timer = times.Latest
			e.timers.Add(h, key, member, times.Latest)
			continue
		}
		e.written.Delete(h, key, member)
		if err := expire(h, key, member); err != nil {
			return err
		}
	}
}
