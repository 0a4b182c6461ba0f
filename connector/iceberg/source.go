package iceberg

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"reflect"
	"strconv"
	"time"

	"github.com/weirflow/weir/connector/file"
	"github.com/weirflow/weir/connector/hybrid"
	"github.com/weirflow/weir/connector/internal/lake"
	"github.com/weirflow/weir/connector/internal/restclient"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/internal/base/unpack"
	"github.com/weirflow/weir/internal/format/parquet"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/table"
)

// SourceOption is an option of [Source].
type SourceOption interface{ source(r *reading) }

type sourceOption func(*reading)

func (o sourceOption) source(r *reading) { o(r) }

// reading is what is read of a table.
type reading struct {
	name        string
	catalog     catalogs // nil where the table is named by its place
	snapshot    *int64
	time        time.Time
	branch, tag string
	follow      time.Duration
	where       []table.Condition
	columns     table.Schema // of the records
	feed        bool         // read the change feed
	// deletes are those of the snapshot that is read. The change feed also needs those of its parent.
	deletes, parentDeletes deletes
	// pushed are the conditions of a scan request, which only skip files.
	pushed []table.Condition
	// others are columns that scan tasks map although they are not read: a job may resume with a query that reads them.
	others []string
	sql    bool // whether SQL defines the source
}

// Snapshot reads the table as of the given snapshot (time travel). The default is the latest snapshot when the job
// starts.
func Snapshot(id int64) SourceOption { return sourceOption(func(r *reading) { r.snapshot = &id }) }

// At reads the table as of the given time (time travel).
func At(t time.Time) SourceOption { return sourceOption(func(r *reading) { r.time = t }) }

// Follow reads the table and then the rows that are appended to it, polling for new snapshots at the given interval. A
// snapshot that deletes or updates rows fails the job unless the source reads the [ChangeFeed]. A rollback always does.
func Follow(interval time.Duration) SourceOption {
	return sourceOption(func(r *reading) {
		r.follow = interval
		if interval == 0 {
			r.follow = -1
		}
	})
}

// Where reads only the rows that satisfy all conditions, as [file.Where] does. Files whose metadata rules out a match
// are not opened.
func Where(conditions ...table.Condition) SourceOption {
	return sourceOption(func(r *reading) { r.where = append(r.where, conditions...) })
}

// Source reads a table into structs of type T, whose fields are mapped as for [file.Parquet]. The table is named by the
// path or URL of its directory or of a metadata file, or by its name in a catalog; see [REST] and [SQL].
func Source[T any](name string, opts ...SourceOption) operator.Source[T] {
	r := &reading{name: name}
	for _, o := range opts {
		o.source(r)
	}
	s := &source[T]{r: r, parquet: lake.Structs[T](r.where)}
	s.err = r.validate(reflect.TypeFor[T](), s.files(&lakeTable{root: "/"}, nil))
	return s
}

type source[T any] struct {
	r       *reading
	parquet lake.Files[T]
	err     error
}

// files returns the source of the table's data files.
func (s *source[T]) files(t *lakeTable, f *finder) operator.Source[T] {
	r := s.r
	view := func(ctx context.Context, data []byte) (*parquet.View, error) {
		var n note
		if err := unpack.Unmarshal(data, &n); err != nil {
			return nil, fmt.Errorf("iceberg: cannot decode the scan task for a file of %s: %w", r.name, err)
		}
		if n.Table != "" && n.Table != t.UUID {
			return nil, failed(recreated(t.name))
		}
		if !r.pinned() {
			n.adapt(t.schema(), &r.columns)
		}
		if err := n.checkPlanned(t, r); err != nil {
			return nil, err
		}
		return r.view(ctx, &n)
	}
	opts := []file.ColumnOption{file.FoundBy(func() (file.Finder, error) { return f, nil }, r.follow != 0), file.ViewedBy(view)}
	if r.feed {
		opts = append(opts, file.FoundRepeatedly())
	}
	return s.parquet(t.root+t.query, opts...)
}

