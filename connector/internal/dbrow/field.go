// Package dbrow contains the code that the database connectors share: the mapping of struct fields to table columns,
// the location of their values in memory, and the filling of pages with rows and changes.
//
// A [Table] describes how records hold the rows of a table, and a [Place] describes where in a row the values of a
// column are stored. A connector adds the rows that it reads to a page through [To]. A [TargetGuard] checks the table
// of a changelog sink. Nothing in this package is specific to one database.
package dbrow

import (
	"fmt"
	"reflect"
	"time"

	"github.com/weirflow/weir/table"
)

// Field is a struct field that is mapped to a column.
type Field struct {
	Column string
	Index  []int // as in reflect.StructField
}

// Fields lists the columns of a struct. A field is mapped to the column that its tag names, or else to its own name in
// snake case; the tag "-" excludes it. The fields of embedded structs are included.
func Fields(t reflect.Type, tag string) ([]Field, error) {
	if t.Kind() != reflect.Struct {
		return nil, fmt.Errorf("rows must be structs with a field for each column; %s is not a struct", t)
	}
	fields := addFields(nil, t, tag, nil)
	if len(fields) == 0 {
		return nil, fmt.Errorf("%s has no exported field for a column", t)
	}
	seen := map[string]string{}
	for _, f := range fields {
		name := t.FieldByIndex(f.Index).Name
		if other, ok := seen[f.Column]; ok {
			return nil, fmt.Errorf("the fields %s and %s of %s are both mapped to the column %q", other, name, t, f.Column)
		}
		seen[f.Column] = name
	}
	return fields, nil
}

func addFields(fields []Field, t reflect.Type, tag string, at []int) []Field {
	for i := range t.NumField() {
		f := t.Field(i)
		name := f.Tag.Get(tag)
		index := append(at[:len(at):len(at)], i)
		switch {
		case name == "-":
		case f.Anonymous && name == "" && f.Type.Kind() == reflect.Struct && f.Type != reflect.TypeFor[time.Time]():
			fields = addFields(fields, f.Type, tag, index)
		case !f.IsExported():
		case name != "":
			fields = append(fields, Field{name, index})
		default:
			fields = append(fields, Field{table.ColumnName(f.Name), index})
		}
	}
	return fields
}

// Columns returns the column names of the fields.
func Columns(fields []Field) []string {
	names := make([]string, len(fields))
	for i, f := range fields {
		names[i] = f.Column
	}
	return names
}
