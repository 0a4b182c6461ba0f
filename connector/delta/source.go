package delta

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net/url"
	"reflect"
	"strings"
	"time"

	"github.com/vmihailenco/msgpack/v5"

	"github.com/weirflow/weir/checkpoint/store"
	"github.com/weirflow/weir/connector/file"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/table"
)

// SourceOption is an option of [Source].
type SourceOption func(*reading)

// reading is what is read of a table.
type reading struct {
	location string
	version  version
	time     time.Time
	follow   time.Duration
	where    []table.Condition
	columns  table.Schema // of the records
	// pushed are the conditions of a scan request, which only skip files.
	pushed []table.Condition
}

// Version reads the table as of the given version (time travel). The default is the latest version when the job starts.
func Version(v int64) SourceOption { return func(r *reading) { r.version = v } }

// At reads the table as of the given time (time travel).
func At(t time.Time) SourceOption { return func(r *reading) { r.time = t } }

// Follow reads the table and then the rows that are appended to it, polling for new versions at the given interval. A
// version that deletes or updates rows fails the job, because rows that were read cannot be retracted.
func Follow(interval time.Duration) SourceOption {
	return func(r *reading) {
		if r.follow = interval; interval == 0 {
			r.follow = -1
		}
	}
}

// Where reads only the rows that satisfy all conditions, as [file.Where] does. Files whose statistics in the log rule
// out a match are not opened. A null in a partition column satisfies only [table.Null].
func Where(conditions ...table.Condition) SourceOption {
	return func(r *reading) { r.where = append(r.where, conditions...) }
}

// Source reads a table into structs of type T, whose fields are mapped as for [file.Parquet].
func Source[T any](location string, opts ...SourceOption) operator.Source[T] {
	r := &reading{location: location, version: newest}
	for _, o := range opts {
		o(r)
	}
	s := &source[T]{Source: file.Parquet[T](location, file.Where(r.where...), file.FoundBy(r.finder, r.follow != 0)), r: r}
	s.err = r.validate(reflect.TypeFor[T]())
	return s
}

type source[T any] struct {
	operator.Source[T]
	r   *reading
	err error
}

func (r *reading) validate(t reflect.Type) (err error) {
	switch {
	case r.follow < 0:
		return fmt.Errorf("delta: the interval of Follow is %v; it must be more than 0", r.follow)
	case r.version < newest:
		return fmt.Errorf("delta: there is no version %d; the first version is 0", r.version)
	case r.version != newest && !r.time.IsZero():
		return errors.New("delta: Version and At are mutually exclusive; remove one of them")
	}
	r.columns, err = file.ParquetSchema(t)
	return err
}

// Validate says what is wrong with the source's options or its type, before the job runs.
func (s *source[T]) Validate() error {
	if s.err != nil {
		return s.err
	}
	if v, ok := s.Source.(interface{ Validate() error }); ok {
		return v.Validate()
	}
	return nil
}

func (s *source[T]) Info() operator.SourceInfo {
	info := s.Source.Info()
	info.Kind = "delta"
	if s.r.version != newest {
		info.Attrs = append(info.Attrs, graph.Attr{Key: "version", Value: fmt.Sprint(s.r.version)})
	}
	if !s.r.time.IsZero() {
		info.Attrs = append(info.Attrs, graph.Attr{Key: "at", Value: s.r.time.Format(time.RFC3339)})
	}
	return info
}

func (s *source[T]) Enumerator() (operator.Enumerator, error) {
	if s.err != nil {
		return nil, s.err
	}
	return s.Source.Enumerator()
}

func (r *reading) finder() (file.Finder, error) { return &finder{r: r, next: newest}, nil }

// finder finds the files of a table's version, and then those of its later commits.
type finder struct {
	r        *reading
	log      *log
	next     version // of the commit to be read next; newest before the table was
	protocol protocol
	metaData metaData
}

// failed says whether a repeat may help.
func failed(err error) error {
	if _, ok := errors.AsType[*flow.Failure](err); ok || err == nil {
		return err
	}
	stays := errors.Is(err, ErrUnsupported) || errors.Is(err, ErrNoTable) || errors.Is(err, ErrConflict) || errors.Is(err, store.ErrUnconditional) || errors.Is(err, errors.ErrUnsupported) || errors.Is(err, fs.ErrPermission)
	return &flow.Failure{Domain: flow.DomainExternal, Retryable: !stays, Cause: err}
}

