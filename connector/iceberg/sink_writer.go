package iceberg

import (
	"context"
	"errors"
	"slices"
	"unsafe"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/file"
	"github.com/weirflow/weir/connector/internal/restclient"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/format/parquet"
	"github.com/weirflow/weir/operator"
)

func (s *sink[T]) Writer(ctx *operator.WriterContext) (operator.Writer[T], error) {
	if s.err != nil {
		return nil, s.err
	}
	to, err := s.w.target(ctx)
	if err != nil {
		return nil, err
	}
	data, err := fileWriter[T](to, ctx, rows, nil)
	if err != nil {
		return nil, err
	}
	return &writer[T]{data, to, newProgress(s.w)}, nil
}

// writer wraps a writer of package file, and adds the table's details to its committable.
type writer[T any] struct {
	operator.Writer[T]
	to    *target
	after *progress // nil without the option After
}

func (w *writer[T]) Write(b *flow.Batch[T]) error {
	if len(w.to.required) > 0 {
		for i := range b.Values {
			if err := w.to.checkRequired(unsafe.Pointer(&b.Values[i]), true); err != nil {
				return err
			}
		}
	}
	if w.after != nil {
		for i := range b.Values {
			w.after.see(unsafe.Pointer(&b.Values[i]))
		}
	}
	return w.Writer.Write(b)
}

func (w *writer[T]) Prepare(b flow.Barrier) ([]byte, error) {
	data, err := w.Writer.Prepare(b)
	if err != nil || data == nil {
		return nil, err
	}
	p := w.to.committable
	p.Data = data
	p.After = w.after.take()
	return p.encode()
}

// target describes where and how a writer writes. It does not change during an attempt.
type target struct {
	w *writing
	// committable has the fields that all committables of the writer share.
	committable prepared
	query       string // the parameters of the directory's URL
	with        func(context.Context) context.Context
	ids         fieldIDs
	nested      map[string]*parquet.Mapping
	// parts are the partition fields. deleteParts is the same, or nil if a key does not determine its partition.
	parts, deleteParts []part
	// required lists the columns of a connector.Row that must not be null. The fields of a struct cannot be.
	required []requiredColumn
}

type requiredColumn struct {
	index int
	key   bool
}

// target loads the table, which the committer has created and validated.
func (w *writing) target(ctx *operator.WriterContext) (*target, error) {
	c, err := named(w.name, w.catalog)
	if err != nil {
		return nil, err
	}
	t, err := c.load(restclient.WithLog(ctx.Context, ctx.Log))
	if err = errors.Join(err, c.Close()); err != nil {
		return nil, failed(err)
	}
	ids := w.publishedIDs(t, jobName(ctx.Job, ctx.Operator))
	if err := w.checkSchema(t, ids, ids); err != nil { // The table has just changed, and the next attempt binds it again.
		return nil, &flow.Failure{Domain: flow.DomainExternal, Retryable: true, Cause: err, Message: err.Error()}
	}
	to := &target{w: w, committable: prepared{Table: t.UUID, Spec: t.DefaultSpec, Dir: t.dataDir()}, query: t.query, with: t.with, ids: ids}
	if to.nested, err = w.nestedIDs(t.schema(), ids); err != nil {
		return nil, failed(err)
	}
	byKey := true
	for _, f := range t.spec(t.DefaultSpec).Fields {
		if f.Transform == void {
			continue
		}
		col := w.columnOf(ids, f.Source)
		byKey = byKey && col != nil && slices.Contains(w.keys, col.Name)
		if col != nil { // Otherwise the value is null in all rows.
			to.parts = append(to.parts, part{RowField: w.field(col.Name), typ: typeName(col.Type), by: f.Transform, name: f.Name})
		}
	}
	if byKey {
		to.deleteParts = to.parts
	}
	for i, col := range w.columns.Columns {
		c := t.schema().column(ids[col.Name])
		key := slices.Contains(w.keys, col.Name)
		if w.row == rowType && (key || c != nil && c.Required) {
			to.required = append(to.required, requiredColumn{i, key})
		}
	}
	return to, nil
}

// checkRequired rejects a null in a required column. A row that is not whole, such as a deletion, needs only its key.
func (to *target) checkRequired(row unsafe.Pointer, whole bool) error {
	for _, c := range to.required {
		if (*(*connector.Row)(row))[c.index].Null && (whole || c.key) {
			return user("a row has null in the column %q, which is required in the table %s; filter out such rows, "+
				"or replace the null with coalesce", to.w.columns.Columns[c.index].Name, to.w.name)
		}
	}
	return nil
}

// fileWriter creates the writer of the data files or of the equality delete files. For generation, see [lake.ChangeWriter].
func fileWriter[T any](to *target, ctx *operator.WriterContext, content int32, generation *int) (operator.Writer[T], error) {
	w := to.w
	dir := to.committable.Dir
	ids := to.ids
	parts := to.parts
	if content == equals {
		dir += deletesSuffix
		ids = fieldIDs{}
		parts = to.deleteParts
		for _, k := range w.keys {
			ids[k] = to.ids[k]
		}
	}
	opts := append(slices.Clip(w.files), file.ColumnIDs(ids), file.NestedColumns(to.nested))
	var s *file.Sink[T]
	if w.row == rowType {
		s = any(file.RowSink(dir+to.query, "parquet", w.columns.Columns, opts...)).(*file.Sink[T])
	} else {
		s = file.ParquetSink[T](dir+to.query, opts...)
	}
	if len(parts) > 0 || generation != nil {
		s = s.PartitionBy(folderOf[T](parts, generation))
	}
	own := *ctx
	own.Context = to.with(ctx.Context)
	return s.Writer(&own)
}

// deletesSuffix turns the directory of the data files into that of the delete files.
const deletesSuffix = "-deletes"

// dataDir returns the directory for new data files.
func (t *lakeTable) dataDir() string {
	if dir := t.Properties["write.data.path"]; dir != "" {
		return plain(dir)
	}
	return t.root + "/data"
}
