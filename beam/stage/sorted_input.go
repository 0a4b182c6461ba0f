package stage

import (
	"slices"

	"github.com/weirflow/weir/beam/coder"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/state"
)

// sortedInput implements RequiresTimeSortedInput: it buffers elements until no earlier one can arrive, and releases
// each key's elements in timestamp order. It uses keyed state, so the buffer can be large.
//
// For such a DoFn, event time lags the input watermark by the allowed lateness, because earlier elements may arrive for
// that long. Its timers fire in order between the elements.
type sortedInput struct {
	// at has the concatenated elements of each key and timestamp. times orders them by timestamp.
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

// add buffers an element.
func (q *sortedInput) add(o stateKey, at flow.Time, element []byte) {
	v, fresh := q.at.Ref(o.hash, o.key, at)
	*v = append(*v, element...)
	if fresh {
		q.times.Add(o.hash, o.key, struct{}{}, at)
	}
}

// next removes and returns one key's elements with the earliest timestamp, unless that is after upTo.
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

// hold returns the earliest buffered timestamp.
func (q *sortedInput) hold() flow.Time {
	if at, ok := q.times.Next(); ok {
		return at
	}
	return flow.MaxTime
}

// sendSorted puts into the bundle the elements that no other element or timer can still precede.
func (k *keyedState) sendSorted() (some bool, err error) {
	upTo := k.input.Time()
	if upTo == flow.MinTime {
		return false, nil
	}
	if upTo != flow.MaxTime {
		upTo-- // more elements with exactly this timestamp may arrive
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

// eventTime returns the DoFn's event time for the input watermark at.
func (k *keyedState) eventTime(at flow.Time) coder.Millis {
	m := coder.MillisOf(at)
	if k.sorted != nil && m > coder.MinMillis && m < coder.MaxMillis {
		m = m.Plus(-k.strategy.Lateness)
	}
	return m
}
