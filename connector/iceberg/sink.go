package iceberg

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/weirflow/weir/checkpoint/store/object"
	"github.com/weirflow/weir/connector/file"
	"github.com/weirflow/weir/connector/internal/lake"
	"github.com/weirflow/weir/connector/internal/resync"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/table"
)

// SinkOption is an option of [Sink] and [ChangeSink].
type SinkOption interface{ sink(w *writing) }

type sinkOption func(*writing)

func (o sinkOption) sink(w *writing) { o(w) }

// writing is how a table is written.
type writing struct {
	name       string
	catalog    catalogs // nil where the table is named by its place
	location   string   // of a table that is created in a catalog
	partitions []Partition
	keys       []string
	files      []file.SinkOption
	expire     time.Duration
	merge      int      // files; 0: none are
	after      []string // the columns of After
	row        reflect.Type
	columns    table.Schema
	changes    bool

	addColumns, ignoreRollbacks bool
	positionDeletes             bool
	exclusive                   bool // no other writer may change the rows
	staleRows                   resync.Policy

	testing struct {
		backoff time.Duration // after the first attempt of a commit
	}
}

// address identifies the table as the job names it.
func (w *writing) address() string {
	if w.catalog == nil {
		return w.name
	}
	return w.name + " in " + w.catalog.String()
}

// Partition is a partition field: a column and a transform. Create one with [Identity], [Bucket], [Truncate], [Year],
// [Month], [Day] or [Hour].
type Partition struct {
	column string
	by     transform
	name   string
}

// Identity partitions by the value of a column.
func Identity(column string) Partition { return Partition{column, identity, column} }

// Bucket partitions by the hash of a column, into n buckets.
func Bucket(column string, n int) Partition {
	return Partition{column, transform(fmt.Sprintf("bucket[%d]", n)), column + "_bucket"}
}

// Truncate partitions by the first n characters of a string, or by a number rounded down to a multiple of n.
func Truncate(column string, n int) Partition {
	return Partition{column, transform(fmt.Sprintf("truncate[%d]", n)), column + "_trunc"}
}

// Year partitions by the year of a time, in UTC.
func Year(column string) Partition { return Partition{column, "year", column + "_year"} }

// Month partitions by the month of a time.
func Month(column string) Partition { return Partition{column, "month", column + "_month"} }

// Day partitions by the day of a time.
func Day(column string) Partition { return Partition{column, "day", column + "_day"} }

// Hour partitions by the hour of a time.
func Hour(column string) Partition { return Partition{column, "hour", column + "_hour"} }

// PartitionBy sets the partition spec of a table that the sink creates. An existing table must have or have had the
// same spec; without this option it may have any spec.
func PartitionBy(by ...Partition) SinkOption {
	return sinkOption(func(w *writing) { w.partitions = append(w.partitions, by...) })
}

// Location sets the directory of a table that the sink creates in a catalog, such as s3://lake/sales/orders. It has no
// effect on an existing table. By default the catalog chooses the directory or, as AWS Glue does not, it is named after
// the table within the location of its namespace.
func Location(url string) SinkOption { return sinkOption(func(w *writing) { w.location = url }) }

// Key names the columns that uniquely identify a row. [ChangeSink] requires it.
func Key(columns ...string) SinkOption {
	return sinkOption(func(w *writing) { w.keys = append(w.keys, columns...) })
}

// RollSize sets the size in bytes at which the sink rolls over to a new file. The default is 128 MB.
func RollSize(bytes int64) SinkOption {
	return sinkOption(func(w *writing) { w.files = append(w.files, file.RollSize(bytes)) })
}

// AddColumns allows the sink to add the columns that the table lacks when the job starts. Without this option such a
// column is an error, and the sink never alters the schema of an existing table.
func AddColumns() SinkOption { return sinkOption(func(w *writing) { w.addColumns = true }) }

// IgnoreRollbacks continues the job after the table was rolled back or replaced, without the rows that this removed.
// By default the job fails.
func IgnoreRollbacks() SinkOption { return sinkOption(func(w *writing) { w.ignoreRollbacks = true }) }

// ExpireAfter expires snapshots that are older than age, unless a tag, a branch or the table's retention settings
// retain them, and deletes the files that no other snapshot references. A table that a sink creates without this option
// retains its latest 3,600 snapshots, and other tables retain all.
func ExpireAfter(age time.Duration) SinkOption {
	return sinkOption(func(w *writing) {
		w.expire = age
		if age == 0 {
			w.expire = -1
		}
	})
}

// KeepSnapshots makes the sink expire no snapshots. The metadata file that each commit rewrites then keeps growing.
func KeepSnapshots() SinkOption { return ExpireAfter(forever) }

// Sink appends structs to a table, which it creates if it does not exist. Fields are mapped to columns as for
// [file.ParquetSink]; see also [AddColumns]. The table is named as for [Source]. Each checkpoint creates one snapshot
// of the table, so a longer checkpoint interval (--checkpoint-interval 1m) produces fewer files and snapshots.
func Sink[T any](name string, opts ...SinkOption) operator.Sink[T] {
	return &sink[T]{newWriting(name, reflect.TypeFor[T](), false, opts)}
}

// ChangeSink writes a changelog stream: a row replaces the row with the same [Key], and a deletion removes it. Changes
// with the same key must reach the same subtask, as they do after sdk.KeyBy. Deleted rows are recorded in delete files,
// which readers apply to the data files (merge-on-read); see [MergeFiles]. A new CDC snapshot replaces the table's rows;
// see [DeleteStaleRows].
func ChangeSink[T any](name string, opts ...SinkOption) operator.Sink[flow.Change[T]] {
	return &changeSink[T]{newWriting(name, reflect.TypeFor[T](), true, opts)}
}

