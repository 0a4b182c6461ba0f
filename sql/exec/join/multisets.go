package join

import (
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/exec/opgraph"
	"github.com/weirflow/weir/sql/ordered"
	"github.com/weirflow/weir/state"
)

// multisets is ordered state that replaces a map state of the same name. Checkpoints of earlier releases have the map,
// from which each key is migrated on first access. A restore therefore takes no extra time or memory.
type multisets struct {
	*ordered.Multisets
	legacy  *state.Maps[string, string, int64] // nil if the checkpoint had no entries
	convert func(legacy string) string         // nil if the values are the same
}

// multisetStates returns the states of a [multisets].
func multisetStates(name string) []graph.State {
	return append([]graph.State{opgraph.MultisetState(name)}, ordered.States(name)...)
}

func (m *multisets) open(ctx *operator.Context, name string, convert func(legacy string) string) error {
	legacy, err := state.NewMaps[string, string, int64](ctx.State, state.Descriptor{Operator: ctx.Operator, Name: name})
	if err != nil {
		return err
	}
	if legacy.Resident().Entries() > 0 {
		m.legacy = legacy
		m.convert = convert
	}
	m.Multisets, err = ordered.Open(ctx.State, ctx.Operator, name)
	return err
}

// Of returns the multiset of a key.
func (m *multisets) Of(h flow.Hash, key string) ordered.Set {
	if m.legacy != nil {
		m.migrate(h, key)
	}
	return m.Multisets.Of(h, key)
}

func (m *multisets) migrate(h flow.Hash, key string) {
	set, found := m.Multisets.Of(h, key), false
	if !set.Empty() {
		return
	}
	m.legacy.Each(h, key, func(value string, count int64) bool {
		found = true
		if m.convert != nil {
			value = m.convert(value)
		}
		set.Add(value, count)
		return true
	})
	if found {
		m.legacy.Clear(h, key)
	}
	if m.legacy.Resident().Entries() == 0 {
		m.legacy = nil
	}
}
