package state

import (
	"reflect"
	"unsafe"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/flow/layout"
)

// Untyped is the non-generic form of [Cells]: it takes and returns the addresses of keys, namespaces and values, so an
// operator that uses it is compiled only once. The address of a zero-size namespace may be nil.
type Untyped struct{ c cells }

// NewUntyped declares a value state in s.
func NewUntyped(s Store, d Descriptor, key, namespace, value reflect.Type) (*Untyped, error) {
	c := &Untyped{}
	if err := c.c.declare(s, d, types{key: key, ns: namespace, value: value}); err != nil {
		return nil, err
	}
	return c, nil
}

// Find returns the address of the value, or nil. See [Cells.Find].
func (c *Untyped) Find(h flow.Hash, k, n unsafe.Pointer) unsafe.Pointer { return c.c.t.get(h, k, n) }

// Ref returns the address of the value for update in place. See [Cells.Ref].
func (c *Untyped) Ref(h flow.Hash, k, n unsafe.Pointer) (v unsafe.Pointer, fresh bool) {
	return c.c.t.ref(h, k, n)
}

// Held returns the address of the value for update in place if there is one, or nil.
func (c *Untyped) Held(h flow.Hash, k, n unsafe.Pointer) unsafe.Pointer { return c.c.t.held(h, k, n) }

// RefOf is a faster form of [Untyped.Ref] for callers that know the types.
func RefOf[K, N comparable, V any](c *Untyped, h flow.Hash, k K, n N) (v *V, fresh bool) {
	return ref[K, N, V](&c.c.t, h, k, n)
}

// NextOf is the equivalent of [Cells.Next] for an Untyped.
func NextOf[K, N comparable, V any](c *Untyped, i int, hashes []flow.Hash, k K, n N) (v *V, fresh bool) {
	return next[K, N, V](&c.c.t, i, hashes, k, n)
}

// Ahead prefetches values. See [Cells.Ahead].
func (c *Untyped) Ahead(hashes []flow.Hash, n unsafe.Pointer) { c.c.t.ahead(hashes, n) }

// Delete removes the value and reports whether there was one.
func (c *Untyped) Delete(h flow.Hash, k, n unsafe.Pointer) bool { return c.c.t.remove(h, k, n) }

// Each calls f for every value, in any order, until f returns false. See [Cells.Each].
func (c *Untyped) Each(f func(h flow.Hash, k, n, v unsafe.Pointer) bool) {
	t := &c.c.t
	t.each(func(h flow.Hash, e unsafe.Pointer) bool { return f(h, e, t.nameOf(e), t.valueOf(e)) })
}

// Empty calls f for every value, in any order, and removes all values. f must not use c. If again is true, the memory
// is retained for reuse by the same number of values. With a disk-backed store, Empty scans the whole state on disk.
func (c *Untyped) Empty(again bool, f func(h flow.Hash, k, n, v unsafe.Pointer)) {
	t := &c.c.t
	t.empty(again, func(h flow.Hash, e unsafe.Pointer) { f(h, e, t.nameOf(e), t.valueOf(e)) })
}

// Len returns the number of values.
func (c *Untyped) Len() int { return c.c.t.len() }

// UntypedTimers is the non-generic form of [Timers], as [Untyped] is of Cells.
type UntypedTimers struct{ t timers }

// NewUntypedTimers declares a timer state in s.
func NewUntypedTimers(s Store, d Descriptor, key, namespace reflect.Type) (*UntypedTimers, error) {
	t := &UntypedTimers{}
	if err := t.t.declare(s, d, types{key: key, ns: namespace, value: reflect.TypeFor[uint64]()}); err != nil {
		return nil, err
	}
	return t, nil
}

// Add registers a timer, if it is not there already.
func (t *UntypedTimers) Add(h flow.Hash, k, n unsafe.Pointer, at flow.Time) { t.t.add(h, k, n, at) }

// Next returns the time of the earliest timer.
func (t *UntypedTimers) Next() (at flow.Time, ok bool) { return t.t.next() }

// Pop removes the earliest timer, if its time is not after upTo, and copies its key and namespace to k and n.
func (t *UntypedTimers) Pop(upTo flow.Time, k, n unsafe.Pointer) (h flow.Hash, at flow.Time, ok bool) {
	i, at := t.t.take(upTo)
	if i == none {
		return 0, 0, false
	}
	h = t.t.timer(i).h
	t.t.f.key.Layout().Set(k, t.t.keyOf(i))
	if !t.t.f.bare() {
		t.t.f.ns.Layout().Set(n, t.t.nameOf(i))
	}
	if t.t.struck(i) {
		t.t.known.remove(h, k, t.t.idOf(n, at))
		t.t.release(i)
	}
	return h, at, true
}

// Len returns the number of timers. See [Timers.Len].
func (t *UntypedTimers) Len() int { return int(t.t.Entries()) }

// OwnAt returns a function that replaces the strings in the value of type t at p with copies. See [Own].
func OwnAt(t reflect.Type) func(p unsafe.Pointer) {
	offsets := layout.Strings(t)
	return func(p unsafe.Pointer) { ownStrings(p, offsets) }
}
