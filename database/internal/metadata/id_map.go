package metadata

import (
	"iter"
	"maps"
	"slices"
)

// pageSize is the number of consecutive ids in a page of an [IDMap].
const pageSize = 128

// IDMap is a map that is cheap to clone and to compare with its clones, because they share the pages that neither has changed. Every
// commit does that, and a database may keep thousands of dropped objects. The zero value is empty.
type IDMap[T any] struct {
	pages map[ID]*[pageSize]*T
}

// Get returns nil for an absent id.
func (m *IDMap[T]) Get(id ID) *T {
	if page := m.pages[id/pageSize]; page != nil {
		return page[id%pageSize]
	}
	return nil
}

// Set removes the id if the value is nil.
func (m *IDMap[T]) Set(id ID, value *T) {
	if m.Get(id) == value {
		return
	} else if m.pages == nil {
		m.pages = map[ID]*[pageSize]*T{}
	}
	page := new([pageSize]*T)
	if shared := m.pages[id/pageSize]; shared != nil {
		*page = *shared
	}
	page[id%pageSize] = value
	m.pages[id/pageSize] = page
	if *page == [pageSize]*T{} {
		delete(m.pages, id/pageSize)
	}
}

// Clone returns a map that can be modified.
func (m *IDMap[T]) Clone() IDMap[T] { return IDMap[T]{maps.Clone(m.pages)} }

// All yields the entries in the order of their ids. The current one may be removed.
func (m *IDMap[T]) All() iter.Seq2[ID, *T] {
	return func(yield func(ID, *T) bool) {
		for _, n := range slices.Sorted(maps.Keys(m.pages)) {
			for i, value := range m.pages[n] {
				if value != nil && !yield(n*pageSize+ID(i), value) {
					return
				}
			}
		}
	}
}

// appendUnshared appends the ids of the entries that another map lacks, or has with another value.
func (m *IDMap[T]) appendUnshared(ids []ID, other *IDMap[T]) []ID {
	for n, page := range m.pages {
		theirs := other.pages[n]
		if page == theirs {
			continue
		}
		for i, value := range page {
			if value != nil && (theirs == nil || theirs[i] != value) {
				ids = append(ids, n*pageSize+ID(i))
			}
		}
	}
	return ids
}
