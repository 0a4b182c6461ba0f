package connector

import (
	"context"
	"fmt"
	"reflect"
	"sync"
	"time"
	"unsafe"

	"github.com/weirflow/weir/connector/internal/resync"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/operator"
)

// Sink is an [operator.Sink] built from functions that may block on an external system. The capabilities of the target
// determine the delivery guarantee:
//
//	fields set         rows are written                                   after a failure
//	Begin              when their checkpoint completes, with a marker     exactly-once
//	Write, Idempotent  when their checkpoint completes, possibly twice    exactly-once
//	  and AtLeastOnce  as they arrive                                     a key may show older rows until the job catches up
//	Write              as they arrive                                     rows may be duplicated
//
// Rows that wait for their checkpoint are staged in the job's checkpoint storage, and become visible only after the
// checkpoint completes.
type Sink[T any] struct {
	// Kind is the connector's display name, such as "redis".
	Kind  string
	Attrs []graph.Attr
	// Err reports invalid options of the connector. If it is set, the job is rejected with this error before it starts.
	Err error
	// Takes is the changelog mode that the sink accepts, if its records are changes; see operator.SinkInfo.
	Takes flow.Changes

	// Write writes a batch of rows and returns when the target has stored them. It may be called concurrently for
	// several batches. After an error it is called again with the same rows, unless the error is not retryable; see
	// [flow.Failure].
	Write func(ctx context.Context, rows *Batch[T]) error
	// Open replaces Write for a target that needs a connection. Each subtask opens one connection; if rows are written
	// when checkpoints complete, the job opens one. ctx applies only to the call.
	Open func(ctx context.Context) (Target[T], error)
	// Begin replaces Write for a target that has transactions. ctx ends after the transaction.
	Begin func(ctx context.Context) (Transaction[T], error)

	// Key returns the upsert key of a row, for rows that replace the row with the same key. Rows with the same key are
	// written in order, and only the last one is written out of each checkpoint, in portions of up to 16 MiB of rows,
	// or out of each batch if rows are written as they arrive. Records with the same key must reach the same subtask,
	// as they do after sdk.KeyBy. A row with the key "" replaces no other row.
	Key func(row T) string
	// Idempotent declares that a batch can safely be written again, either because its rows replace others by key or
	// because the target ignores a batch whose ID it has already seen.
	Idempotent bool
	// AtLeastOnce makes an idempotent sink write rows as they arrive.
	AtLeastOnce bool

	// Rows and Bytes limit the size of a batch. The defaults are 1,000 rows and 1 MiB; a single row may be larger.
	Rows, Bytes int
	// Parallel is the number of concurrent Write calls per subtask. The default is 4 with a Key. Without a Key it is 1,
	// because only sequential calls preserve the order of rows.
	Parallel int
	// Timeout is the maximum duration of a call. The default is one minute.
	Timeout time.Duration
	// Patience is the retry timeout: how long a failing Write is retried before the job fails. The default is two
	// minutes.
	Patience time.Duration
}

// Target is a connection to the system that a sink writes to.
type Target[T any] interface {
	// Write has the same contract as [Sink.Write].
	Write(ctx context.Context, rows *Batch[T]) error
	Close() error
}

// Batch is a set of rows that are written together.
type Batch[T any] struct {
	flow.Batch[T]
	// ID is unique to the batch and stays the same when the batch is written again. It is "" if rows are written as
	// they arrive.
	ID string

	refused []verdict
	again   []verdict
}

// verdict is what a target has said of a row.
type verdict struct {
	row int
	err error
}

// Refuse reports that the target has permanently rejected row i. The row is handled by the bad-record policy (see
// sdk.TryWrite), and the other rows count as written.
func (b *Batch[T]) Refuse(i int, err error) { b.refused = append(b.refused, verdict{i, err}) }

// Again reports that the target has temporarily rejected row i. The row is retried after a backoff.
func (b *Batch[T]) Again(i int, err error) { b.again = append(b.again, verdict{i, err}) }

// Transaction is a transaction of the target in which all rows of a checkpoint are written together with a commit
// marker, so that readers see either all of them or none. Its methods are called from one goroutine. After an error
// from Commit the outcome is unknown; the next transaction determines it from the marker.
type Transaction[T any] interface {
	// Mark returns the commit marker that SetMark stored under the name, or "" if there is none. Until the transaction
	// ends, other transactions must either block when they read the marker or fail when they set it.
	Mark(ctx context.Context, name string) (string, error)
	// SetMark stores a commit marker, which is a short string, under the name.
	SetMark(ctx context.Context, name, mark string) error
	Write(ctx context.Context, rows *Batch[T]) error
	Commit(ctx context.Context) error
	// Rollback aborts the transaction. It is called after any error, including an error from Commit.
	Rollback() error
}

// Validate checks the settings before the job runs.
func (s Sink[T]) Validate() error {
	refuse := func(format string, args ...any) error {
		return &flow.Failure{Domain: flow.DomainUser, Message: fmt.Sprintf("sink %q: ", s.Kind) + fmt.Sprintf(format, args...)}
	}
	ways := 0
	for _, there := range []bool{s.Write != nil, s.Open != nil, s.Begin != nil} {
		if there {
			ways++
		}
	}
	switch {
	case s.Err != nil:
		return refuse("%v", s.Err)
	case ways != 1:
		return refuse("exactly one of Write, Open and Begin must be set")
	case s.AtLeastOnce && s.Begin != nil:
		return refuse("AtLeastOnce applies only to Write; with Begin, rows are written when their checkpoint completes")
	case min(s.Rows, s.Bytes, s.Parallel) < 0 || min(s.Timeout, s.Patience) < 0:
		return refuse("a setting is negative; use 0 for the default")
	case s.staged():
		return s.form().err
	}
	return nil
}

