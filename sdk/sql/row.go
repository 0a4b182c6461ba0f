package sql

import (
	"encoding/json"
	"fmt"
	"math"
	"reflect"
	"time"

	"github.com/weirflow/weir/table"
)

// Row holds a row's values by column name, for programs whose queries are known only at run time. A struct is faster.
type Row map[string]Value

// Value is a value of any SQL type.
type Value struct {
	// Kind is the kind of the value's type, or 0 for NULL.
	Kind table.Kind
	// Text is the value in PostgreSQL's text format.
	Text string
}

// String returns Text, or "NULL".
func (v Value) String() string {
	if v.Kind == 0 {
		return "NULL"
	}
	return v.Text
}

// Any returns nil, a bool, an int64, a float64, a time.Time, a []byte, a json.Number for numeric, or a json.RawMessage
// for jsonb. Values of other types, and values that the Go type cannot represent, are returned as strings.
func (v Value) Any() any {
	switch v.Kind {
	case 0:
		return nil
	case table.Decimal:
		return json.Number(v.Text)
	case table.JSON:
		return json.RawMessage(v.Text)
	case table.Array:
		return v.Text
	}
	one := table.NewVector(v.Kind.Store(), 1)
	if one.SetText(v.Kind.Of(), 0, v.Text) != nil {
		return v.Text
	}
	switch v.Kind {
	case table.Bool:
		return one.Bools[0]
	case table.Int16, table.Int32, table.Int64:
		return one.Integers[0]
	case table.Float32, table.Float64:
		return one.Floats[0]
	case table.Timestamp, table.Instant:
		return time.UnixMicro(one.Integers[0]).UTC()
	case table.Bytes:
		return []byte(one.Texts[0])
	}
	return v.Text
}

// MarshalJSON encodes the result of [Value.Any]. NaN and infinity, which JSON cannot represent, are encoded as strings.
func (v Value) MarshalJSON() ([]byte, error) {
	x := v.Any()
	if f, ok := x.(float64); ok && (math.IsNaN(f) || math.IsInf(f, 0)) {
		x = v.Text
	}
	return json.Marshal(x)
}

// rowFiller returns the function that fills a [Row] from a chunk with some columns.
func rowFiller(columns []table.Column) (func(c *table.Chunk, i int, to reflect.Value) error, error) {
	s := table.Schema{Columns: columns}
	if err := s.Validate(); err != nil {
		return nil, fmt.Errorf("%w; name the columns of the query with AS", err)
	}
	return func(c *table.Chunk, i int, to reflect.Value) error {
		row := make(Row, len(columns))
		for j, of := range columns {
			var value Value
			if v := &c.Columns[j]; !v.Null(i) {
				value = Value{of.Type.Kind, v.Text(of.Type, i)}
			}
			row[of.Name] = value
		}
		to.Set(reflect.ValueOf(row))
		return nil
	}, nil
}
