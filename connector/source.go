package connector

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"time"
	"unsafe"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/flow/codec"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/operator"
)

// Source is an [operator.Source] built from functions that may block on an external system. P is the type of a position
// in a split: a number, a time, a token, or a struct with exported fields. Positions are stored in checkpoints.
//
// Each function receives a context that ends with the task, and must return when it ends. All functions except List run
// on goroutines that the source owns, concurrently for different splits.
type Source[T, P any] struct {
	// Kind is the connector's display name, such as "feed".
	Kind  string
	Attrs []graph.Attr
	// Err reports invalid options of the connector. If it is set, the job is rejected with this error before it starts.
	Err error
	// Changes is the changelog mode that the source produces, if its records are changes; see operator.SourceInfo.
	Changes flow.Changes

	// List discovers the splits. If it is nil, there is a single split, which is read from the zero position.
	List func(ctx context.Context) ([]Split[P], error)
	// Fetch adds some or all of the records after from.At to the page, and sets [Page.Next] to the position to continue
	// from. For as long as the job may return to a position, that position must yield the same records in the same
	// order. Otherwise the page must report the position of each record; see [Page.After].
	Fetch func(ctx context.Context, from Split[P], page *Page[T, P]) error
	// Open replaces Fetch for a source that pushes records over a connection. It connects to a split at the position
	// from.At. After an error the split is reopened at the position after the last page.
	Open func(ctx context.Context, from Split[P]) (Stream[T, P], error)
	// Committed receives the positions of the splits in the latest completed checkpoint. Use it to report progress to
	// the external system, for example to commit the offsets of a consumer group or to release data for deletion. It
	// may be nil. An error is logged and does not fail the task.
	Committed func(ctx context.Context, splits []Split[P]) error
	// Backlog returns how much input follows the given positions (the consumer lag), for metrics. It receives the splits
	// of one subtask, each with the position after the last record that entered the job, or at the start of that
	// record's page if the page has no [Page.After]. It may be nil. See [operator.BacklogReader] for when it is called.
	Backlog func(ctx context.Context, splits []Split[P]) (operator.Backlog, error)

	// Endless declares that the splits are unbounded, like Kafka partitions. All splits are then read concurrently.
	Endless bool
	// Transactional declares that the records form transactions, which a checkpoint must not cut. Checkpoints are then
	// taken only at the end of a page for which [Page.InTransaction] is false.
	Transactional bool
	// Relist is the interval at which List is called to discover new splits; 0 means that it is called once.
	Relist time.Duration
	// Poll is how long to wait before fetching a split again after an empty page that did not advance the position. The
	// default is one second.
	Poll time.Duration
	// Rate limits the calls of Fetch or Open per second, across all subtasks; 0 means no limit.
	Rate float64
	// Parallel is the number of concurrent Fetch calls per subtask, each for a different split. The default is 8.
	Parallel int
	// Buffer is the number of bytes that a subtask prefetches. A page that is larger than the whole buffer is fetched
	// on its own. The default is 32 MiB.
	Buffer int
	// Timeout is the maximum duration of a call of List, Fetch or Open. The default is one minute.
	Timeout time.Duration
	// Patience is the retry timeout: how long a failing call is retried, with increasing backoff, before the task
	// fails. A non-retryable error (see [flow.Failure]) fails the task immediately, and the very first call is retried
	// for at most 15 s. The default is two minutes.
	Patience time.Duration
}

// Split is a part of the source whose records are read in order, together with the position to start from.
type Split[P any] struct {
	// ID is unique within the source and stable across restarts.
	ID string
	At P
	// Size is the number of records that remain in the split, used to display progress; 0 if it is unknown.
	Size int64
}

