package state

import (
	"fmt"
	"reflect"
	"unsafe"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/flow/layout"
)

// Timers holds timers by key and namespace. They fire in time order, and timers with the same time fire in insertion
// order. Duplicates of the same (key, namespace, time) are registered only once.
//
// With a disk-backed store, the earliest timers are in memory, and the others are loaded as their time approaches; see
// timerPages.
//
// Many window timers share one time: there is one per key, all at the end of the window. Timers with the same time are
// therefore stored in one list, and the heap orders the lists instead of the timers:
//
//	heap     (time, list) (time, list) ...    4-ary, earliest time first
//	lists    time -> first and last timer
//	timers   key, namespace, previous and next of the list
//	known    (key, namespace, time) -> timer
//
// A deleted timer is removed from its list immediately. An empty list stays in the heap until it reaches the top, or
// until half of the heap consists of empty lists.
type Timers[K, N comparable] struct{ t timers }

// timers is Timers for whoever does not know the types: addresses take the place of keys and
// namespaces. The store sees it.
type timers struct {
	known table // by key and id
	times table // lists by time

	timers   layout.Slice // each with its namespace and its key behind it
	slot     *layout.Type // of one
	keyAt    uintptr      // in a slot
	nameAt   uintptr
	lists    []timerList
	freeTmr  uint32 // chain of unused timers, by next
	freeList uint32 // chain of unused lists, by head
	heap     []due
	empty    int    // lists in the heap that are empty
	recent   uint32 // the list found last

	id   unsafe.Pointer // see idOf
	atAt uintptr        // where the time is in an id

	f format
	p *timerPages // nil where all timers are here
}

type timer struct {
	h          flow.Hash
	list       uint32
	prev, next uint32
}

type timerList struct {
	at         flow.Time
	head, tail uint32
}

type due struct {
	at   flow.Time
	list uint32
}

// none is no timer and no list.
const none = ^uint32(0)

// NewTimers declares a timer state in s. It rejects types that cannot be encoded.
func NewTimers[K, N comparable](s Store, d Descriptor) (*Timers[K, N], error) {
	t := &Timers[K, N]{}
	if err := t.t.declare(s, d, typesOf[K, N, uint64]()); err != nil {
		return nil, err
	}
	return t, nil
}

func (t *timers) declare(s Store, d Descriptor, of types) (err error) {
	d.Kind = KindTimers
	if t.f, err = newFormat(d, of); err != nil {
		return err
	}
	t.freeTmr, t.freeList, t.recent = none, none, none
	// The key is last, as what has no size would take some there.
	slot := reflect.StructOf([]reflect.StructField{{Name: "Timer", Type: reflect.TypeFor[timer]()}, {Name: "Name", Type: of.ns}, {Name: "Key", Type: of.key}})
	t.slot, t.nameAt, t.keyAt = layout.Of(slot), slot.Field(1).Offset, slot.Field(2).Offset
	id := reflect.StructOf([]reflect.StructField{{Name: "Name", Type: of.ns}, {Name: "At", Type: reflect.TypeFor[flow.Time]()}})
	t.id, t.atAt = layout.Of(id).Make(1), id.Field(1).Offset
	known, err := shapeOf(of.key, id, reflect.TypeFor[uint32]())
	if err != nil {
		return fmt.Errorf("%s: namespace: %w", d, err)
	}
	t.known.init(known, false)
	t.times.init(timeShape, false)
	return s.Register(t)
}

// timeShape is that of the lists by time.
var timeShape = func() *shape {
	s, err := shapeOf(reflect.TypeFor[flow.Time](), reflect.TypeFor[struct{}](), reflect.TypeFor[uint32]())
	if err != nil {
		// The types are ours, and plain.
		panic(err)
	}
	return s
}()

// idOf is a namespace together with a time, by which a key's timers are known. It is valid
// until the next call.
func (t *timers) idOf(n unsafe.Pointer, at flow.Time) unsafe.Pointer {
	if !t.f.bare() {
		t.f.ns.Layout().Set(t.id, n)
	}
	*(*flow.Time)(unsafe.Add(t.id, t.atAt)) = at
	return t.id
}

// timer is timer i; keyOf and nameOf are where its key and its namespace are.
func (t *timers) timer(i uint32) *timer { return (*timer)(t.slot.At(t.timers.Data, int(i))) }
func (t *timers) keyOf(i uint32) unsafe.Pointer {
	return unsafe.Add(t.slot.At(t.timers.Data, int(i)), t.keyAt)
}
func (t *timers) nameOf(i uint32) unsafe.Pointer {
	return unsafe.Add(t.slot.At(t.timers.Data, int(i)), t.nameAt)
}

