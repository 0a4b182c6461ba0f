package state

import (
	"reflect"
	"unsafe"

	"github.com/weirflow/weir/flow"
)

// Current is the current key, to which state handles are scoped. The operator sets it before each call to user code.
type Current[K comparable] struct {
	Hash flow.Hash
	Key  K
}

// Value is a value state, scoped to the current key.
type Value[V any] interface {
	Get() (v V, ok bool)
	Set(v V)
	Clear()
}

// List is a list state, scoped to the current key.
type List[V any] interface {
	// Get returns the list in insertion order. The slice is read-only, and valid until the next call on the state.
	Get() []V
	Append(v ...V)
	// Set replaces the list with a copy of v.
	Set(v []V)
	Clear()
}

// Map is a map state, scoped to the current key.
type Map[U comparable, V any] interface {
	Get(u U) (v V, ok bool)
	Set(u U, v V)
	// Delete removes u and reports whether it was present.
	Delete(u U) bool
	// Each calls f for every entry, in any order, until f returns false. f must not modify the map.
	Each(f func(u U, v V) bool)
	Len() int
	Clear()
}

// Reducing folds values of the current key into one of the same type.
type Reducing[V any] interface {
	Add(v V)
	Get() (v V, ok bool)
	Clear()
}

// Aggregating folds values of the current key into an accumulator.
type Aggregating[In, Out any] interface {
	Add(v In)
	// Get returns the result, and false if nothing was added.
	Get() (v Out, ok bool)
	Clear()
}

// held is a state of one value by key, of which handles see that of the current key. It knows
// no types, so that a handle is little more than a conversion.
type held struct {
	hash *flow.Hash
	key  unsafe.Pointer
	c    *cells
	e    *expiring // in place of c, where there is a time to live
	l    *lists    // beside c, where values are lists
}

func (h *held) clear() {
	switch {
	case h.e != nil:
		h.e.t.remove(*h.hash, h.key, nil)
	case h.l != nil:
		h.l.delete(*h.hash, h.key)
	default:
		h.c.t.remove(*h.hash, h.key, nil)
	}
}

// newHeld registers values of type t.value, with a time to live or without.
func newHeld(s Store, d Descriptor, hash *flow.Hash, key unsafe.Pointer, t types, o *options) (*held, error) {
	h := &held{hash: hash, key: key}
	return h, h.declare(s, d, t, o)
}

func (h *held) declare(s Store, d Descriptor, t types, o *options) error {
	open := o.reader(t.value, d.Kind == KindList)
	if o.ttl.After > 0 {
		if d.Kind == KindList {
			if err := checkList(d, t.value); err != nil {
				return err
			}
		}
		t.value = t.stamped
		h.e = &expiring{}
		return h.e.declare(s, d, t, open)
	}
	if d.Kind == KindList {
		h.l = &lists{}
		h.c = &h.l.cells
		return h.l.declare(s, d, t, o)
	}
	h.c = &cells{}
	if err := h.c.init(d, t, open); err != nil {
		return err
	}
	return s.Register(h.c)
}

// heldTypes are those of values by key, plain and with a time to live.
func heldTypes[K comparable, V any]() types {
	t := typesOf[K, struct{}, V]()
	t.stamped = reflect.TypeFor[stamped[V]]()
	return t
}

// heldValue returns the value for reading, or nil.
func heldValue[K comparable, V any](h *held, cur *Current[K]) *V {
	if h.c != nil {
		return get[K, struct{}, V](&h.c.t, cur.Hash, cur.Key, struct{}{})
	}
	return (*V)(h.e.find(cur.Hash, h.key))
}

// heldRef returns the value for changing, which is new and zero if fresh.
func heldRef[K comparable, V any](h *held, cur *Current[K]) (v *V, fresh bool) {
	if h.c != nil {
		return ref[K, struct{}, V](&h.c.t, cur.Hash, cur.Key, struct{}{})
	}
	p, fresh := h.e.ref(cur.Hash, h.key)
	return (*V)(p), fresh
}

type valueHandle[K comparable, V any] struct {
	cur *Current[K]
	h   *held
}

// NewValue declares a value state in s and returns a handle that is scoped to the key in cur.
func NewValue[K comparable, V any](s Store, d Descriptor, cur *Current[K], o Options[V]) (Value[V], error) {
	h, err := newValues[K, V](s, d, cur, &o)
	if err != nil {
		return nil, err
	}
	return valueHandle[K, V]{cur, h}, nil
}