// Page holds the result of one call of Fetch or [Stream.Next]. It is empty before the call, and belongs to the source
// after the call.
type Page[T, P any] struct {
	// Batch holds the records and, if they have any, their event times; see [Page.Append].
	flow.Batch[T]
	// Next is the position after the last record of the page.
	Next P
	// After returns the position after record i of the page. It may be nil: a job that resumes in the middle of a page
	// then fetches the page again and skips as many records as it had read. If records can be deleted or inserted in
	// the meantime, that would lose or duplicate records, so set After. When After is set, Next is optional.
	After func(i int) P
	// Done reports that this is the last page of the split.
	Done bool
	// InTransaction reports that the page ends inside a transaction; see [Source.Transactional]. The page that completes
	// this transaction should end with it, or checkpoints could be delayed indefinitely. That page may be empty.
	InTransaction bool
	// Bytes is the number of bytes read from the external system for the page; if it is 0, the memory size of the
	// records is used.
	Bytes int

	refused []refused
	lent    unsafe.Pointer // the memory of an earlier page, to be filled again
	own     bool           // the records are in memory that belongs to the page
}

// Append adds a record with the event time t. Either all records of a page have the time flow.MinTime, or none does.
func (p *Page[T, P]) Append(v T, t flow.Time) {
	if len(p.Values) == 0 {
		p.own = unsafe.Pointer(unsafe.SliceData(p.Values)) == p.lent
	}
	p.Batch.Append(v, t)
}

// Refuse reports a record that cannot be read, positioned after the records appended so far. The record is handled by
// the bad-record policy; see sdk.SkipBad. The fields Operator and Where are optional.
func (p *Page[T, P]) Refuse(rec operator.BadRecord) {
	p.refused = append(p.refused, refused{len(p.Values), rec})
}

// Stream is a connection to a split.
type Stream[T, P any] interface {
	// Next waits for records, adds them to the page, and sets [Page.Next] to the position to continue from. It returns
	// the records that are available and does not wait for the page to fill.
	Next(ctx context.Context, page *Page[T, P]) error
	Close() error
}

// Validate checks the settings before the job runs.
func (s Source[T, P]) Validate() error {
	refuse := func(format string, args ...any) error {
		return &flow.Failure{Domain: flow.DomainUser, Message: fmt.Sprintf("source %q: ", s.Kind) + fmt.Sprintf(format, args...)}
	}
	if s.Err != nil {
		return refuse("%v", s.Err)
	}
	if (s.Fetch == nil) == (s.Open == nil) {
		return refuse("exactly one of Fetch and Open must be set")
	}
	if err := codec.Check[P](); err != nil {
		return refuse("the position type cannot be stored in checkpoints: %v", err)
	}
	if s.Rate < 0 || s.Parallel < 0 || s.Buffer < 0 || min(s.Relist, s.Poll, s.Timeout, s.Patience) < 0 {
		return refuse("a setting is negative; use 0 for the default")
	}
	return nil
}

// Info describes the source.
func (s Source[T, P]) Info() operator.SourceInfo {
	info := operator.SourceInfo{Kind: s.Kind, Attrs: s.Attrs, Unbounded: s.Endless || s.Relist > 0, Changes: s.Changes,
		Transactional: s.Transactional}
	if s.Endless {
		info.Assign = operator.AssignSpread
	}
	return info
}

// Enumerator creates the job's split enumerator.
func (s Source[T, P]) Enumerator() (operator.Enumerator, error) {
	if err := s.Validate(); err != nil {
		return nil, err
	}
	return newEnumerator(s.settings(), func(ctx context.Context) ([]operator.Split, error) {
		found := []Split[P]{{ID: "all"}}
		if s.List != nil {
			var err error
			if found, err = s.List(ctx); err != nil {
				return nil, err
			}
		}
		splits := make([]operator.Split, len(found))
		for i := range found {
			splits[i] = found[i].Encode()
		}
		return splits, nil
	}), nil
}

// Encode converts the split to the engine's representation. Use it in a custom enumerator whose splits are read by the
// source's readers.
func (s Split[P]) Encode() operator.Split {
	return operator.Split{ID: s.ID, Data: position{At: encode(&s.At)}.encode(), Size: s.Size}
}

func (s Source[T, P]) settings() *settings {
	return (&settings{kind: s.Kind, relist: s.Relist, poll: s.Poll, rate: s.Rate, parallel: s.Parallel, buffer: s.Buffer,
		timeout: s.Timeout, patience: s.Patience, streams: s.Open != nil, transactional: s.Transactional}).withDefaults()
}

