package stage

import (
	"slices"

	"github.com/weirflow/weir/beam/coder"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/state"
)

// sortedInput keeps elements until no earlier one can come, for functions that want those of each key
// in the order of their times. It is keyed state, so that they may be many.
//
// Event time is later for such a function by the allowed lateness: that long earlier elements may
// come, and its timers have their places between the elements.
type sortedInput struct {
	// at has the elements of a key and time, one behind the other, times when they are due.
	at    *state.Cells[string, flow.Time, []byte]
	times *state.Timers[string, struct{}]
}

func (q *sortedInput) open(s state.Store, op flow.OperatorID) (err error) {
	if q.at, err = state.NewCells[string, flow.Time, []byte](s, state.Descriptor{Operator: op, Name: "ordered"}); err != nil {
		return err
	}
	q.times, err = state.NewTimers[string, struct{}](s, state.Descriptor{Operator: op, Name: "ordered times"})
	return err
}

// add keeps an element.
func (q *sortedInput) add(o stateKey, at flow.Time, element []byte) {
	v, fresh := q.at.Ref(o.hash, o.key, at)
	*v = append(*v, element...)
	if fresh {
		q.times.Add(o.hash, o.key, struct{}{}, at)
	}
}

// next takes out the elements of the earliest time and one of its keys, if that time is not after
// upTo.
func (q *sortedInput) next(upTo flow.Time) (o stateKey, elements []byte, ok bool) {
	h, key, _, at, ok := q.times.Pop(upTo)
	if !ok {
		return o, nil, false
	}
	if v := q.at.Find(h, key, at); v != nil {
		elements = slices.Clone(*v)
		q.at.Delete(h, key, at)
	}
	return stateKey{h, key}, elements, true
}

// hold is the earliest time that is waiting.
func (q *sortedInput) hold() flow.Time {
	if at, ok := q.times.Next(); ok {
		return at
	}
	return flow.MaxTime
}

// sendSorted puts elements into the bundle that nothing can come before any more: neither another
// element nor a timer.
func (k *keys) sendSorted() (some bool, err error) {
	upTo := k.input.Time()
	if upTo == flow.MinTime {
		return false, nil
	}
	if upTo != flow.MaxTime {
		upTo-- // more may come of this very time
	}
	if at, ok := k.timers.event.Next(); ok {
		upTo = min(upTo, at)
	}
	for n, bytes := 0, 0; n < k.o.opt.BundleElements && bytes < k.o.opt.BundleBytes; n++ {
		o, data, ok := k.sorted.next(upTo)
		if !ok {
			break
		}
		some = true
		bytes += len(data)
		if err := k.o.put(piece{shard: shardOf(o.hash, len(k.inputs)), data: data}, 1); err != nil {
			return some, err
		}
	}
	return some, nil
}

// time is event time as the function has it, when the input's watermark is at.
func (k *keys) time(at flow.Time) coder.Millis {
	m := coder.MillisOf(at)
	if k.sorted != nil && m > coder.MinMillis && m < coder.MaxMillis {
		m = m.Plus(-k.strategy.Lateness)
	}
	return m
}
