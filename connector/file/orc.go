package file

import (
	"fmt"
	"reflect"

	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/table"
)

// ORC reads ORC files into structs, whose fields are mapped to columns as by [table.FieldsOf]: by the tag `table:"name"`
// or by their names in snake case, compared case-insensitively. Only columns that have a field are read. A field without
// a column is an error unless it is a pointer. For null, a pointer field is nil and any other field is zero.
//
//   - An integer field accepts all integer types. A record is a bad record if the field cannot hold its value.
//   - A float64 accepts all numeric types, and a string accepts decimals with all their digits.
//   - time.Time accepts timestamps and dates, as UTC.
//   - A slice accepts a list of values that are not nested, and json.RawMessage accepts any nested type.
//
// A large file is split into ranges of stripes. For predicate pushdown, use [OpenTable] and [Table.Source].
func ORC[T any](path string, opts ...ORCOption) operator.Source[T] {
	var set settings
	for _, o := range opts {
		o.orc(&set)
	}
	s := newSource[T]("orc", path, set)
	s.plan = planStripes
	record := reflect.TypeFor[T]()
	_, _, err := table.FieldsOf(record) // Bind also accepts types other than structs.
	var fields []table.Binding
	if err == nil {
		_, fields, err = table.Bind(record)
	}
	if s.err == nil && err != nil {
		s.err = fmt.Errorf("file: the records of an ORC source: %w", err)
	}
	s.open = func(in *input, d splitData, env *environment) (cursor[T], error) {
		c, err := openORC(in, d, false)
		if err == nil && c.file.Rows > 0 {
			err = c.addFields(fields)
		}
		if err != nil {
			return nil, err
		}
		return &orcCursor[T]{c, env, fields}, nil
	}
	return s
}

func (c *orcChunks) addFields(fields []table.Binding) error {
	c.pushdown = newPushdown(len(fields))
	matched := false
	for _, f := range fields {
		i := column(c.names, f.Name)
		matched = matched || i >= 0
		switch {
		case i < 0 && !f.Optional:
			return refused(c.d.Path, "has no column %q; its columns are %q; name the column with a `table:\"...\"` tag, or make the field a pointer if some files lack the column",
				f.Name, c.names)
		case i >= 0 && !fieldAccepts(f.Type, c.file.Columns[i].Type):
			return refused(c.d.Path, "has the column %q of type %s, but its field holds %s; change the type of the field, or exclude it with the tag `table:\"-\"`",
				f.Name, c.file.Columns[i].Type.Declaration(), f.Type)
		}
		if err := c.add(f.Column, i); err != nil {
			return err
		}
	}
	if !matched {
		return refused(c.d.Path, "has the columns %q, but none of them matches a field; name them with `table:\"...\"` tags", c.names)
	}
	return nil
}

// fieldAccepts reports whether a field whose SQL type is field can be set from a column of the type stored.
func fieldAccepts(field, stored table.Type) bool {
	switch k := stored.Kind; field.Kind {
	case table.Int16, table.Int32, table.Int64, table.Decimal: // Decimal is the type of a uint64.
		return k == table.Int16 || k == table.Int32 || k == table.Int64
	case table.Float64:
		return isNumber(k)
	case table.Text:
		return k == table.Text || k == table.Decimal
	case table.Instant:
		return k == table.Instant || k == table.Timestamp || k == table.Date
	case table.JSON:
		return k == table.JSON || k == table.Array
	case table.Array:
		return k == table.Array && fieldAccepts(*field.Element, *stored.Element)
	}
	return field.Kind == stored.Kind
}

// orcCursor builds records from chunks.
type orcCursor[T any] struct {
	*orcChunks
	env    *environment
	fields []table.Binding
}

func (c *orcCursor[T]) read(into *operator.Records[T], max int) (bool, error) {
	chunk, err := c.next(min(max, rowsPerChunk))
	for row := 0; row < chunk.Rows && err == nil; row++ {
		var zero T
		into.Values = append(into.Values, zero)
		record := reflect.ValueOf(&into.Values[len(into.Values)-1]).Elem()
		for i := range c.fields {
			f, v := &c.fields[i], &chunk.Columns[i]
			if unfit := f.Get(v, row, record); unfit != nil {
				into.Values = into.Values[:len(into.Values)-1]
				err = c.env.bad(c.place(c.row-int64(chunk.Rows-row)), []byte(v.Text(f.Type, row)), fmt.Sprintf("column %q: %v", f.Name, unfit))
				break
			}
		}
	}
	return err == nil && c.row == c.total, err
}
