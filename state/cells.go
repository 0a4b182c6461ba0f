package state

import (
	"unsafe"

	"github.com/weirflow/weir/flow"
)

// Cells is a value state: it holds typed values by key and namespace. The namespace is a window for window state, and
// struct{}, which has no overhead, for plain keyed state.
//
// All methods take the hash of the key, which the caller has already computed with flow/keyhash.
type Cells[K, N comparable, V any] struct{ c cells }

// cells is Cells for whoever does not know the types: addresses take the place of keys,
// namespaces and values. The store sees it.
type cells struct {
	t table
	f format
}

// NewCells declares a value state in s. It rejects types that cannot be encoded.
func NewCells[K, N comparable, V any](s Store, d Descriptor) (*Cells[K, N, V], error) {
	c := &Cells[K, N, V]{}
	if err := c.c.declare(s, d, typesOf[K, N, V]()); err != nil {
		return nil, err
	}
	return c, nil
}

func (c *cells) declare(s Store, d Descriptor, t types) error {
	d.Kind = KindValue
	if err := c.init(d, t, opening{}); err != nil {
		return err
	}
	return s.Register(c)
}

// init makes cells that read older values as o says. They are not registered yet.
func (c *cells) init(d Descriptor, t types, o opening) (err error) {
	if c.f, err = newFormat(d, t); err != nil {
		return err
	}
	c.f.opening = o
	c.t.init(c.f.shape, true)
	return nil
}

// Find returns the value, or nil if there is none. The value is read-only, and valid until the next call on c.
func (c *Cells[K, N, V]) Find(h flow.Hash, k K, n N) *V {
	return get[K, N, V](&c.c.t, h, k, n)
}

// Ref returns the value for an in-place update; it is valid until the next call on c. If there was no value, Ref
// creates a zero value and fresh is true.
func (c *Cells[K, N, V]) Ref(h flow.Hash, k K, n N) (v *V, fresh bool) {
	return ref[K, N, V](&c.c.t, h, k, n)
}

// Next is [Cells.Ref] for record i of a batch whose keys have the given hashes. It must be called for every record in
// order, starting at 0. It looks up many keys together, which is faster, especially for state that is larger than the
// CPU caches.
func (c *Cells[K, N, V]) Next(i int, hashes []flow.Hash, k K, n N) (v *V, fresh bool) {
	return next[K, N, V](&c.c.t, i, hashes, k, n)
}

// Ahead prefetches the values for the given hashes. It affects only performance, for state that is larger than the CPU
// caches. If the values will be modified, [Cells.Next] is more effective.
func (c *Cells[K, N, V]) Ahead(hashes []flow.Hash, n N) { c.c.t.ahead(hashes, unsafe.Pointer(&n)) }

// Put sets the value.
func (c *Cells[K, N, V]) Put(h flow.Hash, k K, n N, v V) {
	p, _ := c.Ref(h, k, n)
	*p = v
}

// Delete removes the value and reports whether there was one.
func (c *Cells[K, N, V]) Delete(h flow.Hash, k K, n N) bool {
	return remove[K, N, V](&c.c.t, h, k, n)
}

// Len returns the number of values.
func (c *Cells[K, N, V]) Len() int { return c.c.t.len() }

// Each calls f for every value, in any order, until f returns false. f must not modify the value or call methods of c.
// With a disk-backed store, Each scans the whole state on disk.
func (c *Cells[K, N, V]) Each(f func(h flow.Hash, k K, n N, v *V) bool) {
	t := &c.c.t
	t.each(func(h flow.Hash, e unsafe.Pointer) bool {
		return f(h, *(*K)(e), *(*N)(t.nameOf(e)), (*V)(t.valueOf(e)))
	})
}

// Resident returns the store's byte-level view of the state.
func (c *Cells[K, N, V]) Resident() Paged { return &c.c }