// staged reports whether rows wait for their epoch's commit.
func (s Sink[T]) staged() bool { return s.Begin != nil || s.Idempotent && !s.AtLeastOnce }

// Info describes the sink.
func (s Sink[T]) Info() operator.SinkInfo {
	info := operator.SinkInfo{Kind: s.Kind, Attrs: s.Attrs, Guarantee: graph.AtLeastOnce, Takes: s.Takes}
	if s.staged() {
		info.Guarantee = graph.ExactlyOnce
	}
	return info
}

// form is what the untyped half of a sink knows of its rows.
func (s Sink[T]) form() *rowForm {
	f := newRowForm(reflect.TypeFor[T]())
	if s.Key != nil {
		f.key = func(row unsafe.Pointer) string { return s.Key(*(*T)(row)) }
	}
	return f
}

func (s Sink[T]) limits() limits {
	return limits{kind: s.Kind, rows: s.Rows, bytes: s.Bytes, parallel: s.Parallel, timeout: s.Timeout, patience: s.Patience}.withDefaults(s.Key != nil)
}

// Writer creates the writer of one subtask.
func (s Sink[T]) Writer(ctx *operator.WriterContext) (operator.Writer[T], error) {
	if err := s.Validate(); err != nil {
		return nil, err
	}
	if s.staged() {
		w, err := newStager(s.Kind, ctx, s.form())
		if err == nil && s.Begin != nil && s.Key != nil && s.Takes == flow.AllChanges {
			w.complete = resync.CompletenessOf(ctx)
		}
		return &typedWriter[T]{w}, err
	}
	return &typedWriter[T]{newDirect(s.limits(), ctx, s.form(), s.target())}, nil
}

// Committer creates the job's committer. It returns nil if rows are written as they arrive.
func (s Sink[T]) Committer(ctx *operator.CommitterContext) (operator.Committer, error) {
	if err := s.Validate(); err != nil {
		return nil, err
	}
	if s.Begin == nil && s.Key != nil {
		warnOfStaleRows(s.Kind, ctx)
	}
	if !s.staged() {
		return nil, nil
	}
	if s.Begin == nil {
		if err := ctx.DeadLetters(); err != nil {
			return nil, fmt.Errorf("%s: %w; write rows as they arrive (AtLeastOnce), or skip bad records", s.Kind, err)
		}
		return &repeater{staged: staged{ctx: ctx, form: s.form()}, limits: s.limits(), target: s.target()}, nil
	}
	return newMarker(ctx, s.form(), s.limits(), func(ctx context.Context) (transaction, error) {
		tx, err := s.Begin(ctx)
		if err != nil {
			return transaction{}, err
		}
		return transaction{untypedTransaction: tx, write: func(ctx context.Context, rows *flow.Rows, id string) (verdicts, error) {
			return give(ctx, tx.Write, rows, id)
		}}, nil
	}), nil
}

// target is what rows are written to. It is opened by the first that are.
func (s Sink[T]) target() target {
	if s.Open == nil {
		return target{write: func(ctx context.Context, rows *flow.Rows, id string) (verdicts, error) {
			return give(ctx, s.Write, rows, id)
		}}
	}
	var (
		mu     sync.Mutex
		opened Target[T]
	)
	open := func(ctx context.Context) (Target[T], error) {
		mu.Lock()
		defer mu.Unlock() // also where Open panics
		if opened != nil {
			return opened, nil
		}
		t, err := s.Open(ctx)
		if err == nil && t == nil {
			err = userError("Open returned no target")
		}
		if err != nil {
			return nil, err // t may be one that is of no use
		}
		opened = t
		return t, nil
	}
	return target{
		write: func(ctx context.Context, rows *flow.Rows, id string) (verdicts, error) {
			t, err := open(ctx)
			if err != nil {
				return verdicts{}, err
			}
			return give(ctx, t.Write, rows, id)
		},
		close: func() error {
			if !mu.TryLock() {
				return nil // Open goes on though its context has ended; see await
			}
			defer mu.Unlock()
			if opened == nil {
				return nil
			}
			return opened.Close()
		},
	}
}

// give hands rows to a function that knows their type.
func give[T any](ctx context.Context, write func(context.Context, *Batch[T]) error, rows *flow.Rows, id string) (verdicts, error) {
	b := &Batch[T]{Batch: *flow.BatchOf[T](rows), ID: id}
	err := write(ctx, b)
	return verdicts{b.refused, b.again}, err
}

// typedWriter is a writer with the type of its rows.
type typedWriter[T any] struct{ untypedWriter }

// Flush is for writers that write rows as they come; see operator.Flusher.
func (w *typedWriter[T]) Flush() error {
	if f, ok := w.untypedWriter.(operator.Flusher); ok {
		return f.Flush()
	}
	return nil
}

// untypedWriter is the task's side of a sink, whatever its rows are.
type untypedWriter interface {
	write(rows *flow.Rows) error
	Idle() error
	Prepare(b flow.Barrier) ([]byte, error)
	Tick(now flow.Time) error
	Close() error
}

func (w *typedWriter[T]) Write(b *flow.Batch[T]) error { return w.write(flow.RowsOf(b)) }
