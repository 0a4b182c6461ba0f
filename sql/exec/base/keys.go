package base

import (
	"strings"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/sql/ordered"
	"github.com/weirflow/weir/state"
)

// addKey appends a copy of a key, and continues the scan.
func addKey(keys *[]HashedKey, h flow.Hash, key string) (more bool) {
	*keys = append(*keys, HashedKey{h, strings.Clone(key)})
	return true
}

// KeysOf returns the keys of a value state, which cannot be modified during a scan.
func KeysOf[V any](cells *state.Cells[string, struct{}, V]) (keys []HashedKey) {
	cells.Each(func(h flow.Hash, key string, _ struct{}, _ *V) bool { return addKey(&keys, h, key) })
	return keys
}

// KeysOfMaps is [KeysOf] for a map state.
func KeysOfMaps(m interface {
	EachKey(func(flow.Hash, string) bool)
}) (keys []HashedKey) {
	m.EachKey(func(h flow.Hash, key string) bool { return addKey(&keys, h, key) })
	return keys
}

// KeysOfSets is [KeysOf] for multisets.
func KeysOfSets(sets *ordered.Multisets) (keys []HashedKey) {
	_ = sets.Each(func(s *ordered.Set) error { // the callback returns no error
		h, key := s.Key()
		addKey(&keys, h, key)
		return nil
	})
	return keys
}
