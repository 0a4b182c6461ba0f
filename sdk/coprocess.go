package sdk

import (
	"errors"

	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/operator"
)

// CoProcessor holds the callbacks of a process function over two streams. See [CoProcess].
type CoProcessor[K comparable, A, B, Out any] = operator.CoProcessor[K, A, B, Out]

// CoProcess connects two streams with the same key type. Records of both streams with the same key go to the same
// subtask and share state and timers. The order of records between the two streams is undefined.
//
// make declares the states and returns the callbacks. It is called once immediately, to collect the declarations, and
// once for each subtask when the job runs.
func CoProcess[K comparable, A, B, Out any](a *Keyed[K, A], b *Keyed[K, B],
	make func(*Setup[K]) CoProcessor[K, A, B, Out], opts ...Option) *Stream[Out] {
	d, err := operator.Declare(make)
	cfg := operator.CoProcessConfig[K, A, B, Out]{Left: a.key, Right: b.key, Make: make, Declared: d}
	return add[Out](a.s.p, spec{kind: "coprocess", inputs: []graph.Input{keyed(a, "left"), keyed(b, "right")}, opts: opts,
		states: d.States, sides: d.Sides, errs: []error{a.err, b.err, err, samePipeline(a.s.p, b.s.p)},
		impl: sorted(func() operator.Operator { return operator.NewCoProcess(cfg) }, 0, sorting(a), sorting(b))})
}

func samePipeline(a, b *Pipeline) error {
	if a != b {
		return errors.New("its inputs are streams of different pipelines")
	}
	return nil
}

// BroadcastProcessor holds the callbacks of a process function with a broadcast input. See [ProcessBroadcast].
type BroadcastProcessor[K comparable, In, R, Out any] = operator.BroadcastProcessor[K, In, R, Out]

// BroadcastContext is the context of a call for a broadcast record. It is required to modify broadcast state.
type BroadcastContext = operator.Broadcast

// BroadcastState is a map that is replicated to every subtask. Any callback can read it with Get, Each and Len. Set and
// Delete require the [BroadcastContext], which only the Broadcast callback receives, so that all replicas change in the
// same way.
type BroadcastState[U comparable, V any] = operator.BroadcastState[U, V]

// NewBroadcastState declares a broadcast state.
func NewBroadcastState[U comparable, V any, K comparable](s *Setup[K], name string) *BroadcastState[U, V] {
	return operator.NewBroadcastState[U, V](s, name)
}

// ProcessBroadcast runs a user-defined function on a keyed stream and a broadcast stream, such as rules, settings or
// prices, whose records go to every subtask. The function stores the broadcast data in a [BroadcastState]. The order of
// records between the two streams is undefined: a record that arrives before the first rule sees no rules. Event time
// advances with the slower of the two streams; read the rules with [ReadTimed] and [Timeless] if they must not hold
// back the watermark.
//
// If the function needs no key, key the stream by any value that is evenly distributed.
func ProcessBroadcast[K comparable, In, R, Out any](k *Keyed[K, In], rules *Stream[R],
	make func(*Setup[K]) BroadcastProcessor[K, In, R, Out], opts ...Option) *Stream[Out] {
	d, err := operator.Declare(make)
	cfg := operator.BroadcastConfig[K, In, R, Out]{Key: k.key, Make: make, Declared: d}
	all := exchanged(rules, "broadcast", graph.Exchange{Kind: graph.Broadcast})
	return add[Out](k.s.p, spec{kind: "process-broadcast", inputs: []graph.Input{keyed(k, "in"), all}, opts: opts,
		states: d.States, sides: d.Sides, errs: []error{k.err, err, samePipeline(k.s.p, rules.p)},
		impl: sorted(func() operator.Operator { return operator.NewBroadcast(cfg) }, 1, sorting(k))})
}
