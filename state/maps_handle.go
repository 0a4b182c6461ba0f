package state

import (
	"reflect"
	"unsafe"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/flow/layout"
)

// mapHandle is the map of the current key.
type mapHandle[K, U comparable, V any] struct {
	cur *Current[K]
	m   *heldMap
}

// heldMap is maps as handles see them: with a time to live or without.
type heldMap struct {
	hash *flow.Hash
	key  unsafe.Pointer
	m    *submaps
	e    *expiringMaps // nil where there is no time to live
}

// NewMap declares a map state in s and returns a handle that is scoped to the key in cur. A TTL applies to each entry
// separately.
func NewMap[K, U comparable, V any](s Store, d Descriptor, cur *Current[K], o Options[V]) (Map[U, V], error) {
	all, err := checked(&o)
	if err != nil {
		return nil, err
	}
	d.Former = o.Former
	t := typesOf[K, U, V]()
	t.stamped = reflect.TypeFor[stamped[V]]()
	m := &heldMap{hash: &cur.Hash, key: unsafe.Pointer(&cur.Key)}
	if err := m.declare(s, d, t, &all); err != nil {
		return nil, err
	}
	return mapHandle[K, U, V]{cur, m}, nil
}

func (b *heldMap) declare(s Store, d Descriptor, t types, o *options) error {
	open := o.reader(t.value, false)
	if o.ttl.After == 0 {
		b.m = &submaps{}
		if err := b.m.init(d, t, open); err != nil {
			return err
		}
		return s.Register(b.m)
	}
	e := &expiringMaps{life: o.life(), plain: layout.Of(t.value)}
	t.value = t.stamped
	if err := e.init(d, t, open); err != nil {
		return err
	}
	e.scratch = e.pairs.value.Make(1)
	e.swept = sweptMaps{m: &e.submaps, scratch: e.pairs.value.Make(1)}
	b.m = &e.submaps
	b.e = e
	return s.Register(e)
}

func (b mapHandle[K, U, V]) Get(u U) (v V, ok bool) {
	if b.m.e == nil {
		return getIn[K, U, V](b.m.m, b.cur.Hash, b.cur.Key, u)
	}
	ok = b.m.e.get(b.cur.Hash, b.m.key, unsafe.Pointer(&u), unsafe.Pointer(&v))
	return v, ok
}

func (b mapHandle[K, U, V]) Set(u U, v V) {
	if b.m.e == nil {
		putIn(b.m.m, b.cur.Hash, b.cur.Key, u, v)
		return
	}
	b.m.e.put(b.cur.Hash, b.m.key, unsafe.Pointer(&u), unsafe.Pointer(&v))
}

func (b mapHandle[K, U, V]) Delete(u U) bool { return b.m.delete(unsafe.Pointer(&u)) }
func (b mapHandle[K, U, V]) Len() int        { return b.m.len() }
func (b mapHandle[K, U, V]) Clear()          { b.m.m.clear(*b.m.hash, b.m.key) }

func (b mapHandle[K, U, V]) Each(f func(U, V) bool) {
	b.m.each(func(u, v unsafe.Pointer) bool { return f(*(*U)(u), *(*V)(v)) })
}

func (b *heldMap) delete(u unsafe.Pointer) bool {
	if b.e != nil {
		return b.e.delete(*b.hash, b.key, u)
	}
	return b.m.delete(*b.hash, b.key, u)
}

func (b *heldMap) len() int {
	if b.e != nil {
		return b.e.len(*b.hash, b.key)
	}
	return b.m.len(*b.hash, b.key)
}

func (b *heldMap) each(f func(u, v unsafe.Pointer) bool) {
	if b.e != nil {
		b.e.each(*b.hash, b.key, f)
		return
	}
	b.m.each(*b.hash, b.key, f)
}
