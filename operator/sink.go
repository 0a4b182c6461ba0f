package operator

import (
	"context"
	"errors"

	"github.com/weirflow/weir/checkpoint"
	"github.com/weirflow/weir/flow"
)

// NewSink returns an instance of a sink operator.
func NewSink[T any](target Sink[T]) Operator {
	s := &sink{cursor: Cursor{whole: true}}
	in := &sinkInlet[T]{s: s}
	s.inlet = in
	s.open = func(ctx *WriterContext) (untypedWriter, error) {
		w, err := target.Writer(ctx)
		if err != nil {
			return nil, err
		}
		in.writer = w
		return w, nil
	}
	return s
}

// sink is a sink of any records: what depends on their type is its inlet.
type sink struct {
	Base
	inlet  any
	open   func(*WriterContext) (untypedWriter, error)
	writer untypedWriter
	cursor Cursor

	staged  []checkpoint.File // since the last Staged
	records int64             // since the last Staged

	policy BadPolicy
	bad    badOutput
}

// untypedWriter is a Writer but for Write.
type untypedWriter interface {
	Prepare(b flow.Barrier) ([]byte, error)
	Tick(now flow.Time) error
	Idle() error
	Close() error
}

// sinkInlet hands batches to the writer.
type sinkInlet[T any] struct {
	s      *sink
	writer Writer[T]
}

func (in *sinkInlet[T]) Receive(b *flow.Batch[T]) error {
	Enter(&in.s.cursor, b)
	in.s.count(len(b.Values))
	if err := in.writer.Write(b); err != nil {
		if at, ok := errors.AsType[*recordError](err); ok {
			in.s.cursor.I = at.index
			in.s.cursor.whole = false
		}
		return external(err)
	}
	in.s.cursor.Leave()
	return in.s.bad.flush()
}

// Borrows reports whether the writer accepts the lent chunks of SQL's operators.
func (in *sinkInlet[T]) Borrows() bool {
	w, ok := in.writer.(interface{ BorrowsChunks() bool })
	return ok && w.BorrowsChunks()
}

// Writer returns the writer of an open sink, in which a chained operator may find a faster way than Write.
func (in *sinkInlet[T]) Writer() any { return in.writer }

// Bypass is like Receive for a number of records that write passes to the writer in such a way.
func (in *sinkInlet[T]) Bypass(records int, write func() error) error {
	in.s.cursor.EnterNote(func() string { return "a batch of rows" })
	in.s.count(records)
	if err := write(); err != nil {
		return external(err)
	}
	in.s.cursor.LeaveNote()
	return in.s.bad.flush()
}

// recordError is an error of one record of a batch.
type recordError struct {
	error
	index int
}

func (e *recordError) Unwrap() error { return e.error }

// AtRecord annotates an error from a [Writer]'s Write with the index of the failing record in the batch, so that the
// error message can identify that record. Without it, the message gives only the number of records in the batch.
func AtRecord(index int, err error) error {
	if err == nil {
		return nil
	}
	return &recordError{err, index}
}

func (s *sink) count(n int) {
	s.Metrics.RecordsIn.Add(int64(n))
	s.records += int64(n)
}

func (s *sink) Inlet(flow.Port) any { return s.inlet }

func (s *sink) Failing() string { return s.cursor.Failing() }

func (s *sink) Open(ctx *Context) error {
	s.Context = ctx
	w, err := s.open(&WriterContext{
		Context: ctx.Task.Context(), Job: ctx.Job, Attempt: ctx.Attempt, Operator: ctx.Operator, Name: ctx.Name,
		Subtask: ctx.Subtask, Parallelism: ctx.Parallelism, Log: ctx.Log, Metrics: ctx.Metrics, Now: ctx.Task.Now,
		WakeAt: func(t flow.Time) { ctx.Task.WakeAt(s, t) }, Staging: &sinkStaging{ctx.Staging, s}, Bad: s.refuse, Restored: ctx.Restored,
		Complete: ctx.Restored == 0 || ctx.Resyncs(ctx.Operator),
	})
	if err != nil {
		return external(err)
	}
	s.writer = w
	return nil
}

func (s *sink) Idle() error { return s.told(s.writer.Idle()) }

func (s *sink) Barrier(b flow.Barrier) ([]byte, error) {
	data, err := s.writer.Prepare(b)
	return data, s.told(err)
}

// WatermarkWriter is implemented by writers that need the event time. Watermark is called when it advances.
type WatermarkWriter interface {
	Watermark(t flow.Time)
}

func (s *sink) Watermark(t flow.Time) (flow.Time, error) {
	if w, ok := s.writer.(WatermarkWriter); ok {
		w.Watermark(t)
	}
	return t, nil
}

func (s *sink) ProcessingTime(now flow.Time) error { return s.told(s.writer.Tick(now)) }

func (s *sink) Close() error {
	if s.writer == nil {
		return nil
	}
	return external(s.writer.Close())
}

// Staged is what has become part of what the writer has prepared last.
func (s *sink) Staged() (files []checkpoint.File, records int64) {
	files = s.staged
	records = s.records
	s.staged = nil
	s.records = 0
	return files, records
}

var errNoStaging = errors.New("operator: the sink requires storage for staged files, but this run has none")

// sinkStaging notes which files a writer has made.
type sinkStaging struct {
	Staging
	s *sink
}

func (g *sinkStaging) Create(ctx context.Context, name string) (StagedWriter, error) {
	if g.Staging == nil {
		return nil, errNoStaging
	}
	w, err := g.Staging.Create(ctx, name)
	if err != nil {
		return nil, err
	}
	return &sinkStaged{w, g.s}, nil
}

type sinkStaged struct {
	StagedWriter
	s *sink
}

func (w *sinkStaged) Commit() (checkpoint.File, error) {
	f, err := w.StagedWriter.Commit()
	if err == nil {
		w.s.staged = append(w.s.staged, f)
	}
	return f, err
}
