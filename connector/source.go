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

// Source is an [operator.Source] made of functions that may wait for the outside. P is the type of a position in a
// split: a number, a time, a token, or a struct of exported fields. It is kept in checkpoints.
//
// Functions get a context that ends with the task, and must heed it. All but List run on goroutines of the source's
// own, those of different splits at the same time.
type Source[T, P any] struct {
	// Kind is what people read: "feed".
	Kind  string
	Attrs []graph.Attr
	// Err is what is wrong with the connector's own options. The job is refused with it before it starts.
	Err error
	// Changes is which changes of a table the source brings, where its records are such; see operator.SourceInfo.
	Changes flow.Changes

	// List finds the splits. Where it is nil there is one, read from the zero position on.
	List func(ctx context.Context) ([]Split[P], error)
	// Fetch adds the records after from.At to the page, or some of them, and says by [Page.Next] where to go on from. The
	// same position must give the same records in the same order for as long as the job may go back to it, or the page say
	// the positions of single records; see [Page.After].
	Fetch func(ctx context.Context, from Split[P], page *Page[T, P]) error
	// Open is for a source that sends records over a connection, in the place of Fetch: it connects to a split, from
	// from.At on. After an error the split is opened again, at the position behind the last page.
	Open func(ctx context.Context, from Split[P]) (Stream[T, P], error)
	// Committed is told how far the splits were read in the newest epoch that is committed, for an outside that wants to
	// know: a group's offsets, what may be deleted. It may be nil. An error is logged, and ends nothing.
	Committed func(ctx context.Context, splits []Split[P]) error
	// Backlog returns how much input follows the given positions (the consumer lag), for metrics. It receives the splits
	// of one subtask, each with the position after the last record that entered the job, or at the start of that
	// record's page if the page has no [Page.After]. It may be nil. See [operator.BacklogReader] for when it is called.
	Backlog func(ctx context.Context, splits []Split[P]) (operator.Backlog, error)

	// Endless says that splits have no end, as partitions have none. All of them are read side by side then.
	Endless bool
	// Relist is how often List is asked for new splits; 0 means once.
	Relist time.Duration
	// Poll is how long a split rests after a page without records, if the position has not moved either. The default is a second.
	Poll time.Duration
	// Rate is how many calls of Fetch, or Open, all subtasks together make in a second; 0 sets no limit.
	Rate float64
	// Parallel is how many calls of Fetch a subtask makes at a time, each for another split. The default is 8.
	Parallel int
	// Buffer is how many bytes a subtask fetches ahead. A page that is larger than all of it is fetched alone. The
	// default is 32 MiB.
	Buffer int
	// Timeout ends a call of List, Fetch or Open that takes longer. The default is a minute.
	Timeout time.Duration
	// Patience is how long a call that fails is tried again, with longer and longer pauses, before the task fails. Errors
	// that say that no retry helps (see [flow.Failure]) fail it at once, and the very first call is tried for 15 s at most.
	// The default is two minutes.
	Patience time.Duration
}

// Split is a part of the source that is read in its order, and where in it to begin.
type Split[P any] struct {
	// ID is unique within the source and stays the same over restarts.
	ID string
	At P
	// Size is the number of records left in it, for people to see the progress; 0 where it is not known.
	Size int64
}

// Page is what a call of Fetch, or of [Stream.Next], brings. It is empty before the call, and the source's after it.
type Page[T, P any] struct {
	// Batch has the records, with their event times where they have some; see [Page.Append].
	flow.Batch[T]
	// Next is the position behind the page.
	Next P
	// After returns the position behind record i of the page. It may be nil: a job that stops in the middle of a page
	// fetches it again then, and leaves out as many records as it had read. Where records may have vanished by then, or come
	// between, that would lose or repeat some: say their positions by After. Next may be left out then.
	After func(i int) P
	// Done says that the split ends with the page.
	Done bool
	// Bytes is how much was read from the outside for it; 0 takes the memory of its records.
	Bytes int

	refused []refused
	lent    unsafe.Pointer // the memory of an earlier page, to be filled again
	own     bool           // the records are in memory that belongs to the page
}

// Append adds a record. t is flow.MinTime for all records of a page, or for none.
func (p *Page[T, P]) Append(v T, t flow.Time) {
	if len(p.Values) == 0 {
		p.own = unsafe.Pointer(unsafe.SliceData(p.Values)) == p.lent
	}
	p.Batch.Append(v, t)
}

// Refuse notes a record that can't be read, behind those that were appended before. It goes where the user has said, see
// sdk.SkipBad. Operator and Where may be left out.
func (p *Page[T, P]) Refuse(rec operator.BadRecord) {
	p.refused = append(p.refused, refused{len(p.Values), rec})
}

// Stream is a connection to a split.
type Stream[T, P any] interface {
	// Next waits for records, adds them to the page, and says by [Page.Next] where to go on from. It returns what there
	// is, and does not wait for a page to be full.
	Next(ctx context.Context, page *Page[T, P]) error
	Close() error
}

// Validate says what is wrong with the settings, before the job runs.
func (s Source[T, P]) Validate() error {
	refuse := func(format string, args ...any) error {
		return &flow.Failure{Domain: flow.DomainUser, Message: fmt.Sprintf("source %q: ", s.Kind) + fmt.Sprintf(format, args...)}
	}
	if s.Err != nil {
		return refuse("%v", s.Err)
	}
	if (s.Fetch == nil) == (s.Open == nil) {
		return refuse("it needs one of Fetch and Open")
	}
	if err := codec.Check[P](); err != nil {
		return refuse("positions are kept in checkpoints, and their type can't be: %v", err)
	}
	if s.Rate < 0 || s.Parallel < 0 || s.Buffer < 0 || min(s.Relist, s.Poll, s.Timeout, s.Patience) < 0 {
		return refuse("a setting is negative; 0 takes the default")
	}
	return nil
}

// Info describes the source.
func (s Source[T, P]) Info() operator.SourceInfo {
	info := operator.SourceInfo{Kind: s.Kind, Attrs: s.Attrs, Unbounded: s.Endless || s.Relist > 0, Changes: s.Changes}
	if s.Endless {
		info.Assign = operator.AssignSpread
	}
	return info
}

// Enumerator makes the job's side.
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

// Encode is the split as the engine has it: for an enumerator of your own, whose splits are read by the source's readers.
func (s Split[P]) Encode() operator.Split {
	return operator.Split{ID: s.ID, Data: position{At: encode(&s.At)}.encode(), Size: s.Size}
}

func (s Source[T, P]) settings() *settings {
	return (&settings{kind: s.Kind, relist: s.Relist, poll: s.Poll, rate: s.Rate, parallel: s.Parallel, buffer: s.Buffer,
		timeout: s.Timeout, patience: s.Patience, streams: s.Open != nil}).withDefaults()
}

// Reader makes the task's side.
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
		err = errors.New("no stream has come from Open")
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
	into.Split, into.Done, into.Bytes, into.Progress = got.split, got.done, got.bytes, got.progress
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
		return s, &flow.Failure{Domain: flow.DomainUser, Cause: fmt.Errorf("the position of split %q can't be read as %T: %w", id, s.At, err)}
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
	if after := typed.After; after != nil {
		p.after = func(i int) []byte { at := after(i); return encode(&at) }
		if n := len(typed.Values); n > 0 && string(p.next) == string(encode(new(P))) {
			p.next = p.after(n - 1)
		}
	}
	return p, nil
}
