package delta

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"unsafe"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/file"
	"github.com/weirflow/weir/connector/internal/lake"
	"github.com/weirflow/weir/connector/internal/resync"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/table"
)

// ChangeSink writes a changelog stream: a row replaces the row with the same [Key], and a deletion removes it. Changes with the same
// key must reach the same subtask, as they do after sdk.KeyBy. The table is named and created as by [Sink].
//
// Each checkpoint creates one version of the table. It removes the superseded rows by deletion vectors if the table enables them, as a
// table that the sink creates does by default, and otherwise by rewriting their files. See also [MergeFiles] and [DeleteStaleRows].
func ChangeSink[T any](location string, opts ...SinkOption) operator.Sink[flow.Change[T]] {
	w, err := newWriting(location, reflect.TypeFor[T](), opts)
	if err == nil && !w.keyed() {
		err = errors.New("delta: ChangeSink requires a Key: the columns that uniquely identify a row")
	}
	return &changeSink[T]{newSink[T](w, err)}
}

// Key names the columns that uniquely identify a row. [ChangeSink] requires it.
func Key(columns ...string) SinkOption {
	return func(w *writing) { w.keys = append(w.keys, columns...) }
}

// keyed reports whether the sink receives changes.
func (w *writing) keyed() bool { return len(w.keys) > 0 }

func (w *writing) checkKeys() error {
	for _, name := range w.keys {
		at := w.columns.Find(name)
		if at < 0 || w.columns.Columns[at].Name != name {
			return fmt.Errorf("delta: %s names the column %q, which the rows do not have; the columns are %q",
				w.either("the primary key", "Key"), name, w.columns.Names())
		}
		if c := w.columns.Columns[at]; c.Type.Kind.Store() == table.InFloats || lake.IsNested(c.Type) || c.Optional && !w.sql {
			return fmt.Errorf("delta: %s includes %q, which must be a column that is not nullable, nested or a floating-point number",
				w.either("the primary key", "Key"), name)
		}
	}
	switch {
	case !w.keyed() && (w.staleRows != resync.Auto || w.merge != 0):
		return errors.New("delta: DeleteStaleRows, KeepStaleRows and MergeFiles apply only to ChangeSink, with a Key")
	case w.merge < 0 || w.merge == 1:
		return errors.New("delta: the number of MergeFiles must be at least 2")
	}
	return nil
}

type changeSink[T any] struct{ *sink[T] }

func (s *changeSink[T]) Info() operator.SinkInfo {
	info := s.sink.Info()
	// Package resync tells the sinks of a job apart by the attribute table. The checkpoints of a job are attributed by the last
	// location, which must be that of a sink that appends: earlier releases appended to a table with a primary key.
	for _, a := range info.Attrs {
		if a.Key == "path" {
			a.Key = "table"
			info.Attrs = slices.Insert(slices.Clone(info.Attrs), 0, a)
		}
	}
	info.Takes = flow.AllChanges
	return info
}

// keysFolder has the key files of a checkpoint until it is committed. It is not hidden, so that VACUUM deletes what a job leaves behind.
const keysFolder = "weir-keys"

func (s *changeSink[T]) Writer(ctx *operator.WriterContext) (operator.Writer[flow.Change[T]], error) {
	if s.err != nil {
		return nil, s.err
	}
	to, err := s.w.target(ctx)
	if err != nil {
		return nil, err
	}
	w := lake.NewChangeWriter[T](ctx, s.w.columns, s.w.keys)
	w.Check = s.w.keyChecker()
	w.Encode = encodeChanges
	if len(s.w.partitions) > 0 {
		w.Partition = partitionFolders[T](s.w, s.w.partitions)
	}
	if w.Data, err = dataWriter[T](to, &w.Generation); err != nil {
		return nil, err
	}
	keyFolder := generationFolders(keysFolder, &w.Generation)
	keyFiles := fileSink[T](s.w, to.location, file.MappedColumns(to.mappings(s.w.keys))).PartitionBy(func(T) string { return keyFolder() })
	if w.Keys, err = keyFiles.Writer(to.ctx); err != nil {
		return nil, errors.Join(err, w.Data.Close())
	}
	return w, nil
}

// keyChecker returns a function that rejects a row with NULL in its key. The key fields of a struct are not pointers.
func (w *writing) keyChecker() func(row unsafe.Pointer, whole bool) error {
	var keys []int
	for i, c := range w.columns.Columns {
		if w.sql && slices.Contains(w.keys, c.Name) {
			keys = append(keys, i)
		}
	}
	return func(row unsafe.Pointer, _ bool) error {
		for _, i := range keys {
			if (*(*connector.Row)(row))[i].Null {
				return &flow.Failure{Domain: flow.DomainUser, Message: fmt.Sprintf("delta: a row has NULL in the column %q, which is part "+
					"of the primary key; filter out such rows, or replace the NULL with coalesce", w.columns.Columns[i].Name)}
			}
		}
		return nil
	}
}
