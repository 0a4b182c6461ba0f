package sdk

import (
	"errors"
	"fmt"
	"time"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/state"
)

// Keyed is a keyed stream. Records with the same key go to the same subtask and keep their order.
type Keyed[K comparable, T any] struct {
	s   *Stream[T]
	key operator.Key[T, K]
	err error
}

// KeyBy partitions a stream by key. The key type must hash to the same value in every process: use numbers, strings,
// booleans, or arrays and structs of these.
func KeyBy[K comparable, T any](s *Stream[T], key func(T) K) *Keyed[K, T] {
	if key == nil {
		return &Keyed[K, T]{s: s, err: fmt.Errorf("the key function of KeyBy is nil")}
	}
	k, err := operator.NewKey(key)
	return &Keyed[K, T]{s: s, key: k, err: err}
}

// input makes the input port that takes the stream by key.
func keyed[K comparable, T any](k *Keyed[K, T], name string) graph.Input {
	return exchanged(k.s, name, graph.Exchange{Kind: graph.Hash, Key: typeName[K](), Impl: k.key.Hash})
}

// KeyValue is a key with a value.
type KeyValue[K, V any] = operator.KeyValue[K, V]

// Setup is where a process function declares its states and side outputs.
type Setup[K comparable] = operator.Setup[K]

// Processor holds the callbacks of a process function. See [Process].
type Processor[K comparable, In, Out any] = operator.Processor[K, In, Out]

// Context gives a process function access to the current key, timestamp and timers.
type Context[K comparable] = operator.Keyed[K]

// Timer is a timer that has fired.
type Timer = operator.Timer

// Value, List, Map, Reducing and Aggregating states are scoped to the current key.
type (
	Value[V any]                  = state.Value[V]
	List[V any]                   = state.List[V]
	MapState[U comparable, V any] = state.Map[U, V]
	Reducing[V any]               = state.Reducing[V]
	Aggregating[In, Out any]      = state.Aggregating[In, Out]
)

// StateOption configures a state. See [ExpireAfter], [ExpireAfterAccess] and [MigrateFrom].
type StateOption = operator.StateOption

// ExpireAfter sets a state TTL: a value expires when it has not been written for d in processing time. The TTL applies
// to each entry of a map, to a list as a whole, and to the accumulated value of a reducing or aggregating state.
func ExpireAfter(d time.Duration) StateOption { return operator.ExpireAfter(d) }

// ExpireAfterAccess is like [ExpireAfter], but reads also refresh the TTL.
func ExpireAfterAccess(d time.Duration) StateOption { return operator.ExpireAfterAccess(d) }

// RenamedFrom specifies the name under which an earlier version of the program stored the state. A restore fails if the
// checkpoint contains state that the operator no longer declares, so renaming a state requires this option. The option
// can stay in the program, but the operator must not declare another state with the old name.
func RenamedFrom(name string) StateOption { return operator.RenamedFrom(name) }

// MigrateFrom registers a state migration for values that an earlier version of the program stored as type Old. V is
// the value type: that of a list element, a map value or an accumulator. No migration is needed when fields are added,
// removed or reordered, or when numeric types are widened. f must depend only on its argument.
//
// Old must differ from V in its serialized form or in its name; otherwise use [MigrateFromVersion].
func MigrateFrom[Old, V any](f func(Old) V) StateOption { return operator.MigrateFrom(f) }

// MigrateFromVersion registers a state migration for values that were stored as version n of the state. Use it when the
// meaning of the values changes, even if their type does not. For example, to convert seconds to milliseconds:
//
//	sdk.MigrateFromVersion(0, func(s int64) int64 { return s * 1000 })
//
// The version of a state is 0, or one more than the highest version that the program migrates from. The version is
// stored with the type, so f is applied to each value exactly once, even across later restarts and rescaling; new
// values start at the program's version. Keep the option in the program: without it, state with a later version is
// rejected. For the next change, add a migration from version 1; both migrations must produce values of the current
// version.
func MigrateFromVersion[Old, V any](n int, f func(Old) V) StateOption {
	return operator.MigrateFromVersion(n, f)
}

// NewValue declares a value state: one value per key.
func NewValue[V any, K comparable](s *Setup[K], name string, opts ...StateOption) Value[V] {
	return operator.ValueState[V](s, name, opts...)
}

// NewList declares a list state: one list per key.
func NewList[V any, K comparable](s *Setup[K], name string, opts ...StateOption) List[V] {
	return operator.ListState[V](s, name, opts...)
}

// NewMap declares a map state: one map per key.
func NewMap[U comparable, V any, K comparable](s *Setup[K], name string, opts ...StateOption) MapState[U, V] {
	return operator.MapState[U, V](s, name, opts...)
}

// NewReducing declares a reducing state: one value per key, into which added values are folded.
func NewReducing[V any, K comparable](s *Setup[K], name string, reduce func(a, b V) V, opts ...StateOption) Reducing[V] {
	return operator.ReducingState(s, name, reduce, opts...)
}

// NewAggregating declares an aggregating state: one accumulator per key.
func NewAggregating[In, Acc, Out any, K comparable](s *Setup[K], name string,
	add func(acc *Acc, v In), result func(acc *Acc) Out, opts ...StateOption) Aggregating[In, Out] {
	return operator.AggregatingState(s, name, add, result, opts...)
}

// Process runs a user-defined function on each record of a keyed stream, with keyed state and timers.
//
// make declares the states and returns the callbacks. It is called once immediately, to collect the declarations, and
// once for each subtask when the job runs.
func Process[K comparable, In, Out any](k *Keyed[K, In], make func(*Setup[K]) Processor[K, In, Out], opts ...Option) *Stream[Out] {
	d, err := operator.Declare(make)
	cfg := operator.ProcessConfig[K, In, Out]{Key: k.key, Make: make, Declared: d}
	return add[Out](k.s.p, spec{kind: "process", inputs: []graph.Input{keyed(k, "in")}, opts: opts,
		states: d.States, sides: d.Sides, errs: []error{k.err, err},
		impl: sorted(func() operator.Operator { return operator.NewProcess(cfg) }, 0, sorting(k))})
}

// Tag names a side output and its type.
type Tag[T any] struct{ name string }

// NewTag returns a tag with the given name.
func NewTag[T any](name string) Tag[T] { return Tag[T]{name} }

// NewSide declares a side output and returns its collector.
func NewSide[T any, K comparable](s *Setup[K], tag Tag[T]) *Out[T] {
	return operator.SideOutput[T](s, tag.name)
}

// Side returns the stream of a side output that the operator of s declared.
func Side[T, Main any](s *Stream[Main], tag Tag[T]) *Stream[T] {
	r := &Stream[T]{stream{p: s.p}}
	for _, f := range s.from {
		for i, o := range f.op.Outputs {
			if i > 0 && o.Name == tag.name && o.Type == typeName[T]() {
				r.from = append(r.from, outlet{op: f.op, out: flow.Outlet(i)})
			}
		}
	}
	if len(r.from) == 0 {
		s.p.errs = append(s.p.errs, errors.New("no operator of the stream declares the side output \""+tag.name+"\" of "+typeName[T]()+": declare it with NewSide"))
	}
	return r
}
