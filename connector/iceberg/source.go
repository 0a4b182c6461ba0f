package iceberg

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"strconv"
	"time"

	"github.com/vmihailenco/msgpack/v5"

	"github.com/weirflow/weir/connector/file"
	"github.com/weirflow/weir/connector/hybrid"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/table"
)

// SourceOption is an option of [Source].
type SourceOption interface{ source(r *reading) }

type sourceOption func(*reading)

func (o sourceOption) source(r *reading) { o(r) }

// reading is what is read of a table.
type reading struct {
	name     string
	catalog  catalogs // nil where the table is named by its place
	snapshot *int64
	time     time.Time
	follow   time.Duration
	where    []table.Condition
	columns  table.Schema // of the records
	deletes  deletes
	// pushed are the conditions of a scan request, which only skip files.
	pushed []table.Condition
	// others are columns that scan tasks map although they are not read: a job may resume with a query that reads them.
	others []string
}

// Snapshot reads the table as of the given snapshot (time travel). The default is the latest snapshot when the job
// starts.
func Snapshot(id int64) SourceOption { return sourceOption(func(r *reading) { r.snapshot = &id }) }

// At reads the table as of the given time (time travel).
func At(t time.Time) SourceOption { return sourceOption(func(r *reading) { r.time = t }) }

