package hudi

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"time"

	"github.com/weirflow/weir/connector/file"
	"github.com/weirflow/weir/connector/internal/lake"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/internal/base/lazyregexp"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/table"
)

// SourceOption is an option of [Source].
type SourceOption func(*reading)

// reading is the configuration of a source.
type reading struct {
	location      string
	asOf          instant
	follow        time.Duration
	readOptimized bool
	where         []table.Condition
	pushed        []table.Condition // those of a scan request, which only skip files
	columns       table.Schema      // of the records
	sql           bool
}

// either returns the wording for the interface that the user is using.
func (r *reading) either(sql, sdk string) string {
	if r.sql {
		return sql
	}
	return sdk
}

// AsOf reads the table as of an instant, such as "20260506070000000" (time travel). The default is the latest commit when
// the job starts.
func AsOf(instant string) SourceOption { return func(r *reading) { r.asOf = instant } }

// Follow reads the table and then the rows that later commits insert, polling at the given interval. A commit that updates,
// deletes or overwrites rows fails the job, because rows that were read cannot be retracted.
func Follow(interval time.Duration) SourceOption {
	return func(r *reading) {
		r.follow = interval
		if interval == 0 {
			r.follow = -1
		}
	}
}

// ReadOptimized reads only the base files of a merge-on-read table, which lack the changes since the last compaction.
// Without it, such a table is rejected.
func ReadOptimized() SourceOption { return func(r *reading) { r.readOptimized = true } }

// Where reads only the rows that satisfy all conditions, as [file.Where] does. Conditions on partition columns and on
// _hoodie_commit_time skip files without opening them. An incremental query is
// Where(table.Greater("_hoodie_commit_time", instant)).
func Where(conditions ...table.Condition) SourceOption {
	return func(r *reading) { r.where = append(r.where, conditions...) }
}

// Source reads a table into structs of type T, whose fields are mapped as for [file.Parquet].
func Source[T any](location string, opts ...SourceOption) operator.Source[T] {
	r := &reading{location: location}
	for _, o := range opts {
		o(r)
	}
	s := newSource(r, lake.Structs[T](r.where))
	switch {
	case r.follow < 0:
		s.Err = errors.New("hudi: the interval of Follow must be more than 0")
	case r.asOf != "" && !validInstant.MatchString(r.asOf):
		s.Err = fmt.Errorf("hudi: the argument of AsOf %s", invalidInstant(r.asOf))
	default:
		r.columns, s.Err = file.ParquetSchema(reflect.TypeFor[T]())
	}
	return s
}

var validInstant = lazyregexp.New(`^\d{14}(\d{3})?$`)

func invalidInstant(text string) string {
	return fmt.Sprintf("is %q, but must be an instant in the form yyyyMMddHHmmssSSS, such as 20260506070000000", text)
}

// accepts returns an error if the type of a table does not permit the source's options.
func (r *reading) accepts(c config) error {
	switch {
	case !c.mergeOnRead():
		return nil
	case r.follow != 0 || r.asOf != "":
		return fmt.Errorf("%w: time travel and streaming reads of a merge-on-read table; remove %s",
			ErrUnsupported, r.either("the options instant and follow", "AsOf and Follow"))
	case !r.readOptimized:
		return fmt.Errorf("%w: the log files of a merge-on-read table; to read its base files, which lack the changes since the "+
			"last compaction, add %s", ErrUnsupported, r.either("'query-type' = 'read_optimized'", "hudi.ReadOptimized()"))
	}
	return nil
}

// loadVersion returns the version with which the source starts.
func (r *reading) loadVersion(ctx context.Context, h *hudiTable) (*version, error) {
	c, err := h.readConfig(ctx)
	if err == nil {
		err = r.accepts(c)
	}
	if err != nil {
		return nil, err
	}
	return h.loadVersion(ctx, r.asOf)
}

type source[T any] struct {
	lake.Checked[T]
	r *reading
}

func newSource[T any](r *reading, files lake.Files[T]) *source[T] {
	return &source[T]{lake.Checked[T]{Source: files(r.location, file.FoundBy(r.finder, r.follow != 0), file.ViewedBy(r.view))}, r}
}

func (s *source[T]) Info() operator.SourceInfo {
	info := s.Source.Info()
	info.Kind = "hudi"
	if s.r.asOf != "" {
		info.Attrs = append(info.Attrs, graph.Attr{Key: "instant", Value: s.r.asOf})
	}
	return info
}

// LendingReader returns a reader for the SQL engine; see [lake.Lending].
func (s *source[T]) LendingReader(ctx *operator.ReaderContext) (operator.Reader[T], error) {
	return lake.Lending(s.Reader(ctx))
}
