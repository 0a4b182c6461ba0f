package jsonrow

import (
	"encoding/json"

	"github.com/weirflow/weir/table"
)

// Encoder encodes rows with fixed columns. It is safe for concurrent use.
type Encoder struct {
	keys  []string // each with the brace or comma before it, and the colon after it
	types []table.Type
}

// NewEncoder returns an encoder that uses the columns' names as keys, with a suffix if they repeat.
func NewEncoder(columns []table.Column) *Encoder {
	e := &Encoder{}
	for i, c := range table.UniqueNames(columns) {
		name, _ := json.Marshal(c.Name) // Encoding a string cannot fail.
		separator := ","
		if i == 0 {
			separator = "{"
		}
		e.keys, e.types = append(e.keys, separator+string(name)+":"), append(e.types, c.Type)
	}
	return e
}

// NewKeyEncoder is like [NewEncoder], but encodes an array as a string in PostgreSQL's text format. Targets compare keys as bytes,
// so this encoding must never change.
func NewKeyEncoder(columns []table.Column) *Encoder {
	e := NewEncoder(columns)
	for i, t := range e.types {
		if t.Kind == table.Array {
			e.types[i] = table.Text.Of()
		}
	}
	return e
}

// Append appends one row of a chunk to b, on a single line.
func (e *Encoder) Append(b []byte, c *table.Chunk, row int) (_ []byte, err error) {
	if len(e.keys) == 0 {
		b = append(b, '{')
	}
	for j, key := range e.keys {
		if b, err = c.Columns[j].AppendJSON(append(b, key...), e.types[j], row); err != nil {
			return nil, err
		}
	}
	return append(b, '}'), nil
}