// timerID is what, with the key, tells a timer from others.
type timerID[N comparable] struct {
	n  N
	at flow.Time
}

// Add registers a timer, if it is not there already.
func (t *Timers[K, N]) Add(h flow.Hash, k K, n N, at flow.Time) {
	known, fresh := ref[K, timerID[N], uint32](&t.t.known, h, k, timerID[N]{n, at})
	if !fresh {
		t.t.addAgain(*known)
		return
	}
	i := t.t.make(h)
	*known = i
	*(*K)(t.t.keyOf(i)) = *(*K)(t.t.known.keyBeside(unsafe.Pointer(known))) // which owns its memory
	*(*N)(t.t.nameOf(i)) = n
	t.t.added(i, at)
}

// add is Add for addresses.
func (t *timers) add(h flow.Hash, k, n unsafe.Pointer, at flow.Time) {
	p, fresh := t.known.ref(h, k, t.idOf(n, at))
	known := (*uint32)(p)
	if !fresh {
		t.addAgain(*known)
		return
	}
	i := t.make(h)
	*known = i
	t.own(i, t.known.keyBeside(p), n)
	t.added(i, at)
}

// addAgain adds timer i, which is known.
func (t *timers) addAgain(i uint32) {
	if t.p != nil {
		t.revive(i)
	}
}

// added puts timer i, which is new, where it belongs.
func (t *timers) added(i uint32, at flow.Time) {
	t.link(i, at)
	if t.p != nil {
		t.created(i, at)
	}
}

// make takes an unused timer, which is in no list yet.
func (t *timers) make(h flow.Hash) uint32 {
	i := t.freeTmr
	if i == none {
		i = uint32(t.timers.Len)
		t.slot.Grow(&t.timers, 1)
		t.timers.Len++
	} else {
		t.freeTmr = t.timer(i).next
	}
	*t.timer(i) = timer{h: h}
	return i
}

// own gives timer i its key, which is to own its memory, as that does by which the timer is
// known, and its namespace.
func (t *timers) own(i uint32, k, n unsafe.Pointer) {
	t.f.key.Layout().Set(t.keyOf(i), k)
	if !t.f.bare() {
		t.f.ns.Layout().Set(t.nameOf(i), n)
	}
}

// link puts timer i at the end of its time's list.
func (t *timers) link(i uint32, at flow.Time) {
	l := t.listAt(at)
	list := &t.lists[l]
	e := t.timer(i)
	e.list, e.prev, e.next = l, list.tail, none
	if list.tail == none {
		list.head = i
	} else {
		t.timer(list.tail).next = i
	}
	list.tail = i
}

// listAt finds or makes the list of a time that a timer is about to be added to.
func (t *timers) listAt(at flow.Time) uint32 {
	if t.recent != none && t.lists[t.recent].at == at {
		if t.lists[t.recent].head == none {
			t.empty--
		}
		return t.recent
	}
	found, fresh := t.times.ref(timeHash(at), unsafe.Pointer(&at), nil)
	p := (*uint32)(found)
	if fresh {
		i := t.freeList
		if i == none {
			i = uint32(len(t.lists))
			t.lists = append(t.lists, timerList{})
		} else {
			t.freeList = t.lists[i].head
		}
		t.lists[i] = timerList{at: at, head: none, tail: none}
		*p = i
		t.push(due{at, i})
	} else if t.lists[*p].head == none {
		t.empty--
	}
	t.recent = *p
	return *p
}

// timeHash spreads times, which are often multiples of a window's size.
func timeHash(at flow.Time) flow.Hash { return flow.Hash(mum(uint64(at)^mix1, mix2)) }

// Delete removes a timer and reports whether it was there.
func (t *Timers[K, N]) Delete(h flow.Hash, k K, n N, at flow.Time) bool {
	return t.t.delete(h, unsafe.Pointer(&k), unsafe.Pointer(&n), at)
}

func (t *timers) delete(h flow.Hash, k, n unsafe.Pointer, at flow.Time) bool {
	p := (*uint32)(t.known.get(h, k, t.idOf(n, at)))
	if t.p != nil {
		return t.takeBack(h, k, n, at, p)
	}
	if p == nil {
		return false
	}
	i := *p
	t.known.remove(h, k, t.idOf(n, at))
	t.unlink(i)
	if t.lists[t.timer(i).list].head == none {
		t.empty++
	}
	t.release(i)
	t.sweepIfSparse()
	return true
}

