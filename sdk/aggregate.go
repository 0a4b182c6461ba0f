package sdk

import (
	"errors"
	"fmt"

	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/operator/batch"
)

// Aggregator folds records into an accumulator, from which a result can be read at any time. The built-in aggregators
// are [Count], [Sum], [Min], [Max], [Avg], [TopNAggregator] and [CountDistinct]. New may be nil if the accumulator
// starts as the zero value. Merge is used by windows, and in batch mode to pre-aggregate records before they are sent
// to the subtask that owns their key.
type Aggregator[In, Acc, Out any] = operator.Aggregator[In, Acc, Out]

// Reduce folds the records of each key into one and emits the running result after each record. f is called with the
// previous result and the new record; the first record of a key is emitted unchanged. Both arguments may be in use
// elsewhere, so f must not modify any map, slice or pointer target in them, and must return new ones instead.
//
// In batch mode, the result of each key is emitted once, at the end of the input. The same applies to [Aggregate] and
// [TopN].
func Reduce[K comparable, T any](k *Keyed[K, T], f func(acc, v T) T, opts ...Option) *Stream[T] {
	st, err := valueState[K, T](operator.ReduceState)
	key := k.key
	return add[T](k.s.p, spec{kind: "reduce", inputs: []graph.Input{keyed(k, "in")}, opts: opts,
		states: []graph.State{st}, errs: []error{k.err, err, notNil(f == nil, "the function of Reduce")},
		impl: final(func() operator.Operator { return operator.NewReduce(key, f) }, batch.NewReduce(key, f))})
}

// Aggregate adds each record to the accumulator of its key and emits the key with the running result.
func Aggregate[K comparable, In, Acc, Out any](k *Keyed[K, In], a Aggregator[In, Acc, Out], opts ...Option) *Stream[KeyValue[K, Out]] {
	st, err := valueState[K, Acc](operator.AggregateState)
	key := k.key
	b, _ := batch.NewAggregate(key, a) // what is wrong with a key is in k.err too
	return add[KeyValue[K, Out]](k.s.p, spec{kind: "aggregate", inputs: []graph.Input{keyed(k, "in")}, opts: opts, attrs: does("aggregate", a.Name),
		states: []graph.State{st}, errs: []error{k.err, err, checkAggregator(a.Add != nil && a.Result != nil)},
		impl: final(func() operator.Operator { return operator.NewRunning(key, a) }, b)})
}

// does says what an operator does with what it keeps, where that has a name.
func does(key, name string) []graph.Attr {
	if name == "" {
		return nil
	}
	return []graph.Attr{{Key: key, Value: name, Role: graph.Does}}
}

func checkAggregator(complete bool) error {
	if !complete {
		return errors.New("the aggregator's Add or Result function is nil; both are required")
	}
	return nil
}

// Scan is a stateful map: it calls f for each record with the state of the record's key, which starts as the zero value
// and which f modifies in place. f must not modify in. It must either set every field of out, whose initial contents
// are undefined, or return false to emit nothing. f must not retain any of the pointers. Scan is the fastest way to use
// keyed state: a [Process] with a Value looks the key up twice and copies the value.
func Scan[K comparable, S, In, Out any](k *Keyed[K, In], f func(state *S, in *In, out *Out) bool, opts ...Option) *Stream[Out] {
	st, err := valueState[K, S](operator.ScanState)
	key := k.key
	return add[Out](k.s.p, spec{kind: "scan", inputs: []graph.Input{keyed(k, "in")}, opts: opts,
		states: []graph.State{st}, errs: []error{k.err, err, notNil(f == nil, "the function of Scan")},
		impl: sorted(func() operator.Operator { return operator.NewScan(key, f) }, 0, sorting(k))})
}

// Distinct deduplicates a stream: it emits only the first record of each key. It stores every key that it has seen, so
// on an unbounded stream with an unbounded set of keys, use a window instead, or a [Process] with timers that clear the
// state.
func Distinct[K comparable, T any](k *Keyed[K, T], opts ...Option) *Stream[T] {
	st, err := valueState[K, bool](operator.DistinctState)
	key := k.key
	b, _ := batch.NewDistinct(key)
	return add[T](k.s.p, spec{kind: "distinct", inputs: []graph.Input{keyed(k, "in")}, opts: opts,
		states: []graph.State{st}, errs: []error{k.err, err},
		impl: final(func() operator.Operator { return operator.NewDistinct(key) }, b)})
}

// Ranking holds the top records of a key, best first.
type Ranking[K, T any] = operator.Ranking[K, T]

// TopN maintains the top n records of each key and emits the ranking whenever it changes. less(a, b) reports whether a
// ranks before b; among equal records, the earlier one ranks first.
//
// Each change emits the whole ranking, so the cost per record grows with n. TopN is meant for a small n; for a large n,
// a window with [TopNAggregator] is cheaper.
func TopN[K comparable, T any](k *Keyed[K, T], n int, less func(a, b T) bool, opts ...Option) *Stream[Ranking[K, T]] {
	key := k.key
	b, _ := batch.NewTopN(key, n, less)
	return addTopN[K, T, Ranking[K, T]](k, "topn", n, less, opts,
		final(func() operator.Operator { return operator.NewTopN(key, n, less) }, b))
}

// Placed is a ranked row: a record with its rank among the top records of its key, starting at 1.
type Placed[T any] = operator.Placed[T]

// TopNChanges is like [TopN], but emits only the records whose rank changed instead of the whole ranking: a record that
// enters the top n, and the records that it moves down. A later result for the same key and rank replaces the earlier
// one.
func TopNChanges[K comparable, T any](k *Keyed[K, T], n int, less func(a, b T) bool, opts ...Option) *Stream[Placed[T]] {
	key := k.key
	return addTopN[K, T, Placed[T]](k, "topn-changes", n, less, opts,
		sorted(func() operator.Operator { return operator.NewTopNChanges(key, n, less) }, 0, sorting(k)))
}

func addTopN[K comparable, T, Out any](k *Keyed[K, T], kind string, n int, less func(a, b T) bool, opts []Option, i *operator.Impl) *Stream[Out] {
	st, err := valueState[K, []T](operator.TopNState)
	return add[Out](k.s.p, spec{kind: kind, inputs: []graph.Input{keyed(k, "in")}, opts: opts,
		attrs:  append([]graph.Attr{{Key: "n", Value: fmt.Sprint(n)}}, does("order", orderOf(less))...),
		states: []graph.State{st}, errs: []error{k.err, err, checkN(n), notNil(less == nil, "the less function")}, impl: i})
}

func checkN(n int) error {
	if n < 1 {
		return fmt.Errorf("n is %d; it must be at least 1", n)
	}
	return nil
}
