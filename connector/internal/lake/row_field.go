package lake

import (
	"encoding/binary"
	"reflect"
	"strings"
	"time"
	"unsafe"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/table"
)

var timeType = reflect.TypeFor[time.Time]()

// RowField is a field of a record that holds a column.
type RowField struct {
	offset  uintptr
	typ     reflect.Type // without the pointer, if it is one
	pointer bool
	// Of a connector.Row, which has no fields:
	column int
	kind   table.Kind
}

// fieldOf finds the field of a column, as package file names it.
func fieldOf(t reflect.Type, name string) (RowField, bool) {
	for i := range t.NumField() {
		f := t.Field(i)
		tag, _, _ := strings.Cut(f.Tag.Get("parquet"), ",")
		if f.Anonymous && tag == "" && f.Type.Kind() == reflect.Struct && f.Type != timeType {
			if in, ok := fieldOf(f.Type, name); ok {
				in.offset += f.Offset
				return in, true
			}
			continue
		}
		if tag == "" {
			tag = f.Name
		}
		if !f.IsExported() || tag != name {
			continue
		}
		r := RowField{offset: f.Offset, typ: f.Type, pointer: f.Type.Kind() == reflect.Pointer}
		if r.pointer {
			r.typ = f.Type.Elem()
		}
		return r, true
	}
	return RowField{}, false
}

// FieldOf finds a column in records of a type, which is a struct or a [connector.Row]. The column must exist.
func FieldOf(row reflect.Type, columns table.Schema, name string) RowField {
	if row == reflect.TypeFor[connector.Row]() {
		at := columns.Find(name)
		return RowField{column: at, kind: columns.Columns[at].Type.Kind}
	}
	f, _ := fieldOf(row, name)
	return f
}

// AppendTo appends the field's value in Iceberg's binary form, in which numbers and times are little-endian. It reports false for NULL.
func (f *RowField) AppendTo(b []byte, row unsafe.Pointer) ([]byte, bool) {
	if f.typ == nil {
		return appendValue(b, f.kind, &(*(*connector.Row)(row))[f.column])
	}
	p := unsafe.Add(row, f.offset)
	if f.pointer {
		if p = *(*unsafe.Pointer)(p); p == nil {
			return b, false
		}
	}
	if f.typ == timeType {
		return binary.LittleEndian.AppendUint64(b, uint64((*time.Time)(p).UnixMicro())), true
	}
	switch f.typ.Kind() {
	case reflect.Bool:
		if *(*bool)(p) {
			return append(b, 1), true
		}
		return append(b, 0), true
	case reflect.Int16:
		return binary.LittleEndian.AppendUint32(b, uint32(*(*int16)(p))), true
	case reflect.Int32:
		return binary.LittleEndian.AppendUint32(b, uint32(*(*int32)(p))), true
	case reflect.Int, reflect.Int64:
		return binary.LittleEndian.AppendUint64(b, uint64(*(*int64)(p))), true
	case reflect.Array: // a UUID
		return append(b, unsafe.Slice((*byte)(p), f.typ.Len())...), true
	}
	return append(b, *(*string)(p)...), true // also of bytes, which begin as a string does
}

// appendValue is [RowField.AppendTo] for a value of a row. Decimals, UUIDs and times of day remain in their canonical
// text, which identifies a key but does not yield a partition value.
func appendValue(b []byte, k table.Kind, v *connector.Value) ([]byte, bool) {
	switch {
	case v.Null:
		return b, false
	case k == table.Bool:
		return append(b, byte(v.Integer)), true
	case k == table.Int16 || k == table.Int32 || k == table.Date:
		return binary.LittleEndian.AppendUint32(b, uint32(v.Integer)), true
	case k.Store() == table.InIntegers && k != table.TimeOfDay:
		return binary.LittleEndian.AppendUint64(b, uint64(v.Integer)), true
	}
	return append(b, v.Text...), true
}
