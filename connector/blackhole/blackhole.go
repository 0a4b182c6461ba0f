// Package blackhole provides a sink that counts records and discards them, for load tests and for jobs that are run
// only for their side outputs.
//
// Any goroutine may read the count of a [Sink] at any time. The count covers all attempts, so records that are replayed
// after a failure are counted again.
package blackhole

import (
	"sync/atomic"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/operator"
)

// Sink is an operator.Sink that discards its records.
type Sink[T any] struct {
	count atomic.Int64
}

var _ operator.Sink[int] = (*Sink[int])(nil)

// New returns a sink.
func New[T any]() *Sink[T] { return &Sink[T]{} }

// Count returns the number of records written so far.
func (s *Sink[T]) Count() int64 { return s.count.Load() }

// Info describes the sink. Records that are replayed after a failure are counted again.
func (*Sink[T]) Info() operator.SinkInfo {
	return operator.SinkInfo{Kind: "blackhole", Guarantee: graph.AtLeastOnce}
}

// Writer creates the writer of one subtask.
func (s *Sink[T]) Writer(*operator.WriterContext) (operator.Writer[T], error) {
	return &writer[T]{sink: s}, nil
}

// Committer returns nil.
func (*Sink[T]) Committer(*operator.CommitterContext) (operator.Committer, error) { return nil, nil }

type writer[T any] struct{ sink *Sink[T] }

func (w *writer[T]) Write(b *flow.Batch[T]) error {
	w.sink.count.Add(int64(b.Len()))
	return nil
}

func (*writer[T]) Idle() error                          { return nil }
func (*writer[T]) Prepare(flow.Barrier) ([]byte, error) { return nil, nil }
func (*writer[T]) Tick(flow.Time) error                 { return nil }
func (*writer[T]) Close() error                         { return nil }
