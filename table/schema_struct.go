package table

import (
	"encoding/json"
	"fmt"
	"reflect"
	"strings"
	"time"
	"unicode"
)

// Field locates the values of a column in a struct.
type Field struct {
	Column
	Index []int // the argument for reflect.Value.FieldByIndex
}

// SchemaOf returns the schema of the struct type T. See [FieldsOf].
func SchemaOf[T any]() (Schema, error) {
	s, _, err := FieldsOf(reflect.TypeFor[T]())
	return s, err
}

// FieldsOf returns the schema of a struct type, and the field for each of its columns. Exported fields are columns,
// including those of embedded structs. A column is named after its field in snake case, unless the tag gives a name:
//
//	type Order struct {
//		ID    int64     `table:"order_id,key"`
//		At    time.Time `table:",time"`
//		Note  *string   // nullable
//		cache int       // not a column, because it is not exported
//		Debug string    `table:"-"` // not a column
//	}
func FieldsOf(t reflect.Type) (Schema, []Field, error) {
	if t.Kind() != reflect.Struct || t == timeType {
		return Schema{}, nil, fmt.Errorf("table: rows are structs with a field for each column; %s is not one", t)
	}
	b := fields{owner: t}
	if err := b.add(t, nil); err != nil {
		return Schema{}, nil, err
	}
	if err := b.schema.Validate(); err != nil {
		return Schema{}, nil, fmt.Errorf("%w, in %s", err, t)
	}
	return b.schema, b.all, nil
}

type fields struct {
	owner  reflect.Type
	schema Schema
	all    []Field
}

func (b *fields) add(t reflect.Type, at []int) error {
	for i := range t.NumField() {
		f := t.Field(i)
		tag := f.Tag.Get("table")
		index := append(at[:len(at):len(at)], i)
		if tag == "-" {
			continue
		}
		if f.Anonymous && tag == "" && f.Type.Kind() == reflect.Struct && f.Type != timeType {
			if err := b.add(f.Type, index); err != nil {
				return err
			}
			continue
		}
		if !f.IsExported() {
			continue
		}
		name, options, _ := strings.Cut(tag, ",")
		if name == "" {
			name = ColumnName(f.Name)
		}
		c := Column{Name: name}
		of := f.Type
		if of.Kind() == reflect.Pointer {
			c.Optional = true
			of = of.Elem()
		}
		var ok bool
		if c.Type, ok = typeOf(of); !ok {
			return fmt.Errorf("table: the field %s of %s has type %s, which is not supported as a column; omit it with the tag `table:\"-\"`", f.Name, b.owner, f.Type)
		}
		for option := range strings.SplitSeq(options, ",") {
			switch {
			case option == "key":
				b.schema.Key = append(b.schema.Key, name)
			case option == "time" && b.schema.Time == "":
				b.schema.Time = name
			case option == "time":
				return fmt.Errorf("table: the fields %s and %s of %s are both tagged as the event time", b.schema.Time, name, b.owner)
			case option != "":
				return fmt.Errorf("table: the field %s of %s has the tag option %q; the valid options are key and time", f.Name, b.owner, option)
			}
		}
		b.schema.Columns = append(b.schema.Columns, c)
		b.all = append(b.all, Field{c, index})
	}
	return nil
}

var (
	timeType = reflect.TypeFor[time.Time]()
	// An instant is what can tell its time.Time, as flow.Time does.
	instantType = reflect.TypeFor[interface{ Std() time.Time }]()
)

// typeOf is the type of a column that holds all values of t.
func typeOf(t reflect.Type) (Type, bool) {
	switch {
	case t == timeType || t.Implements(instantType):
		return Instant.Of(), true
	case t == reflect.TypeFor[time.Duration]():
		return Interval.Of(), true
	case t == reflect.TypeFor[json.RawMessage]():
		return JSON.Of(), true
	}
	switch t.Kind() {
	case reflect.Bool:
		return Bool.Of(), true
	case reflect.Int8, reflect.Uint8, reflect.Int16:
		return Int16.Of(), true
	case reflect.Uint16, reflect.Int32:
		return Int32.Of(), true
	case reflect.Uint32, reflect.Int64, reflect.Int:
		return Int64.Of(), true
	case reflect.Uint64, reflect.Uint:
		return Type{Kind: Decimal, Digits: 20}, true
	case reflect.Float32:
		return Float32.Of(), true
	case reflect.Float64:
		return Float64.Of(), true
	case reflect.String:
		return Text.Of(), true
	case reflect.Array:
		return UUID.Of(), t.Len() == 16 && t.Elem().Kind() == reflect.Uint8
	case reflect.Slice:
		if t.Elem().Kind() == reflect.Uint8 {
			return Bytes.Of(), true
		}
		e := t.Elem()
		if e.Kind() == reflect.Pointer {
			e = e.Elem()
		}
		element, ok := typeOf(e)
		return ArrayOf(element), ok
	}
	return Type{}, false
}

// ColumnName returns the column name for a struct field, such as user_id for UserID.
func ColumnName(name string) string {
	var b strings.Builder
	runes := []rune(name)
	for i, r := range runes {
		if unicode.IsUpper(r) && i > 0 {
			after := i+1 < len(runes) && unicode.IsLower(runes[i+1])
			if !unicode.IsUpper(runes[i-1]) || after {
				b.WriteByte('_')
			}
		}
		b.WriteRune(unicode.ToLower(r))
	}
	return b.String()
}
