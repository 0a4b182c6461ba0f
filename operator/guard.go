package operator

import "github.com/weirflow/weir/state"

// A broadcast record has no key. What a function did to a state by key while it handles one would
// be done to that of whatever record came before, in each subtask to another. The handles that
// process functions with a broadcast input get refuse it.

// mustHaveKey panics while a broadcast record is handled.
func (b *Broadcast) mustHaveKey() {
	if b.open {
		panic("operator: keyed state was used in Broadcast, which has no current key: store the data in a BroadcastState, or use the state in Each")
	}
}

type guardedValue[V any] struct {
	of state.Value[V]
	b  *Broadcast
}

func (g guardedValue[V]) Get() (V, bool) { g.b.mustHaveKey(); return g.of.Get() }
func (g guardedValue[V]) Set(v V)        { g.b.mustHaveKey(); g.of.Set(v) }
func (g guardedValue[V]) Clear()         { g.b.mustHaveKey(); g.of.Clear() }

type guardedList[V any] struct {
	of state.List[V]
	b  *Broadcast
}

func (g guardedList[V]) Get() []V      { g.b.mustHaveKey(); return g.of.Get() }
func (g guardedList[V]) Append(v ...V) { g.b.mustHaveKey(); g.of.Append(v...) }
func (g guardedList[V]) Set(v []V)     { g.b.mustHaveKey(); g.of.Set(v) }
func (g guardedList[V]) Clear()        { g.b.mustHaveKey(); g.of.Clear() }

type guardedMap[U comparable, V any] struct {
	of state.Map[U, V]
	b  *Broadcast
}

func (g guardedMap[U, V]) Get(u U) (V, bool)      { g.b.mustHaveKey(); return g.of.Get(u) }
func (g guardedMap[U, V]) Set(u U, v V)           { g.b.mustHaveKey(); g.of.Set(u, v) }
func (g guardedMap[U, V]) Delete(u U) bool        { g.b.mustHaveKey(); return g.of.Delete(u) }
func (g guardedMap[U, V]) Each(f func(U, V) bool) { g.b.mustHaveKey(); g.of.Each(f) }
func (g guardedMap[U, V]) Len() int               { g.b.mustHaveKey(); return g.of.Len() }
func (g guardedMap[U, V]) Clear()                 { g.b.mustHaveKey(); g.of.Clear() }

// guardedFold is a reducing or an aggregating state.
type guardedFold[In, Out any] struct {
	of state.Aggregating[In, Out]
	b  *Broadcast
}

func (g guardedFold[In, Out]) Add(v In)         { g.b.mustHaveKey(); g.of.Add(v) }
func (g guardedFold[In, Out]) Get() (Out, bool) { g.b.mustHaveKey(); return g.of.Get() }
func (g guardedFold[In, Out]) Clear()           { g.b.mustHaveKey(); g.of.Clear() }
