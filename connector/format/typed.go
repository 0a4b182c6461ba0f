package format

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"reflect"
	"sync"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/table"
)

// Options are the options of a SQL table that concern its formats, such as "format" and "avro-confluent.url".
type Options map[string]string

// typed is the mapping of a struct type, whose columns are as for [table.FieldsOf].
type typed struct {
	*Mapping
	bindings []table.Binding
}

// openTyped returns the mapping of T. changes makes a format that is not a changelog represent upserts.
func openTyped[T any](o Options, changes bool) (t typed, err error) {
	var s table.Schema
	if s, t.bindings, err = table.Bind(reflect.TypeFor[T]()); err != nil {
		return t, err
	}
	for i, c := range s.Columns { // A nil slice stands for NULL.
		s.Columns[i].Optional = c.Optional || c.Type.Kind == table.Array || c.Type.Kind == table.JSON || c.Type.Kind == table.Bytes
	}
	d := connector.Define("", s, o)
	changelog := IsChangelog(d.Option("value.format", "format"))
	switch {
	case changelog && !changes:
		return t, errors.New("the format is a changelog: use format.ReadChanges or format.EncodeChanges")
	case changes && !changelog && s.Key == nil:
		return t, fmt.Errorf("upserts need a key: tag a field of %s with `table:\",key\"`", reflect.TypeFor[T]())
	}
	t.Mapping, err = Open(d, Layout{Upsert: changes && !changelog})
	return t, cmp.Or(err, d.Unknown())
}

// Read decodes the messages of a source into structs, whose fields are columns as in [table.FieldsOf]. It skips tombstones.
func Read[T any](messages operator.Source[connector.Message], o Options) operator.Source[T] {
	return read(messages, o, false, func(to *T, _ flow.ChangeKind) *T { return to })
}

// ReadChanges is like [Read] for a changelog format. With any other format, each message is an upsert and a tombstone is a
// deletion. If T has a key, an update has no [flow.UpdatedFrom], and a deletion has only the key.
func ReadChanges[T any](messages operator.Source[connector.Message], o Options) operator.Source[flow.Change[T]] {
	return read(messages, o, true, func(to *flow.Change[T], kind flow.ChangeKind) *T {
		to.Kind = kind
		return &to.Row
	})
}

// read returns a source of records R, each of which has the row that rowOf returns.
func read[T, R any](messages operator.Source[connector.Message], o Options, changes bool, rowOf func(*R, flow.ChangeKind) *T) operator.Source[R] {
	t, err := openTyped[T](o, changes)
	if err == nil {
		_, err = t.NewDecoder(context.Background(), t.schema.Names())
	}
	if v, ok := messages.(interface{ Validate() error }); ok {
		err = cmp.Or(err, v.Validate())
	}
	type batch = operator.Records[connector.Message]
	source := connector.ConvertWithPlaces(messages, func(ctx *operator.ReaderContext, places operator.PlaceReader) func(*batch, *operator.Records[R]) error {
		d, _ := t.NewDecoder(ctx.Context, t.schema.Names()) // It has succeeded before.
		return func(from *batch, into *operator.Records[R]) error {
			c, err := d.DecodeFor(ctx, from.Values, places)
			for row := 0; row < c.Rows && err == nil; row++ {
				m := &from.Values[d.origins[row]]
				n := len(into.Values)
				into.Append(*new(R), m.Time)
				if reason := t.get(&c, row, reflect.ValueOf(rowOf(&into.Values[n], d.kinds[row])).Elem()); reason != nil {
					into.Values = into.Values[:n]
					into.Times = into.Times[:min(n, len(into.Times))]
					err = ctx.Bad(d.badRecord(from.Values, int(d.origins[row]), reason))
				}
			}
			return err
		}
	})
	return &typedSource[R]{source, changes, err}
}

func (t *typed) get(c *table.Chunk, row int, record reflect.Value) error {
	for i := range t.bindings {
		if err := t.bindings[i].Get(&c.Columns[i], row, record); err != nil {
			return fmt.Errorf("column %q: %w", t.bindings[i].Name, err)
		}
	}
	return nil
}

type typedSource[R any] struct {
	operator.Source[R]
	changes bool
	err     error
}

// Validate reports invalid options before the job runs.
func (s *typedSource[R]) Validate() error { return s.err }

func (s *typedSource[R]) Info() operator.SourceInfo {
	info := s.Source.Info()
	if s.changes {
		info.Changes = flow.AllChanges
	}
	return info
}

func (s *typedSource[R]) Reader(ctx *operator.ReaderContext) (operator.Reader[R], error) {
	if s.err != nil {
		return nil, s.err
	}
	return s.Source.Reader(ctx)
}

// Encode returns a function that encodes structs, and is safe for concurrent use. Their key fields are the message key.
func Encode[T any](o Options) (func(T) (connector.Message, error), error) {
	encode, err := encoderOf[T](o, false)
	return func(row T) (connector.Message, error) { return encode(flow.Change[T]{Row: row}) }, err
}

// EncodeChanges is like [Encode] for a changelog format. With any other format, it encodes a retraction as a tombstone.
func EncodeChanges[T any](o Options) (func(flow.Change[T]) (connector.Message, error), error) {
	return encoderOf[T](o, true)
}

func encoderOf[T any](o Options, changes bool) (func(flow.Change[T]) (connector.Message, error), error) {
	t, err := openTyped[T](o, changes)
	if err == nil && changes && t.key.fields == nil {
		err = fmt.Errorf("changes need a message key to stay in order: tag a field of %s with `table:\",key\"`", reflect.TypeFor[T]())
	} else if err == nil {
		_, err = t.NewEncoder()
	}
	if err != nil {
		return nil, err
	}
	type instance struct {
		*Encoder
		row   T
		chunk table.Chunk
	}
	pool := sync.Pool{New: func() any {
		e, _ := t.NewEncoder() // It has succeeded before.
		return &instance{Encoder: e, chunk: table.Chunk{Rows: 1, Columns: newVectors(t.schema.Columns, 1), Gone: make([]bool, 1)}}
	}}
	return func(change flow.Change[T]) (connector.Message, error) {
		e := pool.Get().(*instance)
		defer pool.Put(e)
		e.row, e.chunk.Gone[0] = change.Row, !change.Kind.There()
		for i := range t.bindings {
			e.chunk.Columns[i].Nulls[0] = false
			t.bindings[i].Put(&e.chunk.Columns[i], 0, 1, reflect.ValueOf(&e.row).Elem())
		}
		m, err := e.Encode(&e.chunk, 0)
		if failure, ok := errors.AsType[*flow.Failure](err); ok {
			err = operator.EncoderFailure{Failure: failure}
		}
		return m, err
	}, nil
}
