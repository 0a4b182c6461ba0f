package operator

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"sync"
	"unsafe"

	"github.com/weirflow/weir/checkpoint"
	"github.com/weirflow/weir/flow/codec"
	"github.com/weirflow/weir/flow/keyhash"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/state"
)

// BroadcastState is a map that is replicated to every subtask.
//
// It is held in memory, because it has to be small enough for every subtask to store all of it. It is included in each
// checkpoint as operator state; after rescaling, each subtask receives one of the replicas.
type BroadcastState[U comparable, V any] struct {
	name string
	// entries are in the order in which they were first set; those that were deleted
	// are taken out when they are many.
	entries []broadcastEntry[U, V]
	index   map[U]int
	// floats compares keys that hold floats, nil for others: those with a NaN are not in index.
	floats *keyhash.Type
	live   int
	item   *codec.Codec[broadcastItem[U, V]]
	// items is the stored form, nil when entries have changed.
	items [][]byte
}

type broadcastEntry[U comparable, V any] struct {
	key  U
	val  V
	live bool
}

// broadcastItem is the stored form of an entry. The first item of a state is the
// schema of the others.
type broadcastItem[U comparable, V any] struct {
	Key   U `msgpack:"key"`
	Value V `msgpack:"value"`
}

// keptState is the untyped face of a BroadcastState.
type keptState interface {
	is(name string) bool
	keep() checkpoint.OperatorState
	restore(checkpoint.OperatorState) error
}

// NewBroadcastState declares a broadcast state.
func NewBroadcastState[U comparable, V any, K comparable](s *Setup[K], name string) *BroadcastState[U, V] {
	if s.ctx == nil {
		s.decl.state(name, "", graph.StateOfAll, "", typeName[U]()+" to "+typeName[V]())
		if err := errors.Join(encodable[U](), encodable[V]()); err != nil {
			s.decl.err = errors.Join(s.decl.err, fmt.Errorf("state %q: %w", name, err))
		}
		return nil
	}
	item, err := codec.For[broadcastItem[U, V]]()
	if err != nil {
		s.fail(fmt.Errorf("state %q: %w", name, err))
		return nil
	}
	st := &BroadcastState[U, V]{name: name, index: map[U]int{}, item: item}
	if t, err := keyhash.Of(reflect.TypeFor[U]()); err == nil && t.Floats() {
		st.floats = t
	}
	s.broadcast = append(s.broadcast, st)
	return st
}

// at is the number of u's entry.
func (s *BroadcastState[U, V]) at(u U) (i int, ok bool) {
	if i, ok = s.index[u]; ok || s.floats == nil {
		return i, ok
	}
	for i := range s.entries {
		if e := &s.entries[i]; e.live && s.floats.Equal(unsafe.Pointer(&e.key), unsafe.Pointer(&u)) {
			return i, true
		}
	}
	return 0, false
}

// number enters entry i into the index.
func (s *BroadcastState[U, V]) number(i int) {
	if u := s.entries[i].key; u == s.entries[i].key {
		s.index[u] = i
	}
}

// Get returns the value of u.
func (s *BroadcastState[U, V]) Get(u U) (v V, ok bool) {
	i, ok := s.at(u)
	if !ok {
		return v, false
	}
	return s.entries[i].val, true
}

// Each calls f for every entry until f returns false. The order depends only on the sequence of Set and Delete calls. f
// must not modify the state.
func (s *BroadcastState[U, V]) Each(f func(u U, v V) bool) {
	for i := range s.entries {
		if e := &s.entries[i]; e.live && !f(e.key, e.val) {
			return
		}
	}
}

// Len returns the number of entries.
func (s *BroadcastState[U, V]) Len() int { return s.live }

// Set sets the value of u. b must be the context passed to the Broadcast function; Set panics if that call has
// returned.
func (s *BroadcastState[U, V]) Set(b *Broadcast, u U, v V) {
	b.mustBeOpen()
	s.set(u, v)
}

func (s *BroadcastState[U, V]) set(u U, v V) {
	s.items = nil
	if i, ok := s.at(u); ok {
		s.entries[i].val = v
		return
	}
	s.entries = append(s.entries, broadcastEntry[U, V]{u, v, true})
	s.number(len(s.entries) - 1)
	s.live++
}

// Delete removes u and reports whether it was present. b must be the context passed to the Broadcast function; Delete
// panics if that call has returned.
func (s *BroadcastState[U, V]) Delete(b *Broadcast, u U) (was bool) {
	b.mustBeOpen()
	i, was := s.at(u)
	if !was {
		return false
	}
	s.items = nil
	s.live--
	delete(s.index, u)
	s.entries[i] = broadcastEntry[U, V]{}
	if len(s.entries) > 2*s.live+16 {
		s.entries = slices.DeleteFunc(s.entries, func(e broadcastEntry[U, V]) bool { return !e.live })
		for i := range s.entries {
			s.number(i)
		}
	}
	return true
}

func (s *BroadcastState[U, V]) is(name string) bool { return s.name == name }

// keep encodes the state, if it has changed since it was last encoded. A value that
// was changed behind our back, through a pointer in it, is not seen: Set says that a
// value has changed.
func (s *BroadcastState[U, V]) keep() checkpoint.OperatorState {
	if s.items == nil {
		schema := s.item.Schema()
		s.items = append(make([][]byte, 0, 1+s.live), schemaCodec().AppendNamed(nil, &schema))
		s.Each(func(u U, v V) bool {
			s.items = append(s.items, s.item.Append(nil, &broadcastItem[U, V]{u, v}))
			return true
		})
	}
	return checkpoint.OperatorState{Name: s.name, Mode: checkpoint.Broadcast, Items: s.items}
}

func (s *BroadcastState[U, V]) restore(o checkpoint.OperatorState) error {
	if o.Mode != checkpoint.Broadcast || len(o.Items) == 0 {
		return fmt.Errorf("%w: the stored state %q is not a broadcast state", state.ErrIncompatible, s.name)
	}
	var written codec.Schema
	if _, err := schemaCodec().Decode(o.Items[0], &written); err != nil {
		return fmt.Errorf("%w: the schema of broadcast state %q: %w", state.ErrCorrupt, s.name, err)
	}
	reading, err := s.item.Reading(written)
	if own := s.item.Schema(); err == nil && len(written.Fields) == len(own.Fields) {
		err = codec.Compatible(written.Fields[0].Type, own.Fields[0].Type, codec.ForPart) // or keys would fall together
	}
	if err != nil {
		return fmt.Errorf("%w: broadcast state %q: %w", state.ErrIncompatible, s.name, err)
	}
	s.entries = nil
	s.index = map[U]int{}
	s.live = 0
	for i, b := range o.Items[1:] {
		var e broadcastItem[U, V]
		rest, err := reading.Decode(b, &e)
		if err == nil && len(rest) > 0 {
			err = fmt.Errorf("%d trailing bytes", len(rest))
		}
		if err != nil {
			return fmt.Errorf("%w: entry %d of broadcast state %q: %w", state.ErrCorrupt, i, s.name, err)
		}
		s.set(e.Key, e.Value)
	}
	return nil
}

var schemaCodec = sync.OnceValue(func() *codec.Codec[codec.Schema] {
	c, err := codec.For[codec.Schema]()
	if err != nil {
		panic("operator: " + err.Error()) // the type is ours
	}
	return c
})