// Reader creates the reader of one subtask.
func (s Source[T, P]) Reader(ctx *operator.ReaderContext) (operator.Reader[T], error) {
	if err := s.Validate(); err != nil {
		return nil, err
	}
	r := newReader(s.settings(), ctx, reflect.TypeFor[T](), s.open)
	if s.Committed != nil {
		r.tell = func(ctx context.Context, splits []operator.Split) error { return tell(ctx, s.Committed, splits) }
	}
	if s.Backlog != nil {
		r.publishes = true
		return measuredReader[T, P]{&typedReader[T]{r}, s.Backlog}, nil
	}
	return &typedReader[T]{r}, nil
}

// open makes a connection to a split, or what stands for one.
func (s Source[T, P]) open(ctx context.Context, id string, at []byte) (connection, error) {
	from, err := splitAt[P](id, at)
	if err != nil {
		return connection{}, err
	}
	if s.Open == nil {
		return connection{next: func(ctx context.Context, at []byte, used *page) (*page, error) {
			from, err := splitAt[P](id, at)
			if err != nil {
				return nil, err
			}
			return fill(used, func(p *Page[T, P]) error { return s.Fetch(ctx, from, p) })
		}}, nil
	}
	stream, err := s.Open(ctx, from)
	if err == nil && stream == nil {
		err = errors.New("Open returned no stream") //nolint:staticcheck // Open is the name of the function
	}
	if err != nil {
		return connection{}, err
	}
	return connection{close: stream.Close, next: func(ctx context.Context, _ []byte, used *page) (*page, error) {
		return fill(used, func(p *Page[T, P]) error { return stream.Next(ctx, p) })
	}}, nil
}

// typedReader is a reader with the type of its records.
type typedReader[T any] struct{ *reader }

func (r *typedReader[T]) Read(into *operator.Records[T], limit int) (operator.Status, error) {
	got, err := r.read(flow.RowsOf(&into.Batch), limit)
	into.Split = got.split
	into.Done = got.done
	into.Bytes = got.bytes
	into.Progress = got.progress
	return got.Status, err
}

func encode[P any](at *P) []byte {
	c, err := codec.For[P]()
	if err != nil {
		panic(err) // Validate has looked
	}
	return c.AppendNamed(nil, at)
}

func splitAt[P any](id string, at []byte) (Split[P], error) {
	s := Split[P]{ID: id}
	c, err := codec.For[P]()
	if err == nil {
		_, err = c.Decode(at, &s.At)
	}
	if err != nil {
		return s, &flow.Failure{Domain: flow.DomainUser, Cause: fmt.Errorf("cannot decode the position of split %q as %T: %w", id, s.At, err)}
	}
	return s, nil
}

func tell[P any](ctx context.Context, committed func(context.Context, []Split[P]) error, splits []operator.Split) error {
	known := make([]Split[P], len(splits))
	for i, s := range splits {
		at, err := decodePosition(s)
		if err == nil {
			known[i], err = splitAt[P](s.ID, at.At)
		}
		if err != nil {
			return err
		}
	}
	return committed(ctx, known)
}

// fill has a page filled, in the memory of one that was read.
func fill[T, P any](used *page, by func(*Page[T, P]) error) (*page, error) {
	typed := &Page[T, P]{}
	if used != nil {
		typed = used.typed.(*Page[T, P])
		typed.Reset()
		*typed = Page[T, P]{Batch: typed.Batch, lent: unsafe.Pointer(unsafe.SliceData(typed.Values))}
	}
	if err := by(typed); err != nil {
		return nil, err
	}
	p := &page{rows: flow.RowsOf(&typed.Batch), next: encode(&typed.Next), done: typed.Done, bytes: typed.Bytes, refused: typed.refused, typed: typed, own: typed.own}
	p.inTransaction = typed.InTransaction && !typed.Done
	if after := typed.After; after != nil {
		p.after = func(i int) []byte { at := after(i); return encode(&at) }
		if n := len(typed.Values); n > 0 && string(p.next) == string(encode(new(P))) {
			p.next = p.after(n - 1)
		}
	}
	return p, nil
}