// unlink takes timer i out of its list.
func (t *timers) unlink(i uint32) {
	e := t.timer(i)
	l := &t.lists[e.list]
	if e.prev == none {
		l.head = e.next
	} else {
		t.timer(e.prev).next = e.next
	}
	if e.next == none {
		l.tail = e.prev
	} else {
		t.timer(e.next).prev = e.prev
	}
}

// release makes timer i free for use.
func (t *timers) release(i uint32) {
	t.slot.Forget(t.slot.At(t.timers.Data, int(i)), 1)
	*t.timer(i) = timer{list: none, next: t.freeTmr}
	t.freeTmr = i
}

// releaseList forgets a list that is empty and no longer in the heap.
func (t *timers) releaseList(i uint32) {
	at := t.lists[i].at
	t.times.remove(timeHash(at), unsafe.Pointer(&at), nil)
	t.lists[i] = timerList{head: t.freeList}
	t.freeList = i
	if t.recent == i {
		t.recent = none
	}
}

// Next returns the time of the earliest timer.
func (t *Timers[K, N]) Next() (at flow.Time, ok bool) { return t.t.next() }

func (t *timers) next() (at flow.Time, ok bool) {
	if t.p != nil {
		t.near(flow.MaxTime)
	}
	return t.first()
}

// first is Next of the timers that are here.
func (t *timers) first() (at flow.Time, ok bool) {
	for len(t.heap) > 0 {
		top := t.heap[0]
		if t.lists[top.list].head != none {
			return top.at, true
		}
		t.empty--
		t.dropTop()
	}
	return 0, false
}

// Pop removes and returns the earliest timer, if its time is not after upTo.
func (t *Timers[K, N]) Pop(upTo flow.Time) (h flow.Hash, k K, n N, at flow.Time, ok bool) {
	i, at := t.t.take(upTo)
	if i == none {
		return 0, k, n, 0, false
	}
	h, k, n = t.t.timer(i).h, *(*K)(t.t.keyOf(i)), *(*N)(t.t.nameOf(i))
	if t.t.struck(i) {
		remove[K, timerID[N], uint32](&t.t.known, h, k, timerID[N]{n, at})
		t.t.release(i)
	}
	return h, k, n, at, true
}

// take takes the timer that is due first out of its list, if its time is not after upTo.
func (t *timers) take(upTo flow.Time) (i uint32, at flow.Time) {
	if t.p != nil {
		t.near(upTo)
	}
	at, ok := t.first()
	if !ok || at > upTo {
		return none, 0
	}
	l := t.heap[0].list
	i = t.lists[l].head
	t.unlink(i)
	if t.lists[l].head == none {
		t.dropTop()
		t.sweepIfSparse()
	}
	return i, at
}

// struck deletes timer i, which is in no list any more. It reports that it need not be known.
func (t *timers) struck(i uint32) (forget bool) { return t.p == nil || t.strike(i) }

// Len returns the number of timers. With a disk-backed store it may be an overestimate, because a timer that is added
// again while it is on disk can be counted twice.
func (t *Timers[K, N]) Len() int { return int(t.t.Entries()) }

// Each calls f for every timer, in any order, until f returns false. f must not call methods of t. With a disk-backed
// store, Each scans the whole state on disk.
func (t *Timers[K, N]) Each(f func(h flow.Hash, k K, n N, at flow.Time) bool) {
	t.t.each(func(h flow.Hash, k, n unsafe.Pointer, at flow.Time) bool { return f(h, *(*K)(k), *(*N)(n), at) })
}

func (t *timers) each(f func(h flow.Hash, k, n unsafe.Pointer, at flow.Time) bool) {
	if t.p != nil {
		t.eachPaged(f)
		return
	}
	t.known.each(func(h flow.Hash, e unsafe.Pointer) bool {
		i := *(*uint32)(t.known.valueOf(e))
		return f(h, t.keyOf(i), t.nameOf(i), *(*flow.Time)(unsafe.Add(t.known.nameOf(e), t.atAt)))
	})
}

// Resident returns the store's byte-level view of the state.
func (t *Timers[K, N]) Resident() Paged { return &t.t }

// Bytes is the memory that the timers take, without what keys point to; that is
// estimated and added if the store has a disk.
func (t *timers) Bytes() int64 {
	return t.known.bytes + t.times.bytes + t.p.memory() +
		int64(t.timers.Cap)*int64(t.slot.Size) +
		int64(cap(t.lists))*int64(unsafe.Sizeof(timerList{})) +
		int64(cap(t.heap))*int64(unsafe.Sizeof(due{}))
}

// Descriptor says which state this is.
func (t *timers) Descriptor() Descriptor { return t.f.desc }
