package connector

import (
	"context"
	"time"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
)

// Convert returns a source that converts the records of another source, one read at a time. Splits, positions and all
// other properties are those of the underlying source. begin is called once per reader. The function that it returns
// may produce fewer or more records than it receives, and passes bad records to ctx.Bad.
func Convert[A, B any](from operator.Source[A], begin func(ctx *operator.ReaderContext) func(read *operator.Records[A], into *operator.Records[B]) error) operator.Source[B] {
	return ConvertWithPlaces(from, func(ctx *operator.ReaderContext, _ operator.PlaceReader) func(*operator.Records[A], *operator.Records[B]) error {
		return begin(ctx)
	})
}

// ConvertWithPlaces is like [Convert], and also gives begin the positions of the records in each read, such as their
// files and lines. places is nil if the underlying reader does not know them.
func ConvertWithPlaces[A, B any](from operator.Source[A],
	begin func(ctx *operator.ReaderContext, places operator.PlaceReader) func(read *operator.Records[A], into *operator.Records[B]) error,
) operator.Source[B] {
	return &converted[A, B]{from: from, begin: begin}
}

// ConvertEach is like [Convert] for a function that turns each record into one, which keeps its timestamp and its position.
func ConvertEach[A, B any](from operator.Source[A], f func(A) B) operator.Source[B] {
	begin := func(*operator.ReaderContext, operator.PlaceReader) func(*operator.Records[A], *operator.Records[B]) error {
		return func(read *operator.Records[A], into *operator.Records[B]) error {
			for _, record := range read.Values {
				into.Values = append(into.Values, f(record))
			}
			into.Times = append(into.Times, read.Times...)
			return nil
		}
	}
	return &converted[A, B]{from: from, begin: begin, oneToOne: true}
}

type converted[A, B any] struct {
	from     operator.Source[A]
	begin    func(*operator.ReaderContext, operator.PlaceReader) func(*operator.Records[A], *operator.Records[B]) error
	oneToOne bool
}

func (c *converted[A, B]) Info() operator.SourceInfo { return c.from.Info() }

func (c *converted[A, B]) Validate() error {
	if v, ok := c.from.(interface{ Validate() error }); ok {
		return v.Validate()
	}
	return nil
}

func (c *converted[A, B]) Enumerator() (operator.Enumerator, error) { return c.from.Enumerator() }

func (c *converted[A, B]) Reader(ctx *operator.ReaderContext) (operator.Reader[B], error) {
	r, err := c.from.Reader(ctx)
	if err != nil {
		return nil, err
	}
	places, _ := r.(operator.PlaceReader)
	return &convertedReader[A, B]{readerOf: readerOf{r}, from: r, make: c.begin(ctx, places), oneToOne: c.oneToOne}, nil
}

type convertedReader[A, B any] struct {
	readerOf
	from     operator.Reader[A]
	make     func(*operator.Records[A], *operator.Records[B]) error
	read     operator.Records[A]
	oneToOne bool
}

// Place implements [operator.PlaceReader].
func (r *convertedReader[A, B]) Place(i int) string {
	if inner, ok := r.from.(operator.PlaceReader); ok && r.oneToOne {
		return inner.Place(i)
	}
	return r.readerOf.Place(i)
}

func (r *convertedReader[A, B]) Read(into *operator.Records[B], limit int) (operator.Status, error) {
	r.read.Reset()
	r.read.Split = ""
	r.read.Done = false
	r.read.Bytes = 0
	r.read.Progress = 0
	st, err := r.from.Read(&r.read, limit)
	if err != nil {
		return st, err
	}
	into.Split = r.read.Split
	into.Done = r.read.Done
	into.Bytes = r.read.Bytes
	into.Progress = r.read.Progress
	if len(r.read.Values) == 0 {
		return st, nil
	}
	return st, r.make(&r.read, into)
}

// readerOf is a reader but for what it reads, with what readers may do besides.
type readerOf struct{ anyReader }

type anyReader interface {
	Add(s operator.Split) error
	Where() string
	Snapshot() ([]operator.Split, error)
	Pause(split string, paused bool)
	Close() error
}

// Committed tells a reader that wants to know.
func (r readerOf) Committed(e flow.Epoch, splits []operator.Split) error {
	if inner, ok := r.anyReader.(operator.EpochReader); ok {
		return inner.Committed(e, splits)
	}
	return nil
}

// Queued is false where the reader lets no split wait.
func (r readerOf) Queued(split string) bool {
	inner, ok := r.anyReader.(operator.QueueReader)
	return ok && inner.Queued(split)
}

// Backfill implements [operator.BackfillReader] if the underlying reader does.
func (r readerOf) Backfill(split string) bool {
	inner, ok := r.anyReader.(operator.BackfillReader)
	return ok && inner.Backfill(split)
}

// Empty says that nobody knows, where the reader does not.
func (r readerOf) Empty(split string) (unseen time.Duration, ok bool) {
	if inner, ok := r.anyReader.(operator.FetchReader); ok {
		return inner.Empty(split)
	}
	return -1, true
}

// Place is that of all records that were read: some may have become one.
func (r readerOf) Place(int) string {
	if inner, ok := r.anyReader.(operator.PlaceReader); ok {
		return inner.Place(-1)
	}
	return r.Where()
}

// Backlog returns the backlog of the underlying reader, or an unknown backlog if that reader cannot measure it.
func (r readerOf) Backlog(ctx context.Context) (operator.Backlog, error) {
	if inner, ok := r.anyReader.(operator.BacklogReader); ok {
		return inner.Backlog(ctx)
	}
	return operator.Backlog{}, nil
}
