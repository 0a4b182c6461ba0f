package lake

import (
	"context"

	"github.com/weirflow/weir/connector/file"
	"github.com/weirflow/weir/connector/internal/restclient"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/operator/discovery"
	"github.com/weirflow/weir/table"
)

// Files returns the source of a table's data files, once the table's location is known.
type Files[T any] func(location string, opts ...file.ColumnOption) operator.Source[T]

// Structs reads the rows that satisfy some conditions into structs.
func Structs[T any](where []table.Condition) Files[T] {
	return func(location string, opts ...file.ColumnOption) operator.Source[T] {
		all := []file.ParquetOption{file.Where(where...)}
		for _, o := range opts {
			all = append(all, o)
		}
		return file.Parquet[T](location, all...)
	}
}

// Chunks reads the rows of a request.
func (d *Defined) Chunks(request table.ScanRequest) Files[table.Chunk] {
	return func(location string, opts ...file.ColumnOption) operator.Source[table.Chunk] {
		return file.ParquetTable(location, d.Of, opts...).Source(request)
	}
}

// Lending makes a new reader of data files return lent chunks, whose vectors may be encoded.
func Lending[T any](r operator.Reader[T], err error) (operator.Reader[T], error) {
	if lender, ok := r.(interface{ Lend() }); ok {
		lender.Lend()
	}
	return r, err
}

// Checked is a source of data files with the error of its table's options.
type Checked[T any] struct {
	operator.Source[T]
	Err error
}

// Validate checks the source's options and its type before the job runs.
func (s *Checked[T]) Validate() error {
	if v, ok := s.Source.(interface{ Validate() error }); ok && s.Err == nil {
		return v.Validate()
	}
	return s.Err
}

// Enumerator implements operator.Source.
func (s *Checked[T]) Enumerator() (operator.Enumerator, error) {
	if s.Err != nil {
		return nil, s.Err
	}
	return s.Source.Enumerator()
}

// Deferred is an enumerator of data files that is created at its first discovery, when a catalog tells the table's location.
type Deferred struct {
	// Open returns the enumerator, and the function that adds the table's credentials to a context.
	Open func(ctx context.Context, resumed bool) (operator.Enumerator, Credentials, error)

	inner operator.Enumerator
	with  Credentials
	saved []byte
}

// Credentials makes the buckets that are opened with a context use the credentials of a catalog.
type Credentials = func(context.Context) context.Context

// Discover implements operator.Enumerator.
func (e *Deferred) Discover(ctx context.Context) (operator.Discovery, error) {
	ctx = restclient.WithLog(ctx, discovery.From(ctx).Log)
	if e.inner == nil {
		inner, with, err := e.Open(ctx, len(e.saved) > 0)
		if err == nil && len(e.saved) > 0 {
			err = inner.Restore(e.saved)
		}
		if err != nil {
			return operator.Discovery{}, err
		}
		e.inner = inner
		e.with = with
	}
	return e.inner.Discover(e.with(ctx))
}

// Finished implements operator.Enumerator.
func (e *Deferred) Finished(ids []string) {
	if e.inner != nil {
		e.inner.Finished(ids)
	}
}

// Snapshot implements operator.Enumerator.
func (e *Deferred) Snapshot() ([]byte, error) {
	if e.inner == nil {
		return e.saved, nil
	}
	return e.inner.Snapshot()
}

// Restore implements operator.Enumerator.
func (e *Deferred) Restore(data []byte) error {
	e.saved = data
	return nil
}

// Close implements operator.Enumerator.
func (e *Deferred) Close() error {
	if e.inner == nil {
		return nil
	}
	return e.inner.Close()
}
