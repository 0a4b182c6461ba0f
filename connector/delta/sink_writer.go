package delta

import (
	"context"
	"errors"
	"fmt"
	"path"
	"reflect"
	"slices"
	"time"

	"github.com/weirflow/weir/checkpoint/store/object"
	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/file"
	"github.com/weirflow/weir/connector/internal/lake"
	"github.com/weirflow/weir/connector/internal/restclient"
	"github.com/weirflow/weir/operator"
)

// fileSink returns a sink of Parquet files in the table's directory.
func fileSink[T any](w *writing, location string, opts ...file.SinkOption) *file.Sink[T] {
	opts = append(slices.Clip(w.files), opts...)
	if w.sql {
		return any(file.RowSink(location, "parquet", w.columns.Columns, append(opts, file.NestedColumns(nil))...)).(*file.Sink[T])
	}
	return file.ParquetSink[T](location, opts...)
}

// dataSink returns the sink of the data files. names has the physical names of the partition columns. generation is nil for a sink
// that appends.
func dataSink[T any](w *writing, location string, names []string, generation *int, opts ...file.SinkOption) *file.Sink[T] {
	files := fileSink[T](w, location, opts...)
	if len(names) == 0 && generation == nil {
		return files
	}
	partitionOf := partitionFolders[T](w, names)
	if generation == nil {
		return files.PartitionBy(partitionOf)
	}
	prefix := generationFolders("", generation)
	return files.PartitionBy(func(v T) string {
		switch {
		case len(names) == 0:
			return prefix()
		case *generation == 0:
			return partitionOf(v)
		}
		return prefix() + "/" + partitionOf(v)
	})
}

// partitionFolders returns a function that names the directory of a row's partition.
func partitionFolders[T any](w *writing, names []string) func(T) string {
	if w.sql {
		return any(func(row connector.Row) string {
			return folder(names, func(i int) string { return rowValue(w.columns.Columns[w.indexes[i]].Type.Kind, &row[w.indexes[i]]) })
		}).(func(T) string)
	}
	return func(v T) string {
		return folder(names, func(i int) string { return valueOf(reflect.ValueOf(v).FieldByIndex(w.fields[i])) })
	}
}

// generationFolders returns a function that names the directory of the current generation, below a parent.
func generationFolders(parent string, generation *int) func() string {
	known, name := 0, parent
	return func() string {
		if known != *generation {
			known, name = *generation, path.Join(parent, lake.GenerationFolder(*generation))
		}
		return name
	}
}

// target describes where and how a writer writes. It does not change during an attempt.
type target struct {
	*storage
	w        *writing
	location string
	ctx      *operator.WriterContext // with the credentials for the location
}

// target reads the physical names of the table's columns. The committer has validated the table, and validates each file.
func (w *writing) target(ctx *operator.WriterContext) (*target, error) {
	to := &target{w: w, location: w.location, ctx: new(*ctx)}
	if w.catalog != nil {
		t, err := w.catalog.resolve(restclient.WithLog(ctx.Context, ctx.Log), w.location, readWrite, "", w.rewrite())
		if err != nil {
			return nil, failed(err)
		}
		to.location, to.ctx.Context = t.root+t.query, object.WithLease(ctx.Context, t.lease)
	}
	h, err := loadHeader(to.ctx.Context, to.location)
	if err == nil {
		to.storage, err = w.storageOf(h)
	}
	if err != nil {
		return nil, failed(fmt.Errorf("delta: opening a writer: %w", err))
	}
	return to, nil
}

// loadHeader returns the latest version of a table without its files, or a header without a position if there is no table.
func loadHeader(ctx context.Context, location string) (header, error) {
	l, err := open(ctx, location)
	if err != nil {
		return header{}, err
	}
	defer l.Close() // It was only read.
	l.headerOnly = true
	switch s, err := l.load(ctx, newest, time.Time{}); {
	case errors.Is(err, ErrNoTable):
		return header{position: noPosition}, nil
	case err != nil:
		return header{}, err
	default:
		return s.header, nil
	}
}

// dataWriter creates the writer of the data files.
func dataWriter[T any](to *target, generation *int) (operator.Writer[T], error) {
	var opts []file.SinkOption
	if to.mode != unmapped {
		opts = append(opts, file.MappedColumns(to.mappings(to.w.columns.Names())))
	}
	return dataSink[T](to.w, to.location, to.physicalNames(to.w.partitions), generation, opts...).Writer(to.ctx)
}
