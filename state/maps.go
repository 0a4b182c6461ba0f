package state

import (
	"reflect"
	"unsafe"

	"github.com/weirflow/weir/flow"
)

// Maps holds a map per key. An empty map is the same as no map.
type Maps[K, U comparable, V any] struct{ m submaps }

// submaps is Maps for whoever does not know the types: addresses take the place of keys and
// values. The store sees it.
type submaps struct {
	t       table // of submaps
	f       format
	pairs   *pairs
	paged   *shape    // of a table of *pagedMap
	n       int       // entries of all maps
	spilled int64     // bytes of the maps themselves
	p       *mapPages // in place of all that, if the store has a disk
}

// NewMaps declares a map state in s. It rejects types that cannot be encoded.
func NewMaps[K, U comparable, V any](s Store, d Descriptor) (*Maps[K, U, V], error) {
	m := &Maps[K, U, V]{}
	if err := m.m.init(d, typesOf[K, U, V](), opening{}); err != nil {
		return nil, err
	}
	return m, s.Register(&m.m)
}

// init makes maps that read older values as o says. They are not registered yet.
func (m *submaps) init(d Descriptor, t types, o opening) (err error) {
	d.Kind = KindMap
	if m.f, err = newFormat(d, t); err != nil {
		return err
	}
	m.f.opening = o
	if m.pairs, err = pairsOf(t.ns, t.value); err != nil {
		return err
	}
	none := reflect.TypeFor[struct{}]()
	of, err := shapeOf(t.key, none, reflect.TypeFor[submap]())
	if err != nil {
		return err
	}
	m.t.init(of, false)
	m.paged, err = shapeOf(t.key, none, reflect.TypeFor[*pagedMap]())
	return err
}

// Get returns the value of u in k's map.
func (m *Maps[K, U, V]) Get(h flow.Hash, k K, u U) (v V, ok bool) {
	return getIn[K, U, V](&m.m, h, k, u)
}

// Put sets the value of u in k's map.
func (m *Maps[K, U, V]) Put(h flow.Hash, k K, u U, v V) { putIn(&m.m, h, k, u, v) }

// Delete removes u from k's map and reports whether it was there.
func (m *Maps[K, U, V]) Delete(h flow.Hash, k K, u U) bool {
	return m.m.delete(h, unsafe.Pointer(&k), unsafe.Pointer(&u))
}

// Each calls f for the entries of k's map, in any order, until f returns false. f must not call methods of m other than
// Get. With a disk-backed store, a map that does not fit in the memory budget is read in chunks.
func (m *Maps[K, U, V]) Each(h flow.Hash, k K, f func(u U, v V) bool) {
	m.m.each(h, unsafe.Pointer(&k), func(u, v unsafe.Pointer) bool { return f(*(*U)(u), *(*V)(v)) })
}

// Len returns the number of entries in k's map. A disk-backed store may have to read them, as for Each.
func (m *Maps[K, U, V]) Len(h flow.Hash, k K) int { return m.m.len(h, unsafe.Pointer(&k)) }

// Clear removes k's map. A disk-backed store deletes the entries one by one.
func (m *Maps[K, U, V]) Clear(h flow.Hash, k K) { m.m.clear(h, unsafe.Pointer(&k)) }

// EachKey calls f for every key that has a map, in any order, until f returns false. f must not modify m. With a
// disk-backed store, EachKey scans the whole state on disk.
func (m *Maps[K, U, V]) EachKey(f func(h flow.Hash, k K) bool) {
	m.m.eachKey(func(h flow.Hash, k unsafe.Pointer) bool { return f(h, *(*K)(k)) })
}

// Resident returns the store's byte-level view of the state.
func (m *Maps[K, U, V]) Resident() Paged { return &m.m }

// of returns k's map, nil if there is none.
func (m *submaps) of(h flow.Hash, k unsafe.Pointer) *submap { return (*submap)(m.t.get(h, k, nil)) }

// get copies the value of u in k's map to v.
func (m *submaps) get(h flow.Hash, k, u, v unsafe.Pointer) bool {
	if m.p != nil {
		s, i := m.p.look(h, k, u)
		return m.p.get(h, k, u, v, s, i)
	}
	if s := m.of(h, k); s != nil {
		if i := m.pairs.find(s, u); i >= 0 {
			_, found := m.pairs.entry(s, i)
			m.pairs.value.Set(v, found)
			return true
		}
	}
	return false
}

func (m *submaps) put(h flow.Hash, k, u, v unsafe.Pointer) {
	if m.p != nil {
		s, i := m.p.look(h, k, u)
		m.p.set(h, k, u, v, s, i)
		return
	}
	p, _ := m.t.ref(h, k, nil)
	s := (*submap)(p)
	if i := m.pairs.find(s, u); i >= 0 {
		_, old := m.pairs.entry(s, i)
		m.pairs.value.Set(old, v)
		return
	}
	m.add(s, u, v)
}

// add puts an entry that is not there into a map.
func (m *submaps) add(s *submap, u, v unsafe.Pointer) {
	before := m.pairs.bytes(s)
	m.pairs.append(s, u, v, false)
	m.n++
	m.spilled += m.pairs.bytes(s) - before
}

func (m *submaps) delete(h flow.Hash, k, u unsafe.Pointer) bool {
	if m.p != nil {
		s, i := m.p.look(h, k, u)
		return m.p.remove(h, k, u, s, i)
	}
	s := m.of(h, k)
	if s == nil {
		return false
	}
	i := m.pairs.find(s, u)
	if i < 0 {
		return false
	}
	before := m.pairs.bytes(s)
	m.pairs.remove(s, i)
	m.n--
	m.spilled += m.pairs.bytes(s) - before
	if s.entries.Len == 0 {
		m.clear(h, k)
	}
	return true
}

func (m *submaps) each(h flow.Hash, k unsafe.Pointer, f func(u, v unsafe.Pointer) bool) {
	if m.p != nil {
		m.p.each(h, k, f)
		return
	}
	s := m.of(h, k)
	if s == nil {
		return
	}
	for i := range s.entries.Len {
		if !f(m.pairs.entry(s, i)) {
			return
		}
	}
}

func (m *submaps) len(h flow.Hash, k unsafe.Pointer) int {
	if m.p != nil {
		return m.p.count(h, k)
	}
	if s := m.of(h, k); s != nil {
		return s.entries.Len
	}
	return 0
}

func (m *submaps) clear(h flow.Hash, k unsafe.Pointer) {
	if m.p != nil {
		m.p.clear(h, k)
		return
	}
	if s := m.of(h, k); s != nil {
		m.n -= s.entries.Len
		m.spilled -= m.pairs.bytes(s)
		m.t.remove(h, k, nil)
	}
}

func (m *submaps) eachKey(f func(h flow.Hash, k unsafe.Pointer) bool) {
	if m.p != nil {
		m.p.eachKey(f)
		return
	}
	m.t.each(func(h flow.Hash, e unsafe.Pointer) bool { return f(h, e) })
}
