package delta

import (
	"cmp"
	"errors"
	"fmt"
	"reflect"
	"strings"

	"github.com/weirflow/weir/connector/file"
	"github.com/weirflow/weir/connector/internal/lake"
	"github.com/weirflow/weir/connector/internal/resync"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/table"
)

// SinkOption is an option of [Sink] and [ChangeSink].
type SinkOption func(*writing)

// writing is the configuration of a sink.
type writing struct {
	location   string // or the table's name in the catalog
	catalog    *Catalog
	partitions []string
	files      []file.SinkOption
	columns    table.Schema
	sql        bool // messages offer the remedies of SQL
	// indexes has the index of each partition column among the columns, and fields that of its struct field.
	indexes []int
	fields  [][]int

	properties map[string]string // of a table that the sink creates
	// The rest is for a sink that receives changes.
	keys      []string
	merge     int
	staleRows resync.Policy
	exclusive bool // no other engine may change the rows
}

// PartitionBy writes the rows to one directory per value of the columns. An existing table must be partitioned by the
// same columns.
func PartitionBy(columns ...string) SinkOption {
	return func(w *writing) { w.partitions = append(w.partitions, columns...) }
}

// RollSize sets the size in bytes at which the sink rolls over to a new file. The default is 128 MB.
func RollSize(bytes int64) SinkOption {
	return func(w *writing) { w.files = append(w.files, file.RollSize(bytes)) }
}

// Sink appends structs to a table, which it creates if it does not exist. Fields are mapped to columns as for
// [file.ParquetSink]. Each checkpoint of the job creates one version of the table, so a longer checkpoint interval
// (--checkpoint-interval 1m) produces fewer files and versions.
//
// The table is named by the path or URL of its directory, or by its name in a catalog; see [Into].
//
// The sink writes a Delta checkpoint every delta.checkpointInterval versions, 10 by default. Small files and old
// versions remain until you compact and vacuum the table, with Spark or with the Python package deltalake.
func Sink[T any](location string, opts ...SinkOption) operator.Sink[T] {
	w, err := newWriting(location, reflect.TypeFor[T](), opts)
	if err == nil && w.keyed() {
		err = errors.New("delta: Key applies only to ChangeSink")
	}
	return newSink[T](w, err)
}

func newWriting(location string, row reflect.Type, opts []SinkOption) (*writing, error) {
	w := &writing{location: location, properties: map[string]string{}}
	for _, o := range opts {
		o(w)
	}
	return w, cmp.Or(lake.Writable("delta", location), w.catalog.validate(location), w.learn(row), w.checkKeys(), w.checkProperties())
}

type sink[T any] struct {
	files *file.Sink[T] // only describes the data files
	w     *writing
	err   error
}

func newSink[T any](w *writing, err error) *sink[T] {
	return &sink[T]{files: dataSink[T](w, w.catalog.orUnresolved(w.location), w.partitions, nil), w: w, err: err}
}

// Validate checks the sink's options and its type before the job runs.
func (s *sink[T]) Validate() error { return cmp.Or(s.err, s.files.Validate()) }

func (s *sink[T]) Info() operator.SinkInfo {
	info := s.files.Info()
	info.Kind, info.Attrs = "delta", s.w.catalog.describe(info.Attrs, s.w.location)
	return info
}

func (s *sink[T]) Writer(ctx *operator.WriterContext) (operator.Writer[T], error) {
	if s.err != nil {
		return nil, s.err
	}
	to, err := s.w.target(ctx)
	if err != nil {
		return nil, err
	}
	return dataWriter[T](to, nil)
}

func (s *sink[T]) Committer(ctx *operator.CommitterContext) (operator.Committer, error) {
	if s.err != nil {
		return nil, s.err
	}
	c := *ctx
	// The log decides which files are replaced: see replace.go.
	c.Tell = nil
	c.Replace = false
	files, err := s.files.Committer(&c)
	if err != nil {
		return nil, err
	}
	app := appID(ctx.Job, ctx.Operator)
	return &committer{ctx: ctx, w: s.w, files: files, app: app, seen: progress{position: noPosition}, summaries: summaries{},
		filesAt: func(location string) (operator.Committer, error) { return fileSink[T](s.w, location).Committer(&c) }}, nil
}

// checkNames rejects columns with which no other engine could open the table.
func checkNames(columns []table.Column) error {
	seen := map[string]string{}
	for _, c := range columns {
		lower := strings.ToLower(c.Name)
		if other, ok := seen[lower]; ok {
			return fmt.Errorf("delta: the columns %q and %q differ only in case, which Delta Lake does not allow; rename one of them",
				other, c.Name)
		}
		seen[lower] = c.Name
		_, parts := lake.Parts(c.Type)
		if err := checkNames(parts); err != nil {
			return err
		}
	}
	return nil
}

func (w *writing) learn(t reflect.Type) (err error) {
	if w.columns, err = file.ParquetSchema(t); err != nil {
		return err
	}
	for _, c := range w.columns.Columns {
		if typeName(c.Type) == "" {
			return fmt.Errorf("delta: the column %q of %s has a type that Delta Lake does not support; "+
				"use a signed number, bool, string, []byte or time.Time", c.Name, t)
		}
	}
	if err := cmp.Or(checkNames(w.columns.Columns), w.findPartitions()); err != nil {
		return err
	}
	for _, name := range w.partitions {
		for _, f := range reflect.VisibleFields(t) {
			tag, _, _ := strings.Cut(f.Tag.Get("parquet"), ",")
			if f.IsExported() && !f.Anonymous && cmp.Or(tag, f.Name) == name {
				w.fields = append(w.fields, f.Index)
				break
			}
		}
	}
	return nil
}
