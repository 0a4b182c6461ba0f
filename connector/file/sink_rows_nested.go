package file

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/flow/jsonvalue"
	"github.com/weirflow/weir/internal/format/jsonrow"
	"github.com/weirflow/weir/internal/format/parquet"
	"github.com/weirflow/weir/table"
)

// NestedColumns makes [RowSink] write arrays, rows and maps to Parquet as nested columns. It is for this module's connectors of
// table formats. ids has the field ids within each such column, by its name, and may be nil.
func NestedColumns(ids map[string]*parquet.Mapping) SinkOption {
	return func(s *sinkSettings) { s.nested = &nestedIDs{ids} }
}

// nestedIDs is behind a pointer, so that settings can be compared.
type nestedIDs struct{ of map[string]*parquet.Mapping }

// numberFields gives the fields within f their ids. m may be nil.
func numberFields(f *parquet.Field, m *parquet.Mapping) {
	for i := range f.Fields {
		inner := &f.Fields[i]
		if inner.Repeated { // The entry of a list or a map has no id.
			numberFields(inner, m)
		} else if own := m.Field(inner.Name); own != nil {
			(&columnIDs{of: map[string]int32{inner.Name: own.ID}}).number(&inner.Schema)
			numberFields(inner, own)
		}
	}
}

// parquetField returns the Parquet schema of a column. Unless nested is set, a nested value is a string.
func parquetField(name string, t table.Type, nested bool) (_ parquet.Field, err error) {
	inner := func(name string, t table.Type) parquet.Field {
		f, failed := parquetField(name, t, true)
		err = cmp.Or(err, failed)
		return f
	}
	f := parquet.Field{Schema: schemaOf(t)}
	f.Name = name
	f.Optional = true
	switch {
	case t.Kind == table.Decimal && t.Digits == 0:
		err = flow.CodeUnsupportedType.Wrap(fmt.Errorf("file: the column %q is a numeric without a precision, which Parquet requires", name),
			flow.SetPrecision.Remedy())
	case !nested:
	case t.Kind == table.Array:
		f = parquet.ListOf(name, inner(name, t.Item()))
	case t.IsMap():
		f = parquet.MapOf(name, inner(name, *t.Shape.Key), inner(name, *t.Shape.Value))
	case t.IsRow():
		f = parquet.StructOf(name)
		for _, field := range t.Shape.Fields {
			f.Fields = append(f.Fields, inner(field.Name, field.Type))
		}
	}
	return f, err
}

// shredder converts a JSON value to the form that [parquet.Writer.WriteField] takes. A missing value is nil.
type shredder func(value []byte) (any, error)

// shredderOf returns the shredder of a type within the named column, for use by one goroutine.
func shredderOf(name string, t table.Type) shredder {
	var present func(value []byte, within func(shredder, []byte) any) (_ any, ok bool)
	switch {
	case t.Kind == table.Array:
		item := shredderOf(name, t.Item())
		present = func(value []byte, within func(shredder, []byte) any) (any, bool) {
			var list []any
			ok := jsonvalue.EachElement(value, func(e []byte) { list = append(list, within(item, e)) })
			return list, ok
		}
	case t.IsMap():
		key, item := shredderOf(name, *t.Shape.Key), shredderOf(name, *t.Shape.Value)
		positions := map[string]int{}
		one := jsonrow.Scalar()
		present = func(value []byte, within func(shredder, []byte) any) (any, bool) {
			var list []any
			clear(positions)
			ok := jsonvalue.EachMember(value, func(k string, v []byte) {
				text := []byte(k)
				if !isNested(*t.Shape.Key) {
					text, _ = json.Marshal(k) // A string cannot fail.
				}
				entry := map[string]any{"key": within(key, text), "value": within(item, v)}
				if one.SetText(*t.Shape.Key, 0, k) == nil {
					k = one.Text(*t.Shape.Key, 0)
				}
				if at, repeated := positions[k]; repeated { // The last one counts, but other readers would take the first.
					list[at] = entry
				} else {
					positions[k], list = len(list), append(list, entry)
				}
			})
			return list, ok
		}
	case t.IsRow():
		present = rowShredder(name, t.Shape.Fields)
	default:
		present = leafShredder(name, t)
	}
	return func(value []byte) (shredded any, err error) {
		if len(value) == 0 || value[0] == 'n' {
			return shredded, nil
		}
		shredded, ok := present(value, func(inner shredder, value []byte) any {
			v, failed := inner(value)
			err = cmp.Or(err, failed)
			return v
		})
		if !ok {
			err = fmt.Errorf("the column %q has the value %.40s, which is not of type %s", name, value, t.Declaration())
		}
		return shredded, err
	}
}

func rowShredder(name string, fields []table.Column) func([]byte, func(shredder, []byte) any) (any, bool) {
	members := jsonvalue.FoldedMembersOf((&table.Schema{Columns: fields}).Names()...)
	values := make([][]byte, len(fields))
	var inner []shredder
	for _, f := range fields {
		inner = append(inner, shredderOf(name, f.Type))
	}
	return func(value []byte, within func(shredder, []byte) any) (any, bool) {
		group := make(map[string]any, len(fields))
		ok := members.Find(value, values)
		for i, f := range fields {
			group[f.Name] = within(inner[i], values[i])
		}
		return group, ok
	}
}

func leafShredder(name string, t table.Type) func([]byte, func(shredder, []byte) any) (any, bool) {
	columns := []table.Column{{Name: name, Type: t}}
	set := jsonrow.CastTo(t)
	add := valueAdder(&columns[0])
	one := table.Chunk{Rows: 1, Columns: []table.Vector{table.NewVector(t.Kind.Store(), 1)}}
	return func(value []byte, _ func(shredder, []byte) any) (any, bool) {
		err := set(&one.Columns[0], 0, value)
		row := connector.RowOf(columns, &one, 0)
		return func(c *parquet.ColumnWriter) error { return add(c, &row[0]) }, err == nil
	}
}

// nestedAdder returns a function that writes the values of a nested column to a field of a file.
func nestedAdder(w *parquet.Writer, field int, of table.Column) func(*connector.Value) error {
	shred := shredderOf(of.Name, of.Type)
	one := newScratchValue()
	return func(v *connector.Value) error {
		if err := one.set(&of, *v); err != nil {
			return err
		}
		text, err := one.AppendJSON(nil, of.Type, 0)
		if err != nil {
			return err
		}
		shredded, err := shred(bytes.TrimSpace(text))
		if err != nil {
			return err
		}
		return w.WriteField(field, shredded)
	}
}

// isNested repeats a function of package lake, whose libraries every program would otherwise link.
func isNested(t table.Type) bool { return t.Kind == table.Array || t.IsRow() || t.IsMap() }