func (r *reading) validate(t reflect.Type, files any) (err error) {
	switch {
	case r.follow < 0:
		return fmt.Errorf("iceberg: the interval of Follow is %v; it must be more than 0", r.follow)
	case r.snapshot != nil && !r.time.IsZero():
		return errors.New("iceberg: Snapshot and At are mutually exclusive; remove one of them")
	case r.ambiguous():
		return errors.New("iceberg: Branch, Tag, Snapshot and At are mutually exclusive; keep only one of them")
	}
	c, err := named(r.name, r.catalog)
	if err != nil {
		return err
	}
	if err := c.Close(); err != nil {
		return err
	}
	if r.columns, err = file.ParquetSchema(t); err != nil {
		return err
	}
	return cmp.Or(r.checkFeed(), files.(interface{ Validate() error }).Validate())
}

// Validate says what is wrong with the source's options or its type, before the job runs.
func (s *source[T]) Validate() error { return s.err }

func (s *source[T]) Info() operator.SourceInfo {
	r := s.r
	info := operator.SourceInfo{Kind: "iceberg", Unbounded: r.follow != 0, Attrs: []graph.Attr{{Key: "table", Value: r.name, Role: graph.Reads}}}
	add := func(key, value string) { info.Attrs = append(info.Attrs, graph.Attr{Key: key, Value: value}) }
	if r.catalog != nil {
		add("catalog", r.catalog.String())
	}
	if r.snapshot != nil {
		add("snapshot", strconv.FormatInt(*r.snapshot, 10))
	}
	if !r.time.IsZero() {
		add("at", r.time.Format(time.RFC3339))
	}
	if r.branch != "" {
		add("branch", r.branch)
	}
	if r.tag != "" {
		add("tag", r.tag)
	}
	if r.feed {
		add("change feed", "true")
	}
	for _, w := range r.where {
		add("where", w.String())
	}
	return info
}

// Enumerator makes the job's side.
func (s *source[T]) Enumerator() (operator.Enumerator, error) {
	if s.err != nil {
		return nil, s.err
	}
	e := &enumerator{finder: &finder{r: s.r}}
	e.Open = func(ctx context.Context, resumed bool) (operator.Enumerator, lake.Credentials, error) {
		t, c, err := s.r.load(ctx)
		if err == nil {
			err = c.Close()
		}
		if errors.Is(err, ErrNoTable) && resumed {
			err = dropped(s.r.name, err)
		}
		if err != nil {
			return nil, nil, failed(err)
		}
		files, err := s.files(t, e.finder).Enumerator()
		return files, t.with, err
	}
	return e, nil
}

// Reader makes the task's side.
func (s *source[T]) Reader(ctx *operator.ReaderContext) (operator.Reader[T], error) {
	if s.err != nil {
		return nil, s.err
	}
	t, c, err := s.r.load(restclient.WithLog(ctx.Context, ctx.Log))
	if err != nil {
		return nil, failed(err)
	}
	own := *ctx
	own.Context = t.with(ctx.Context)
	r, err := s.files(t, nil).Reader(&own)
	return r, errors.Join(err, c.Close())
}

// load reads the table's metadata.
func (r *reading) load(ctx context.Context) (*lakeTable, catalog, error) {
	c, err := named(r.name, r.catalog)
	if err != nil {
		return nil, nil, err
	}
	t, err := c.load(ctx)
	if err != nil {
		return nil, nil, errors.Join(err, c.Close())
	}
	return t, c, nil
}

type enumerator struct {
	lake.Deferred
	finder *finder
}

var _ hybrid.Versioned = (*enumerator)(nil)

// Version implements hybrid.Versioned.
func (e *enumerator) Version() table.Version { return e.finder.Version }

// LendingReader returns a reader for the SQL engine; see [lake.Lending].
func (s *source[T]) LendingReader(ctx *operator.ReaderContext) (operator.Reader[T], error) {
	return lake.Lending(s.Reader(ctx))
}
