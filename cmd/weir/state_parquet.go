package main

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/weirflow/weir/flow/codec"
	"github.com/weirflow/weir/internal/format/parquet"
	"github.com/weirflow/weir/state"
	"github.com/weirflow/weir/state/portable"
)

// groupBytes is the size at which a row group ends.
const groupBytes = 16 << 20

// parquet writes the entries of one state as a Parquet file. Tasks may have stored it
// under different schemas only if the program was changed between epochs, which
// a checkpoint never mixes.
func (s *stateSource) parquet(ctx context.Context, wanted func(operator, name string) bool, chosen *stateLine, w io.Writer) error {
	if chosen.Schema == nil {
		return fmt.Errorf("the schema of the state %q of %s cannot be read", chosen.Name, chosen.Operator)
	}
	st := state.Stored{Schema: *chosen.Schema}
	st.Descriptor.Name = chosen.Name
	st.Descriptor.Kind = chosen.Schema.Kind
	j, err := newEntryJSON(st, codec.JSONTable)
	if err != nil {
		return err
	}
	v := readVersion()
	p, err := parquet.NewNestedWriter(w, j.columns(), parquet.Snappy, parquet.CreatedBy(v.Version, v.Revision))
	if err != nil {
		return fmt.Errorf("starting a Parquet file: %w", err)
	}
	var row []byte
	err = s.each(ctx, wanted, func(got *state.Stored, e portable.Entry) error {
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if !got.Schema.Value.Same(st.Schema.Value) || !got.Schema.Key.Same(st.Schema.Key) || !got.Schema.Namespace.Same(st.Schema.Namespace) {
			return errors.New("the tasks stored the state with different types; export it as JSON Lines")
		}
		if row, _, err = j.append(append(row[:0], '{'), e); err != nil {
			return err
		}
		row = append(row, '}')
		if err := p.WriteJSON(row); err != nil || p.Buffered() < groupBytes {
			return err
		}
		return p.Flush()
	})
	if err != nil {
		return err
	}
	return p.Close()
}

// columns returns the columns of the state's entries.
func (j *entryJSON) columns() []parquet.Field {
	group := column("key_group", &codec.Schema{Kind: codec.KindInt32})
	key := column("key", &j.st.Schema.Key)
	group.Optional, key.Optional = false, false
	c := []parquet.Field{group}
	if j.timed {
		c = append(c, column("time", &codec.Schema{Kind: codec.KindTime}))
	}
	c = append(c, key)
	if j.part != nil {
		c = append(c, column(j.partName, &j.partType))
	}
	if j.expires {
		c = append(c, column("expires", &codec.Schema{Kind: codec.KindTime}))
	}
	if j.value != nil {
		c = append(c, column("value", &j.valueType))
	}
	return c
}

// column returns an optional column for the values that codec.JSONTable writes for a schema.
func column(name string, s *codec.Schema) parquet.Field {
	if s == nil || s.Text() {
		s = &codec.Schema{Kind: codec.KindString}
	}
	switch s.Kind {
	case codec.KindStruct:
		fields := make([]parquet.Field, len(s.Fields))
		for i := range s.Fields {
			fields[i] = column(s.Fields[i].Name, &s.Fields[i].Type)
		}
		return parquet.StructOf(name, fields...)
	case codec.KindPointer:
		return column(name, s.Elem)
	case codec.KindSlice, codec.KindArray:
		return parquet.ListOf(name, column("", s.Elem))
	case codec.KindMap:
		key, value := column("key", s.Key), column("value", s.Elem)
		if key.Physical == parquet.Float || key.Physical == parquet.Double {
			// A NaN is null, which the key of a map may not be.
			return parquet.ListOf(name, parquet.StructOf("", key, value))
		}
		return parquet.MapOf(name, key, value)
	}
	leaf, ok := scalarColumns[s.Kind]
	if !ok {
		leaf = scalarColumns[codec.KindString]
	}
	leaf.Name = name
	leaf.Optional = true
	return parquet.Field{Schema: leaf}
}

var scalarColumns = map[codec.Kind]parquet.Schema{
	codec.KindBool:      {Physical: parquet.Bool},
	codec.KindInt8:      {Physical: parquet.Int32, Meaning: parquet.Signed, Bits: 8},
	codec.KindInt16:     {Physical: parquet.Int32, Meaning: parquet.Signed, Bits: 16},
	codec.KindInt32:     {Physical: parquet.Int32},
	codec.KindInt64:     {Physical: parquet.Int64},
	codec.KindUint8:     {Physical: parquet.Int32, Meaning: parquet.Unsigned, Bits: 8},
	codec.KindUint16:    {Physical: parquet.Int32, Meaning: parquet.Unsigned, Bits: 16},
	codec.KindUint32:    {Physical: parquet.Int32, Meaning: parquet.Unsigned, Bits: 32},
	codec.KindUint64:    {Physical: parquet.Int64, Meaning: parquet.Unsigned, Bits: 64},
	codec.KindFloat32:   {Physical: parquet.Float},
	codec.KindFloat64:   {Physical: parquet.Double},
	codec.KindString:    {Physical: parquet.Bytes, Meaning: parquet.Text},
	codec.KindBytes:     {Physical: parquet.Bytes},
	codec.KindByteArray: {Physical: parquet.Bytes},
	codec.KindTime:      {Physical: parquet.Int64, Meaning: parquet.Timestamp, Unit: parquet.Micros},
}