type written struct {
	w   *writing
	err error
}

func newWriting(name string, row reflect.Type, changes bool, opts []SinkOption) written {
	w := &writing{name: name, row: row, changes: changes}
	for _, o := range opts {
		o.sink(w)
	}
	return written{w, w.learn()}
}

func (w *writing) learn() (err error) {
	if w.staleRows != resync.Auto && !w.changes {
		return errors.New("iceberg: DeleteStaleRows and KeepStaleRows apply only to ChangeSink")
	}
	c, err := named(w.name, w.catalog)
	if err != nil {
		return err
	}
	if err := c.Close(); err != nil {
		return err
	}
	if w.catalog == nil {
		if err := lake.Writable("iceberg", w.name); err != nil {
			return err
		}
	}
	switch location := w.option("Location", "the option location"); {
	case w.location == "":
	case w.catalog == nil:
		return fmt.Errorf("iceberg: %s applies only to a table in a catalog; remove it", location)
	case strings.Contains(w.location, "?") || !object.IsURL(w.location) && !strings.HasPrefix(plain(w.location), "/"):
		return fmt.Errorf("iceberg: %s must be an absolute path or a URL without parameters, such as s3://lake/sales/orders", location)
	}
	if w.row != rowType {
		if w.columns, err = file.ParquetSchema(w.row); err != nil {
			return err
		}
	}
	for _, c := range w.columns.Columns {
		if lake.IsNested(c.Type) {
			if err := w.checkNested(c.Name); err != nil {
				return err
			}
		} else if typeName(c.Type) == "" {
			return fmt.Errorf("iceberg: the column %q of %s has a type that Iceberg does not support; use a signed number, bool, string, []byte, [16]byte or time.Time", c.Name, w.row)
		}
	}
	typeOf := func(name string) string {
		if at := w.columns.Find(name); at >= 0 && w.columns.Columns[at].Name == name {
			return typeName(w.columns.Columns[at].Type)
		}
		return ""
	}
	partitionBy := w.option("PartitionBy", "'partition-by'")
	for i, p := range w.partitions {
		typ := typeOf(p.column)
		if typ == "" {
			return fmt.Errorf("iceberg: %s names the column %q, which the rows do not have; the columns are %q",
				partitionBy, p.column, w.columns.Names())
		}
		if _, err := p.by.of(typ, zeros[typ]); err != nil || !w.partitionsBy(p.column) {
			return fmt.Errorf("iceberg: a table cannot be partitioned by %s of %q, which has type %s", p.by, p.column, typ)
		}
		if w.changes && !w.exclusive && !slices.Contains(w.keys, p.column) { // A replication accepts the cost of global deletes.
			return fmt.Errorf("iceberg: a table that receives changes must be partitioned by Key columns, and %q is not one: a row that moved to another partition would not replace the old row", p.column)
		}
		if slices.ContainsFunc(w.partitions[:i], func(o Partition) bool { return o.name == p.name }) {
			return fmt.Errorf("iceberg: %s names %q twice", partitionBy, p.name)
		}
		if p.by != identity && typeOf(p.name) != "" {
			return fmt.Errorf("iceberg: the partition field %s of %q would be named like the column %q, which other engines reject; "+
				"rename that column", p.by, p.column, p.name)
		}
	}
	for _, k := range w.keys {
		if typ := typeOf(k); typ == "" || typ == "float" || typ == "double" || w.columns.Columns[w.columns.Find(k)].Optional {
			return fmt.Errorf("iceberg: %s includes %q, which must be a column that is neither nullable nor a floating-point number",
				w.option("Key", "the primary key"), k)
		}
	}
	for i, c := range w.after {
		if typ := typeOf(c); typ != "int" && typ != "long" && (typ != "string" || i == 1) || w.columns.Columns[w.columns.Find(c)].Optional {
			return fmt.Errorf("iceberg: After names the column %q, which must be a non-nullable number in %s", c, w.row)
		}
	}
	switch {
	case w.changes && len(w.after) > 0:
		return errors.New("iceberg: After applies only to appended rows, because deletions do not record their source offsets")
	case w.changes && len(w.keys) == 0:
		return errors.New("iceberg: changes require a Key: the columns that uniquely identify a row")
	case w.positionDeletes && !w.changes:
		return errors.New("iceberg: PositionDeletes applies only to ChangeSink")
	case w.merge < 0 || w.merge == 1:
		return fmt.Errorf("iceberg: MergeFiles is %d; it must be at least 2", w.merge)
	case w.expire < 0:
		return fmt.Errorf("iceberg: ExpireAfter is %v; it must be more than 0", w.expire)
	}
	return nil
}

func (s *written) info(takes flow.Changes) operator.SinkInfo {
	info := operator.SinkInfo{Kind: "iceberg", Attrs: []graph.Attr{{Key: "table", Value: s.w.name}}, Guarantee: graph.ExactlyOnce, Takes: takes}
	if s.w.catalog != nil {
		info.Attrs = append(info.Attrs, graph.Attr{Key: "catalog", Value: s.w.catalog.String()})
	}
	return info
}

// Committer makes the job's side.
func (s *written) Committer(ctx *operator.CommitterContext) (operator.Committer, error) {
	if s.err != nil {
		return nil, s.err
	}
	return newCommitter(ctx, s.w), nil
}

// Validate says what is wrong with the sink's options or its type, before the job runs.
func (s *written) Validate() error { return s.err }

type sink[T any] struct{ written }

func (s *sink[T]) Info() operator.SinkInfo { return s.info(0) }
