package format

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/flow/jsonvalue"
	"github.com/weirflow/weir/internal/format/jsonrow"
	"github.com/weirflow/weir/table"
)

// envelope is a format whose values are change events, each with images of rows before and after a change.
type envelope interface {
	reader(ctx context.Context, to *imageWriter) (changeReader, error)
	writer(all []table.Column) (changeWriter, error)
	metadata() map[string]metadata
}

// changeReader passes the images of events to an [imageWriter]. It belongs to one goroutine.
type changeReader interface {
	read(event []byte) error
	// member returns a JSON value of the current event, for [envelopeMetadata].
	member(i int) []byte
}

// changeWriter appends the event that inserts or deletes a row. As in Flink, an update is written as both.
type changeWriter func(b []byte, from []table.Vector, row int, deleted bool) ([]byte, error)

// imageWriter turns images, which are JSON objects, into the rows of a decoder.
type imageWriter struct {
	decoder *Decoder
	keyed   bool
	rows    *jsonrow.Decoder
	// keys reads the primary key of a deletion, into the vectors with the indexes keyTargets.
	keys       *jsonrow.Decoder
	keyTargets []int
	keyVectors []table.Vector
	keyMembers *jsonvalue.Members
	keyValues  [2][][]byte
}

func newImageWriter(d *Decoder) *imageWriter {
	all := &table.Schema{Columns: d.mapping.value.fields}
	key := d.mapping.schema.Key
	w := &imageWriter{decoder: d, keyed: len(key) > 0, rows: jsonrow.Declared(all, names(d.value.fields)),
		keyMembers: jsonvalue.FoldedMembersOf(key...), keyValues: [2][][]byte{make([][]byte, len(key)), make([][]byte, len(key))}}
	var read []string
	for _, name := range key {
		if i := find(d.value.fields, name); i >= 0 {
			read = append(read, name)
			w.keyTargets = append(w.keyTargets, i)
		}
	}
	w.keys = jsonrow.Declared(all, read)
	return w
}

// convert chooses how the values of each column are read.
func (w *imageWriter) convert(setterOf func(table.Column) jsonrow.Setter) {
	for i, c := range w.decoder.value.fields {
		set := setterOf(c)
		w.rows.Convert(i, set)
		if slices.Contains(w.keyTargets, i) {
			w.keys.Convert(slices.Index(w.keyTargets, i), set)
		}
	}
}

var errNoBefore = errors.New("the event does not have the row before the change; " +
	"add a PRIMARY KEY to the table, or make the database log whole rows (in PostgreSQL, REPLICA IDENTITY FULL)")

func (w *imageWriter) insert(kind flow.ChangeKind, after []byte) error {
	if isNull(after) {
		return errors.New("the event does not have the row after the change")
	}
	return w.decoder.addRow(kind, w.rows.Decode, after)
}

func (w *imageWriter) delete(kind flow.ChangeKind, before []byte) error {
	switch {
	case isNull(before):
		return errNoBefore
	case w.keyed:
		return w.decoder.addRow(flow.Deleted, w.decodeKey, before)
	}
	return w.decoder.addRow(kind, w.rows.Decode, before)
}

func (w *imageWriter) update(before, after []byte) error {
	if !w.keyed || w.changesKey(before, after) {
		if err := w.delete(flow.UpdatedFrom, before); err != nil {
			return err
		}
	}
	return w.insert(flow.UpdatedTo, after)
}

func (w *imageWriter) changesKey(before, after []byte) bool {
	return w.keyMembers.Find(before, w.keyValues[0]) && w.keyMembers.Find(after, w.keyValues[1]) &&
		!slices.EqualFunc(w.keyValues[0], w.keyValues[1], bytes.Equal)
}

func (w *imageWriter) decodeKey(image []byte, into []table.Vector, row int) error {
	w.keyVectors = project(w.keyVectors, into, w.keyTargets)
	return cmp.Or(decodeNulls(nil, into, row), w.keys.Decode(image, w.keyVectors, row))
}

var errTruncate = flow.CodeSourceChanged.Wrap(errors.New("the source table was truncated, and the event does not say which rows that "+
	"deleted"),
	flow.StartFresh.Remedy().Suffix(" from the next offset ('scan.startup.mode' = 'specific-offsets')"))
