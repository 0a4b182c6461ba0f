package state

import (
	"math/bits"
	"unsafe"

	"github.com/weirflow/weir/flow"
)

// This is what a program's own types add to tables: to look for a key, and to put one into its
// slot, are a few instructions where the type is known. They are instantiated for each pair of
// a key's and a namespace's type, but not for those of values; what happens once an entry
// is found, or is not, is the table's. Functions, not methods: the compiler makes all
// methods of a generic type as soon as the type is mentioned.

// slot is the beginning of a table's slot.
type slot[K, N comparable, V any] struct {
	k K
	n N
	v V
}

// placeOf is [shape] place.
func placeOf[N comparable](t *table, h flow.Hash, n N) uint64 {
	switch {
	case unsafe.Sizeof(n) == 0:
		return uint64(h)
	case unsafe.Sizeof(n) == 8 && t.words == 1:
		return uint64(h) ^ mum(*(*uint64)(unsafe.Pointer(&n))^mix1, mix2)
	}
	return uint64(h) ^ t.mixed(unsafe.Pointer(&n))
}

// slotAt is slot i of a segment.
func slotAt[K, N comparable, V any](s *segment, i uint64) *slot[K, N, V] {
	var one slot[K, N, V]
	return (*slot[K, N, V])(unsafe.Add(s.slots, uintptr(i)*unsafe.Sizeof(one)))
}

// find returns the entry's segment and slot, or a nil segment.
func find[K, N comparable, V any](t *table, h flow.Hash, k K, n N) (*segment, uint64, *slot[K, N, V]) {
	p := placeOf(t, h, n)
	s := t.dir[p>>1>>(t.shift&63)]
	t.touch(s, p)
	tag := tagOf(p)
	for i := p & s.mask; ; i = (i + 8) & s.mask {
		g := s.group(i)
		for m := same(g, tag); m != 0; m &= m - 1 {
			j := (i + uint64(bits.TrailingZeros64(m))>>3) & s.mask
			if e := slotAt[K, N, V](s, j); e.k == k && e.n == n {
				return s, j, e
			}
		}
		if ^g&highs != 0 {
			if t.floats {
				return findByParts[K, N, V](t, h, k, n)
			}
			return nil, 0, nil
		}
	}
}

// findByParts is find where == may have missed the entry, as it does a key with a NaN.
func findByParts[K, N comparable, V any](t *table, h flow.Hash, k K, n N) (*segment, uint64, *slot[K, N, V]) {
	s, i := t.find(h, unsafe.Pointer(&k), unsafe.Pointer(&n))
	if s == nil {
		return nil, 0, nil
	}
	return s, i, slotAt[K, N, V](s, i)
}

// refByParts is ref where == may have missed the entry.
func refByParts[K, N comparable, V any](t *table, h flow.Hash, k K, n N) (v *V, fresh bool) {
	p, fresh := t.ref(h, unsafe.Pointer(&k), unsafe.Pointer(&n))
	return (*V)(p), fresh
}

// get returns the entry's value, or nil.
func get[K, N comparable, V any](t *table, h flow.Hash, k K, n N) *V {
	s, i, e := find[K, N, V](t, h, k, n)
	if t.pages != nil {
		return (*V)(t.read(h, unsafe.Pointer(&k), unsafe.Pointer(&n), s, i))
	}
	if e == nil {
		return nil
	}
	return &e.v
}

// ref returns the entry's value, which is new and zero if fresh.
func ref[K, N comparable, V any](t *table, h flow.Hash, k K, n N) (v *V, fresh bool) {
	p := placeOf(t, h, n)
	s := t.dir[p>>1>>(t.shift&63)]
	t.touch(s, p)
	tag := tagOf(p)
	for i := p & s.mask; ; i = (i + 8) & s.mask {
		g := s.group(i)
		for m := same(g, tag); m != 0; m &= m - 1 {
			j := (i + uint64(bits.TrailingZeros64(m))>>3) & s.mask
			if e := slotAt[K, N, V](s, j); e.k == k && e.n == n {
				if t.pages != nil && !t.pages.changed(s.marks[j]) {
					p, fresh := t.change(s, j)
					return (*V)(p), fresh
				}
				return &e.v, false
			}
		}
		if ^g&highs != 0 {
			if t.floats {
				return refByParts[K, N, V](t, h, k, n)
			}
			if t.pages != nil {
				p, fresh := t.fetch(p, h, unsafe.Pointer(&k), unsafe.Pointer(&n))
				return (*V)(p), fresh
			}
			s, j := t.insert(p, h)
			e := slotAt[K, N, V](s, j)
			e.k = k
			e.n = n
			ownStrings(unsafe.Pointer(e), t.strings)
			return &e.v, true
		}
	}
}

// remove deletes an entry.
func remove[K, N comparable, V any](t *table, h flow.Hash, k K, n N) bool {
	s, i, _ := find[K, N, V](t, h, k, n)
	return t.removeFound(h, unsafe.Pointer(&k), unsafe.Pointer(&n), s, i)
}

// next is ref for record i of a batch, of which [table] look finds some at a time.
func next[K, N comparable, V any](t *table, i int, hashes []flow.Hash, k K, n N) (v *V, fresh bool) {
	if i%burst == 0 {
		t.step(i, hashes, unsafe.Pointer(&n))
	}
	if e := (*slot[K, N, V])(t.sight.slots[uint(i)%seen]); e != nil && e.k == k && e.n == n {
		return &e.v, false
	}
	return ref[K, N, V](t, hashes[i], k, n)
}