func newValues[K comparable, V any](s Store, d Descriptor, cur *Current[K], o *Options[V]) (*held, error) {
	all, err := checked(o)
	if err != nil {
		return nil, err
	}
	d.Kind = KindValue
	d.Former = o.Former
	return newHeld(s, d, &cur.Hash, unsafe.Pointer(&cur.Key), heldTypes[K, V](), &all)
}

func (b valueHandle[K, V]) Get() (v V, ok bool) {
	if p := heldValue[K, V](b.h, b.cur); p != nil {
		return *p, true
	}
	return v, false
}

func (b valueHandle[K, V]) Set(v V) {
	p, _ := heldRef[K, V](b.h, b.cur)
	*p = v
}

func (b valueHandle[K, V]) Clear() { b.h.clear() }

type reducingHandle[K comparable, V any] struct {
	valueHandle[K, V]
	reduce func(a, b V) V
}

// NewReducing declares a reducing state. reduce is called with the accumulated value and the added value, and must not
// use the handle.
func NewReducing[K comparable, V any](s Store, d Descriptor, cur *Current[K], o Options[V], reduce func(a, b V) V) (Reducing[V], error) {
	h, err := newValues[K, V](s, d, cur, &o)
	if err != nil {
		return nil, err
	}
	return reducingHandle[K, V]{valueHandle[K, V]{cur, h}, reduce}, nil
}

func (b reducingHandle[K, V]) Add(v V) {
	p, fresh := heldRef[K, V](b.h, b.cur)
	if fresh {
		*p = v
	} else {
		*p = b.reduce(*p, v)
	}
}

type aggregatingHandle[K comparable, Acc, In, Out any] struct {
	cur    *Current[K]
	h      *held
	add    func(*Acc, In)
	result func(*Acc) Out
}

// NewAggregating declares an accumulator for each key. A new accumulator is zero. add and
// result must not use the handle.
func NewAggregating[K comparable, Acc, In, Out any](s Store, d Descriptor, cur *Current[K], o Options[Acc],
	add func(*Acc, In), result func(*Acc) Out) (Aggregating[In, Out], error) {
	h, err := newValues[K, Acc](s, d, cur, &o)
	if err != nil {
		return nil, err
	}
	return aggregatingHandle[K, Acc, In, Out]{cur, h, add, result}, nil
}

func (b aggregatingHandle[K, Acc, In, Out]) Add(v In) {
	p, _ := heldRef[K, Acc](b.h, b.cur)
	b.add(p, v)
}

func (b aggregatingHandle[K, Acc, In, Out]) Get() (v Out, ok bool) {
	if p := heldValue[K, Acc](b.h, b.cur); p != nil {
		return b.result(p), true
	}
	return v, false
}

func (b aggregatingHandle[K, Acc, In, Out]) Clear() { b.h.clear() }

type listHandle[K comparable, V any] struct {
	cur *Current[K]
	h   *held
}

// NewList declares a list state in s and returns a handle that is scoped to the key in cur. A TTL applies to the list
// as a whole.
func NewList[K comparable, V any](s Store, d Descriptor, cur *Current[K], o Options[V]) (List[V], error) {
	all, err := checked(&o)
	if err != nil {
		return nil, err
	}
	d.Kind = KindList
	d.Former = o.Former
	h, err := newHeld(s, d, &cur.Hash, unsafe.Pointer(&cur.Key), heldTypes[K, []V](), &all)
	if err != nil {
		return nil, err
	}
	return listHandle[K, V]{cur, h}, nil
}

func (b listHandle[K, V]) Get() []V {
	if p := heldValue[K, []V](b.h, b.cur); p != nil {
		return *p
	}
	return nil
}

func (b listHandle[K, V]) Append(v ...V) {
	if len(v) > 0 {
		p, _ := heldRef[K, []V](b.h, b.cur)
		appendTo(p, v, b.h.l)
	}
}

func (b listHandle[K, V]) Set(v []V) {
	if len(v) == 0 {
		b.Clear()
		return
	}
	p, _ := heldRef[K, []V](b.h, b.cur)
	replace(p, v, b.h.l)
}

func (b listHandle[K, V]) Clear() { b.h.clear() }
