package delta

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"reflect"
	"time"

	"github.com/weirflow/weir/connector/file"
	"github.com/weirflow/weir/connector/internal/lake"
	"github.com/weirflow/weir/connector/internal/restclient"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/table"
)

// SourceOption is an option of [Source].
type SourceOption func(*reading)

// reading is the configuration of a source.
type reading struct {
	location string // the table's name in the catalog, until it is resolved
	catalog  *Catalog
	table    *registration // nil without a catalog, and until the name is resolved
	version  version
	time     time.Time
	follow   time.Duration
	feed     bool     // read the change data feed
	start    *version // of the feed
	where    []table.Condition
	columns  table.Schema // of the records
	sql      bool         // messages offer the remedies of SQL
	// pushed are the conditions of a scan request, which only skip files.
	pushed []table.Condition
}

// Version reads the table as of the given version (time travel). The default is the latest version when the job starts.
func Version(v int64) SourceOption { return func(r *reading) { r.version = v } }

// At reads the table as of the given time (time travel).
func At(t time.Time) SourceOption { return func(r *reading) { r.time = t } }

// Follow reads the table and then the rows that are appended to it, polling for new versions at the given interval. A
// version that deletes or updates rows fails the job, unless the source reads the [ChangeFeed]. So does
// a table that is dropped, recreated or restored from a backup, and a log cleanup that removes an unread version.
func Follow(interval time.Duration) SourceOption {
	return func(r *reading) {
		r.follow = interval
		if interval == 0 {
			r.follow = -1
		}
	}
}

// Where reads only the rows that satisfy all conditions, as [file.Where] does. Files whose statistics in the log rule
// out a match are not opened. A null in a partition column satisfies only [table.Null].
func Where(conditions ...table.Condition) SourceOption {
	return func(r *reading) { r.where = append(r.where, conditions...) }
}

// Source reads a table into structs of type T, whose fields are mapped as for [file.Parquet]. The table is named by the
// path or URL of its directory, or by its name in a catalog; see [From].
func Source[T any](location string, opts ...SourceOption) operator.Source[T] {
	r := &reading{location: location, version: newest}
	for _, o := range opts {
		o(r)
	}
	s := newSource(r, lake.Structs[T](r.where))
	s.Err = cmp.Or(r.validate(reflect.TypeFor[T]()), r.catalog.validate(location))
	return s
}

type source[T any] struct {
	lake.Checked[T] // of the data files; for a table in a catalog it only describes them
	parquet         lake.Files[T]
	r               *reading
}

func newSource[T any](r *reading, parquet lake.Files[T]) *source[T] {
	s := &source[T]{r: r, parquet: parquet}
	s.Source = s.files(r.catalog.orUnresolved(r.location), r)
	return s
}

// files returns the source of the table's data files.
func (s *source[T]) files(location string, r *reading) operator.Source[T] {
	opts := []file.ColumnOption{file.FoundBy(r.finder, r.follow != 0), file.ViewedBy(r.view)}
	if r.feed {
		opts = append(opts, file.FoundRepeatedly())
	}
	return s.parquet(location, opts...)
}

func (r *reading) validate(t reflect.Type) (err error) {
	switch {
	case r.follow < 0:
		return fmt.Errorf("delta: the interval of Follow is %v; it must be more than 0", r.follow)
	case r.version < newest:
		return fmt.Errorf("delta: there is no version %d; the first version is 0", r.version)
	case r.start != nil && *r.start < 0:
		return fmt.Errorf("delta: there is no version %d; the first version is 0", *r.start)
	case r.start != nil && !r.feed:
		return errors.New("delta: StartingVersion applies to the change data feed; add ChangeFeed, or use Version for time travel")
	case r.version != newest && !r.time.IsZero():
		return errors.New("delta: Version and At are mutually exclusive; remove one of them")
	}
	r.columns, err = file.ParquetSchema(t)
	return err
}

func (s *source[T]) Info() operator.SourceInfo {
	info := s.Source.Info()
	info.Kind, info.Attrs = "delta", s.r.catalog.describe(info.Attrs, s.r.location)
	if s.r.version != newest {
		info.Attrs = append(info.Attrs, graph.Attr{Key: "version", Value: fmt.Sprint(s.r.version)})
	}
	if s.r.feed {
		info.Attrs = append(info.Attrs, graph.Attr{Key: "change feed", Value: "true"})
	}
	if !s.r.time.IsZero() {
		info.Attrs = append(info.Attrs, graph.Attr{Key: "at", Value: s.r.time.Format(time.RFC3339)})
	}
	return info
}

func (s *source[T]) Enumerator() (operator.Enumerator, error) {
	if s.Err != nil || s.r.catalog == nil {
		return s.Checked.Enumerator()
	}
	e := &catalogEnumerator{r: s.r}
	e.Open = func(ctx context.Context, _ bool) (operator.Enumerator, lake.Credentials, error) {
		r, err := s.r.resolve(ctx, e.saved.Location)
		if err != nil {
			return nil, nil, failed(err)
		}
		e.saved.Location = r.table.root
		files, err := s.files(r.location, r).Enumerator()
		return files, r.with, err
	}
	return e, nil
}

func (s *source[T]) Reader(ctx *operator.ReaderContext) (operator.Reader[T], error) {
	if s.r.catalog == nil {
		return s.Source.Reader(ctx)
	}
	if s.Err != nil {
		return nil, s.Err
	}
	r, err := s.r.resolve(restclient.WithLog(ctx.Context, ctx.Log), "")
	if err != nil {
		return nil, failed(err)
	}
	own := *ctx
	own.Context = r.with(ctx.Context)
	return s.files(r.location, r).Reader(&own)
}

// LendingReader returns a reader for the SQL engine; see [lake.Lending].
func (s *source[T]) LendingReader(ctx *operator.ReaderContext) (operator.Reader[T], error) {
	return lake.Lending(s.Reader(ctx))
}