// Follow reads the table and then the rows that are appended to it, polling for new snapshots at the given interval. A
// snapshot that deletes or updates rows fails the job, because rows that were read cannot be retracted.
func Follow(interval time.Duration) SourceOption {
	return sourceOption(func(r *reading) {
		if r.follow = interval; interval == 0 {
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
	s := &source[T]{r: r, parquet: func(at string, opts ...file.ColumnOption) operator.Source[T] {
		all := []file.ParquetOption{file.Where(r.where...)}
		for _, o := range opts {
			all = append(all, o)
		}
		return file.Parquet[T](at, all...)
	}}
	s.err = r.validate(reflect.TypeFor[T](), s.files("/", nil))
	return s
}

type source[T any] struct {
	r       *reading
	parquet func(at string, opts ...file.ColumnOption) operator.Source[T]
	err     error
}

// files reads the table's files, which are in a folder or a bucket.
func (s *source[T]) files(at string, f *finder) operator.Source[T] {
	return s.parquet(at, file.FoundBy(func() (file.Finder, error) { return f, nil }, s.r.follow != 0), file.ViewedBy(s.r.view))
}

func (r *reading) validate(t reflect.Type, files any) (err error) {
	switch {
	case r.follow < 0:
		return fmt.Errorf("iceberg: the interval of Follow is %v; it must be more than 0", r.follow)
	case r.snapshot != nil && !r.time.IsZero():
		return errors.New("iceberg: Snapshot and At are mutually exclusive; remove one of them")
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
	return files.(interface{ Validate() error }).Validate()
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
	f := &finder{r: s.r}
	return &enumerator{finder: f, files: func(at string) (operator.Enumerator, error) { return s.files(at, f).Enumerator() }}, nil
}

// Reader makes the task's side.
func (s *source[T]) Reader(ctx *operator.ReaderContext) (operator.Reader[T], error) {
	if s.err != nil {
		return nil, s.err
	}
	t, c, err := s.r.load(ctx.Context)
	if err != nil {
		return nil, failed(err)
	}
	own := *ctx
	own.Context = t.with(ctx.Context)
	r, err := s.files(t.root+t.query, nil).Reader(&own)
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

// enumerator is package file's, which is made when it is known where the table is.
type enumerator struct {
	*finder
	files func(at string) (operator.Enumerator, error)
	in    operator.Enumerator // nil until then
	table *lakeTable
	saved []byte
}

var _ hybrid.Versioned = (*enumerator)(nil)

func (e *enumerator) Discover(ctx context.Context) (operator.Discovery, error) {
	if e.in == nil {
		t, c, err := e.r.load(ctx)
		if err == nil {
			err = c.Close()
		}
		if err != nil {
			return operator.Discovery{}, failed(err)
		}
		in, err := e.files(t.root + t.query)
		if err == nil && len(e.saved) > 0 {
			err = in.Restore(e.saved)
		}
		if err != nil {
			return operator.Discovery{}, err
		}
		e.in, e.table = in, t
	}
	return e.in.Discover(e.table.with(ctx))
}

// Version implements hybrid.Versioned.
func (e *enumerator) Version() table.Version { return e.found.Version }

func (e *enumerator) Finished(ids []string) {
	if e.in != nil {
		e.in.Finished(ids)
	}
}

func (e *enumerator) Snapshot() ([]byte, error) {
	if e.in == nil {
		return e.saved, nil
	}
	return e.in.Snapshot()
}

func (e *enumerator) Restore(data []byte) error {
	e.saved = data
	return nil
}

func (e *enumerator) Close() error {
	if e.in == nil {
		return nil
	}
	return e.in.Close()
}

// finder finds the files of a snapshot, and then those of later ones.
type finder struct {
	r *reading
	c catalog
	found
}

// found is the finder's snapshot.
type found struct {
	// Begun says that a snapshot was read, or that the table had none.
	Begun bool `msgpack:"begun"`
	// ID is the newest snapshot that was read.
	ID *int64 `msgpack:"id,omitempty"`
	// Version is what was read first, for who goes on with a topic that the table was written from.
	Version table.Version `msgpack:"version,omitempty"`
}

// Find implements file.Finder.
func (f *finder) Find(ctx context.Context) (file.Finds, error) {
	finds := file.Finds{After: f.r.follow}
	if f.c == nil {
		c, err := named(f.r.name, f.r.catalog)
		if err != nil {
			return finds, err
		}
		f.c = c
	}
	t, err := f.c.load(ctx)
	if err != nil {
		return finds, failed(err)
	}
	if !f.Begun {
		s, err := f.r.choose(t)
		if err != nil {
			return finds, err
		}
		if s != nil {
			p, err := f.r.planOf(t, s, false)
			if err == nil {
				finds.Files, err = p.files(ctx)
			}
			if err != nil {
				return finds, failed(err)
			}
			f.ID = &s.ID
			f.Version.ID = strconv.FormatInt(s.ID, 10)
			if f.Version.After, err = t.after(s); err != nil {
				return finds, failed(err)
			}
		}
		f.Begun = true
		return finds, nil
	}
	later, ok := t.since(f.ID)
	if !ok {
		was := "the first snapshot"
		if f.ID != nil {
			was = fmt.Sprintf("snapshot %d", *f.ID)
		}
		return finds, failed(fmt.Errorf("iceberg: %w: %s of %s, from which the job follows the table, has expired or was rolled back; retain snapshots for longer, and restart the job from scratch", ErrConflict, was, t.name))
	}
	for _, s := range later {
		switch op := s.Summary["operation"]; op {
		case "append", "": // the first version of the format needs none
			p, err := f.r.planOf(t, s, true)
			if err != nil {
				return finds, failed(err)
			}
			files, err := p.files(ctx)
			if err != nil {
				return finds, failed(err)
			}
			finds.Files = append(finds.Files, files...)
		case "replace": // old rows in new files
		default:
			return finds, failed(fmt.Errorf("iceberg: %w: snapshot %d of %s deletes or replaces rows (%s), but Follow supports only append-only tables; restart the job from scratch to read the current contents of the table", ErrConflict, s.ID, t.name, op))
		}
		f.ID = &s.ID
	}
	return finds, nil
}

// choose finds the snapshot that is to be read, nil if the table has none yet.
func (r *reading) choose(t *lakeTable) (*snapshot, error) {
	switch {
	case r.snapshot != nil:
		if s := t.snapshot(*r.snapshot); s != nil {
			return s, nil
		}
		ids := make([]int64, 0, 10)
		for _, s := range t.Snapshots[max(0, len(t.Snapshots)-cap(ids)):] {
			ids = append(ids, s.ID)
		}
		return nil, user("the table %s has no snapshot %d, or it has expired; the latest snapshots are %d", t.name, *r.snapshot, ids)
	case !r.time.IsZero():
		if s := t.at(r.time); s != nil {
			return s, nil
		}
		return nil, user("the table %s has no snapshot as of %s: it has expired, or the table was created later", t.name, r.time.Format(time.RFC3339))
	}
	return t.current(), nil
}

// Snapshot implements file.Finder.
func (f *finder) Snapshot() ([]byte, error) { return msgpack.Marshal(&f.found) }

// Restore implements file.Finder.
func (f *finder) Restore(data []byte) error {
	if err := msgpack.Unmarshal(data, &f.found); err != nil {
		return &flow.Failure{Domain: flow.DomainInternal, Cause: fmt.Errorf("iceberg: the saved position in the snapshots of %s cannot be read: %w", f.r.name, err)}
	}
	return nil
}

// Close implements file.Finder.
func (f *finder) Close() error {
	if f.c == nil {
		return nil
	}
	return f.c.Close()
}
