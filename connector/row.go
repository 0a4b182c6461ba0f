package connector

import (
	"encoding/json"

	"github.com/weirflow/weir/table"
)

// Row holds one value for each column of a table, in column order.
type Row []Value

// Value is one value of a [Row]. The kind of the column determines which field holds it.
type Value struct {
	Null bool
	// Integer holds integers, booleans (1 for true), dates (days since 1970), and timestamps and instants (microseconds
	// since 1970).
	Integer int64
	Float   float64
	// Text holds strings and bytes, and all other values in PostgreSQL's text format.
	Text string
}

// RowOf returns a copy of one row of a chunk.
func RowOf(columns []table.Column, c *table.Chunk, row int) Row {
	r := make(Row, len(columns))
	for i := range r {
		v, t := &c.Columns[i], columns[i].Type
		if r[i] = (Value{Null: v.Null(row)}); r[i].Null {
			continue
		}
		switch t.Kind {
		case table.Bool:
			if v.Bools[row] {
				r[i].Integer = 1
			}
		case table.Int16, table.Int32, table.Int64, table.Date, table.Timestamp, table.Instant:
			r[i].Integer = v.Integers[row]
		case table.Float32, table.Float64:
			r[i].Float = v.Floats[row]
		case table.Bytes:
			r[i].Text = v.Texts[row]
		default:
			r[i].Text = v.Text(t, row)
		}
	}
	return r
}

// ID returns the key as a single string, for targets that identify rows by one: the column's value for a single-column
// key, and the JSON object for a composite key.
func (m *Message) ID() string {
	var members map[string]json.RawMessage
	if json.Unmarshal(m.Key, &members) != nil || len(members) != 1 {
		return string(m.Key)
	}
	var only json.RawMessage
	for _, only = range members {
	}
	var text string
	if only[0] != '"' || json.Unmarshal(only, &text) != nil {
		return string(only)
	}
	return text
}
