package ordered

import (
	"reflect"
	"unsafe"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/flow/layout"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/state"
)

// Multisets is a keyed state that holds a sorted multiset per key. An empty multiset takes no space.
type Multisets struct {
	roots    *state.Untyped // string -> []byte
	pages    *state.Cells[string, int64, []byte]
	path     []pathEntry // from the root to the leaf that is being modified
	spare    page        // the memory of a deleted root
	accesses int64
}

// pathEntry is an internal page on the path to a leaf, with the index of the child that the path follows.
type pathEntry struct {
	number int64
	page   page
	index  int
}

// States returns the states that [Open] declares for a name, for the operator's description in the job graph.
func States(name string) []graph.State {
	return []graph.State{
		{Name: name + " roots", Kind: "value", Key: "string", Value: "[]uint8"},
		{Name: name + " pages", Kind: "value", Key: "string", Value: "[]uint8"},
	}
}

// Open declares the multisets of an operator in a store.
func Open(store state.Store, operator flow.OperatorID, name string) (m *Multisets, err error) {
	m = &Multisets{}
	states := States(name)
	m.roots, err = state.NewUntyped(store, state.Descriptor{Operator: operator, Name: states[0].Name},
		reflect.TypeFor[string](), reflect.TypeFor[struct{}](), reflect.TypeFor[[]byte]())
	if err != nil {
		return nil, err
	}
	m.pages, err = state.NewCells[string, int64, []byte](store, state.Descriptor{Operator: operator, Name: states[1].Name})
	return m, err
}

// Of returns the multiset of a key, without accessing the state. The result caches the root page, so it must not be
// used after another Set has modified the same key, nor after the current batch.
func (m *Multisets) Of(h flow.Hash, key string) Set { return Set{m: m, hash: h, key: key} }

// Prefetch loads the root pages' hash table entries into the CPU cache. It affects only performance.
func (m *Multisets) Prefetch(hashes []flow.Hash) { m.roots.Ahead(hashes, nil) }

// Pages returns the number of stored pages of all keys.
func (m *Multisets) Pages() int { return m.roots.Len() + m.pages.Len() }

// Accesses returns the number of page reads and writes so far. It measures the cost of an algorithm without a clock.
func (m *Multisets) Accesses() int64 { return m.accesses }

// Each calls f for the multiset of each key, in any order, until f returns an error. f must only read that multiset,
// and must not access another key of m.
func (m *Multisets) Each(f func(*Set) error) (err error) {
	var s Set
	m.roots.Each(func(h flow.Hash, key, _, root unsafe.Pointer) bool {
		s = Set{m: m, hash: h, key: *(*string)(key), root: *(*page)(root)}
		err = f(&s)
		return err == nil
	})
	return err
}

// rootNumber is the page number of a root.
const rootNumber = 0

// load returns a page for reading.
func (s *Set) load(number int64) page {
	if number == rootNumber && s.root != nil {
		return s.root
	}
	s.m.accesses++
	var stored *[]byte
	if number == rootNumber {
		stored = (*[]byte)(s.m.roots.Find(s.hash, layout.NoEscape(unsafe.Pointer(&s.key)), nil))
	} else {
		stored = s.m.pages.Find(s.hash, s.key, number)
	}
	p := emptyLeaf
	if stored != nil && *stored != nil {
		p = *stored
	}
	if number == rootNumber {
		s.root = p
	}
	return p
}

// modify marks a page as modified, and returns the place where it is stored. That is valid until the next access.
func (s *Set) modify(number int64) *page {
	s.m.accesses++
	var stored *[]byte
	if number == rootNumber {
		stored, _ = state.RefOf[string, struct{}, []byte](s.m.roots, s.hash, s.key, struct{}{})
	} else {
		stored, _ = s.m.pages.Ref(s.hash, s.key, number)
	}
	if *stored == nil {
		*stored = emptyLeaf
	}
	if number == rootNumber {
		s.root = *stored
	}
	return (*page)(stored)
}

// store replaces a page.
func (s *Set) store(number int64, p page) { s.update(number, s.modify(number), p) }

// update replaces a page at the place that modify has returned.
func (s *Set) update(number int64, stored *page, p page) {
	*stored = p
	if number == rootNumber {
		s.root = p
	}
}

// delete removes a page.
func (s *Set) delete(number int64) {
	s.m.accesses++
	if number != rootNumber {
		s.m.pages.Delete(s.hash, s.key, number)
		return
	}
	s.m.roots.Delete(s.hash, layout.NoEscape(unsafe.Pointer(&s.key)), nil)
	s.root = emptyLeaf
}

// deleteChildren removes all pages below p.
func (s *Set) deleteChildren(p page) {
	if p.level() == 0 {
		return
	}
	for i := range p.len() {
		if p.level() > 1 {
			s.deleteChildren(s.load(p.child(i)))
		}
		s.delete(p.child(i))
	}
}
