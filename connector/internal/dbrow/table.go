package dbrow

import (
	"cmp"
	"fmt"
	"reflect"
	"strings"
	"unsafe"

	"github.com/weirflow/weir/table"
)

// Table describes how a source's records hold the rows of a table.
type Table struct {
	Row    reflect.Type
	Fields []Field
	// At locates the pointer to the row within the record; it is -1 if the record is the row itself.
	At int
	// Declared holds the column of each field if SQL reads the table. It is nil if the rows are a program's structs.
	Declared []table.Column

	// WantsPosition asks the source to call [Table.SetPosition] for each change.
	WantsPosition bool
	// Wanted, if set, returns the generation of a CDC table's rows that the consumer wants. If that differs from the one in the
	// position, the source emits all rows again, without retracting any. It is called often, from another goroutine.
	Wanted func() int64
	// Supervised indicates that the consumer handles each [Event]. A problem of the table then blocks it instead of failing the job.
	// Awaited is described at [sharedsource.Supervisor].
	Supervised, Awaited bool
	// Offer, if set, receives all columns that the source could capture, whenever they may have changed.
	Offer func(columns []string)

	discovered bool   // see [Provider.Discovered]
	tag        string // the key of the struct tags
	index      int32  // among the tables of a source of SQL
}

// SQL reports whether SQL reads the table, in which case messages must offer remedies that exist in SQL.
func (t *Table) SQL() bool { return t.Declared != nil }

// Exclusion returns the advice to leave a column out.
func (t *Table) Exclusion() string {
	if t.SQL() {
		return "leave the column out of the table's definition"
	}
	return "exclude the field with `" + t.tag + `:"-"` + "`"
}

// Mismatch returns the error of a field that can hold no value of its column. has describes the column, as in "has type
// money", and fits is a kind that can hold all of its values.
func (t *Table) Mismatch(f Field, has string, fits table.Kind) error {
	if t.SQL() {
		return fmt.Errorf("the column %s, which cannot be read as %s; declare it as %s in the table's definition, or leave it out",
			has, t.Declared[f.Index[0]].Type, fits.Of())
	}
	return fmt.Errorf("the column %s, which cannot be converted to %s; give the field another type, such as %s, or %s",
		has, t.Row.FieldByIndex(f.Index).Type, strings.Replace(goTypes[fits].String(), "uint8", "byte", 1), t.Exclusion())
}

// CheckPrecision is for a column with more precision than real. It returns an error if the field was discovered as real.
func (t *Table) CheckPrecision(f Field) error {
	if t.discovered && t.Declared[f.Index[0]].Type.Kind == table.Float32 {
		return t.Mismatch(f, "has a type with more precision now", table.Float64)
	}
	return nil
}

// NewTable returns the Table of a source whose records are the rows themselves.
func NewTable(row reflect.Type, tag string) (Table, error) {
	fields, err := Fields(row, tag)
	return Table{Row: row, Fields: fields, At: -1, tag: tag}, err
}

// Tables returns the tables of a record type that has one pointer field per table. The tag of each field names its
// table.
func Tables(record reflect.Type, tag string) (names []string, tables []Table, err error) {
	if record.Kind() != reflect.Struct {
		return nil, nil, fmt.Errorf("%s is not a struct with a pointer for each table", record)
	}
	for i := range record.NumField() {
		f := record.Field(i)
		if !f.IsExported() || f.Type.Kind() != reflect.Pointer {
			return nil, nil, fmt.Errorf("%s has the field %s, which is not a pointer to the row type of a table", record, f.Name)
		}
		t, err := NewTable(f.Type.Elem(), tag)
		if err != nil {
			return nil, nil, err
		}
		t.At = int(f.Offset)
		names = append(names, cmp.Or(f.Tag.Get(tag), table.ColumnName(f.Name)))
		tables = append(tables, t)
	}
	return names, tables, nil
}

// In returns an empty row of the table within a record.
func (t *Table) In(record unsafe.Pointer) unsafe.Pointer {
	if t.At < 0 {
		return record
	}
	row := reflect.New(t.Row).UnsafePointer()
	*(*unsafe.Pointer)(unsafe.Add(record, t.At)) = row
	if t.SQL() {
		(*Held)(record).table = t.index
	}
	return row
}

// SetPosition records the position of a change's transaction in the log, for a metadata column.
func (t *Table) SetPosition(record unsafe.Pointer, position string) {
	(*Held)(record).position = position
}

// Place is the location of a column's value within a row.
type Place struct {
	Field
	Offset uintptr
	// made is what a pointer there points to, nil where there is none.
	made reflect.Type
}

// PlaceOf returns the place of a field and the type of its values. For a pointer field, which represents NULL as nil,
// that is the element type.
func PlaceOf(row reflect.Type, f Field) (Place, reflect.Type) {
	p, t := Place{Field: f}, row
	for _, i := range f.Index {
		p.Offset += t.Field(i).Offset
		t = t.Field(i).Type
	}
	return p.to(t)
}

// Inner returns the place of field i of the struct of type t that is stored at p.
func (p Place) Inner(t reflect.Type, i int) (Place, reflect.Type) {
	p.Offset += t.Field(i).Offset
	return p.to(t.Field(i).Type)
}

func (p Place) to(t reflect.Type) (Place, reflect.Type) {
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
		p.made = t
	}
	return p, t
}

// In returns the address at which to store a value in an empty row.
func (p *Place) In(row unsafe.Pointer) unsafe.Pointer {
	at := unsafe.Add(row, p.Offset)
	if p.made == nil {
		return at
	}
	v := reflect.New(p.made).UnsafePointer()
	*(*unsafe.Pointer)(at) = v
	return v
}
