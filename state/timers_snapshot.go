package state

import (
	"cmp"
	"encoding/binary"
	"errors"
	"slices"
	"unsafe"

	"github.com/weirflow/weir/flow"
)

// timeSize is how many bytes of an entry's key are its time: first, and so that
// entries stand in the order of their times.
const timeSize = 8

// appendTimer is the key of a timer's entry.
func (f *format) appendTimer(dst []byte, at flow.Time, k, n unsafe.Pointer) []byte {
	dst = binary.BigEndian.AppendUint64(dst, uint64(at)^1<<63)
	return f.appendKey(dst, k, n)
}

// timeOf is the time in the key of a timer's entry.
func timeOf(key []byte) flow.Time { return flow.Time(binary.BigEndian.Uint64(key) ^ 1<<63) }

// decodeTimer reads what appendTimer wrote into the key at k and the namespace at n.
func (f *format) decodeTimer(key []byte, g flow.KeyGroup, maxParallelism int, k, n unsafe.Pointer) (h flow.Hash, at flow.Time, err error) {
	if len(key) < timeSize {
		return 0, 0, f.corrupt("key", errShortTimer)
	}
	h, err = f.decodeKey(key[timeSize:], g, maxParallelism, k, n)
	return h, timeOf(key), err
}

var errShortTimer = errors.New("the timer's timestamp is truncated")

// Schema is the shape of the entries.
func (t *timers) Schema() Schema { return t.f.schema() }

// Freeze gives access to all timers by key group, those of a group in the order
// in which they are due. It also gives back memory not needed since the last call.
func (t *timers) Freeze(maxParallelism int, r flow.KeyGroupRange) (Frozen, error) {
	t.known.trim()
	t.times.trim()
	order := slices.Clone(t.heap)
	slices.SortFunc(order, func(a, b due) int { return cmp.Compare(a.at, b.at) })
	g, err := byGroup(t.f.desc, int(t.Entries()), maxParallelism, r, func(f func(flow.Hash, uint32) bool) {
		for _, d := range order {
			for i := t.lists[d.list].head; i != none; i = t.timer(i).next {
				if !f(t.timer(i).h, i) {
					return
				}
			}
		}
	})
	if err != nil {
		return nil, err
	}
	return &frozenTimers{t: t, g: g}, nil
}

type frozenTimers struct {
	t          *timers
	g          *groups[uint32]
	key, value []byte
}

func (z *frozenTimers) Each(g flow.KeyGroup, f func(key, value []byte) error) (err error) {
	defer caught(z.t.f.desc, &err)
	for i, at := range z.g.of(g) {
		number := uint64(i)
		z.key = z.t.f.appendTimer(z.key[:0], z.t.lists[z.t.timer(at).list].at, z.t.keyOf(at), z.t.nameOf(at))
		z.value = z.t.f.value.Append(z.value[:0], unsafe.Pointer(&number))
		if err := f(z.key, z.value); err != nil {
			return err
		}
	}
	return nil
}

// Loader takes entries that were written with another schema, or the same.
func (t *timers) Loader(maxParallelism int, written Schema) (Loader, error) {
	f, err := t.f.reading(written)
	if err != nil {
		return nil, err
	}
	return &timersLoader{t: t, f: f, max: maxParallelism, slot: t.slot.Make(1)}, nil
}

// timersLoader gathers timers and adds them when it has all. Of one time, those
// of one key group stay in order; between key groups, which may come from
// different tasks, the earlier in its group comes first. The outcome is the same
// each time the same snapshots are restored in the same order.
//
// If the store has a disk they are added as they come.
type timersLoader struct {
	t    *timers
	f    format
	max  int
	slot unsafe.Pointer // where one is decoded
	all  []loadedTimer
}

type loadedTimer struct {
	at     flow.Time
	number uint64
	timer  uint32
}

func (l *timersLoader) Load(g flow.KeyGroup, key, value []byte) error {
	k, n := unsafe.Add(l.slot, l.t.keyAt), unsafe.Add(l.slot, l.t.nameAt)
	h, at, err := l.f.decodeTimer(key, g, l.max, k, n)
	if err != nil {
		return err
	}
	var number uint64
	if err := l.f.decodeValue(value, unsafe.Pointer(&number)); err != nil {
		return err
	}
	if l.t.known.get(h, k, l.t.idOf(n, at)) != nil {
		return l.f.twice()
	}
	if l.t.p != nil {
		l.t.add(h, k, n, at)
		return nil
	}
	known, _ := l.t.known.ref(h, k, l.t.idOf(n, at))
	i := l.t.make(h)
	l.t.own(i, l.t.known.keyBeside(known), n)
	*(*uint32)(known) = i
	l.all = append(l.all, loadedTimer{at, number, i})
	return nil
}

func (l *timersLoader) Done() {
	slices.SortStableFunc(l.all, func(a, b loadedTimer) int {
		return cmp.Or(cmp.Compare(a.at, b.at), cmp.Compare(a.number, b.number))
	})
	for _, e := range l.all {
		l.t.link(e.timer, e.at)
	}
	l.all = nil
}