// Find implements file.Finder.
func (f *finder) Find(ctx context.Context) (file.Finds, error) {
	finds := file.Finds{After: f.r.follow}
	var err error
	if f.log == nil {
		if f.log, err = open(ctx, f.r.location); err != nil {
			return finds, failed(err)
		}
	}
	if f.next == newest {
		s, err := f.log.load(ctx, f.r.version, f.r.time)
		if err == nil {
			f.protocol, f.metaData, f.next = s.protocol, s.metaData, s.version+1
			finds.Files, err = f.choose(s.ordered())
		}
		return finds, failed(err)
	}
	if f.metaData.SchemaString == "" { // restored
		s, err := f.log.load(ctx, f.next-1, time.Time{})
		if err != nil {
			return finds, failed(err)
		}
		f.protocol, f.metaData = s.protocol, s.metaData
	}
	for {
		actions, err := f.log.commit(ctx, f.next)
		if errors.Is(err, fs.ErrNotExist) {
			return finds, nil
		}
		if err != nil {
			return finds, failed(err)
		}
		added, err := f.changes(actions)
		if err != nil {
			return finds, failed(err)
		}
		chosen, err := f.choose(added)
		if err != nil {
			return finds, failed(err)
		}
		finds.Files = append(finds.Files, chosen...)
		f.next++
	}
}

// changes are the files that a commit adds with new rows. Others are old rows in new files.
func (f *finder) changes(actions []action) ([]add, error) {
	var added []add
	for _, a := range actions {
		switch {
		case a.Protocol != nil:
			f.protocol = *a.Protocol
		case a.MetaData != nil:
			f.metaData = *a.MetaData
		case a.Add != nil && a.Add.DataChange:
			added = append(added, *a.Add)
		case a.Remove != nil && a.Remove.DataChange:
			return nil, fmt.Errorf("delta: version %d of %s: %w: the version removes rows, but Follow supports only append-only tables; restart the job from scratch to read the current contents of the table", f.next, f.log.at, ErrConflict)
		}
	}
	return added, nil
}

// choose leaves out the files that can have no row which is wanted.
func (f *finder) choose(files []add) ([]file.Find, error) {
	if err := f.protocol.readable(&f.metaData); err != nil {
		return nil, fmt.Errorf("delta: reading %s: %w", f.log.at, err)
	}
	schema, err := f.metaData.schema()
	if err != nil {
		return nil, err
	}
	for _, c := range f.r.columns.Columns {
		if schema.find(c.Name) == nil && !c.Optional {
			return nil, &flow.Failure{Domain: flow.DomainUser, Message: fmt.Sprintf("delta: the table %s has no column %q; its columns are %q; map the column with a `parquet:\"...\"` tag, or make the field a pointer", f.log.at, c.Name, schema.names())}
		}
	}
	tests, err := testsOf(f.r.where, &schema, f.metaData.PartitionColumns)
	if err != nil {
		return nil, &flow.Failure{Domain: flow.DomainUser, Cause: fmt.Errorf("delta: reading %s: %w", f.log.at, err)}
	}
	tests = append(tests, pushedTests(f.r.pushed, &schema, f.metaData.PartitionColumns)...)
	var finds []file.Find
	for i := range files {
		a := &files[i]
		if !tests.may(a) {
			continue
		}
		path, err := url.PathUnescape(a.Path)
		if err != nil {
			return nil, fmt.Errorf("delta: the log of %s names the file %q, which is not a valid path: %w", f.log.at, a.Path, err)
		}
		if !strings.Contains(path, "://") {
			path = f.log.root + "/" + path
		} else if !strings.HasPrefix(path, f.log.root+"/") {
			return nil, fmt.Errorf("delta: %s: %w: files outside the table's location, such as %s", f.log.at, ErrUnsupported, path)
		}
		values := maps.Clone(a.PartitionValues)
		for name, v := range values {
			if v != nil && *v == "" { // of any type that is no value ("Partition Value Serialization" in the protocol)
				values[name] = nil
			}
		}
		finds = append(finds, file.Find{Path: path, Size: a.Size, Modified: time.UnixMilli(a.ModificationTime), Values: values})
	}
	return finds, nil
}

// found is the finder's snapshot.
type found struct {
	Next version `msgpack:"next"`
}

// Snapshot implements file.Finder.
func (f *finder) Snapshot() ([]byte, error) { return msgpack.Marshal(&found{f.next}) }

// Restore implements file.Finder.
func (f *finder) Restore(data []byte) error {
	var s found
	if err := msgpack.Unmarshal(data, &s); err != nil {
		return fmt.Errorf("delta: the saved position in the log of %s cannot be read: %w", f.r.location, err)
	}
	f.next = s.Next
	return nil
}

// Close implements file.Finder.
func (f *finder) Close() error {
	if f.log == nil {
		return nil
	}
	return f.log.Close()
}
