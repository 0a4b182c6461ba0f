package stage

import (
	"fmt"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/state"
)

// feed puts due timers into a bundle: event-time timers in timestamp order, then processing-time timers, and, if there
// are none, window expirations. A bundle gets at most one timer per key, because the first timer may clear the second
// or set an earlier one, and not every SDK handles that. Once all input has ended, processing-time timers are due
// immediately.
func (k *keyedState) feed(at, now flow.Time) error {
	if s := k.o.sides; s != nil {
		at = min(at, s.hold()) // elements that wait for a side input must precede later timers
		if s.replaying() {
			at, now = flow.MinTime, flow.MinTime
		}
	}
	k.input = max(k.input, k.eventTime(at)) // after a restart the input watermark starts from the minimum again
	upTo := k.input.Time()
	if k.sorted != nil {
		if some, err := k.sendSorted(); some || err != nil {
			return err
		}
		upTo = min(upTo, k.sorted.hold())
	}
	clear(k.fired)
	for again := true; again; again = len(k.fired) == 0 && k.timers.startNextRound() {
		due := now
		if k.o.ended && at == flow.MaxTime && !k.o.clockFrozen {
			due = k.timers.drain(now)
		}
		for _, q := range []struct {
			timers *state.Timers[string, timerName]
			upTo   flow.Time
		}{{k.timers.event, upTo}, {k.timers.clock, due}} {
			if err := k.fire(q.timers, q.upTo); err != nil {
				return err
			}
		}
	}
	if len(k.fired) > 0 {
		return nil
	}
	return k.expireWindows(min(k.input.Time(), k.hold()))
}

// maxDeferred limits the timers that feed skips because their key already has one in the bundle.
const maxDeferred = 1000

func (k *keyedState) fire(q *state.Timers[string, timerName], upTo flow.Time) error {
	type later struct {
		owner stateKey
		name  timerName
		at    flow.Time
	}
	var deferred []later
	defer func() {
		for _, l := range deferred {
			q.Add(l.owner.hash, l.owner.key, l.name, l.at)
		}
	}()
	for len(k.fired) < k.o.opt.BundleElements && len(deferred) < maxDeferred {
		h, key, name, due, ok := q.Pop(upTo)
		if !ok {
			break
		}
		o := stateKey{h, key}
		if _, busy := k.fired[key]; busy {
			deferred = append(deferred, later{o, name, due})
			continue
		}
		k.fired[key] = struct{}{}
		v := k.timers.take(o, name)
		if err := k.queueFired(o, name, &v); err != nil {
			return err
		}
	}
	return k.flushFired()
}

// queueFired queues a timer to fire in the bundle.
func (k *keyedState) queueFired(o stateKey, n timerName, v *timer) (err error) {
	for i := range k.families {
		f := &k.families[i]
		if f.Family != n.Family {
			continue
		}
		s := &f.firing[shardOf(o.hash, len(f.firing))]
		if s.data, err = appendFired(s.data, o, n, v); err != nil {
			return err
		}
		s.count++
		if len(s.data) >= chunkBytes {
			return k.flushFired()
		}
		return nil
	}
	return fmt.Errorf("stage %q: a timer of family %q is due, but the pipeline no longer has that family: keep it until none of its timers is set", k.o.step.Name, n.Family)
}

// flushFired sends the queued timers to the bundle.
func (k *keyedState) flushFired() error {
	for i := range k.families {
		f := &k.families[i]
		for j, s := range f.firing {
			f.firing[j] = shardInput{}
			if s.count == 0 {
				continue
			}
			if err := k.o.put(piece{shard: j, input: f.input, data: s.data}, s.count); err != nil {
				return err
			}
		}
	}
	return nil
}

// expireWindows expires the windows whose expiry is before the given time.
func (k *keyedState) expireWindows(before flow.Time) error {
	for n := 0; before > flow.MinTime && n < k.o.opt.BundleElements; n++ {
		h, key, raw, _, ok := k.expiries.Pop(before - 1)
		if !ok {
			break
		}
		w, err := k.window(raw)
		if err != nil {
			return err
		}
		e := expired{stateKey{h, key}, w}
		if k.expiring == nil {
			k.expire(e)
			continue
		}
		k.expired = append(k.expired, e)
		if err := k.queueFired(e.owner, timerName{Window: raw, Family: k.expiring.Family}, &timer{At: w.last, Out: w.last, Pane: noPane}); err != nil {
			return err
		}
	}
	return k.flushFired()
}
