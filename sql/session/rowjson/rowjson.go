// Package rowjson encodes the rows of SQL results as JSON objects, for sinks and for the terminal.
package rowjson

import (
	"bytes"
	"encoding/json"
	"math"
	"strings"

	"github.com/weirflow/weir/table"
)

// Encoder encodes rows with fixed columns. It is safe for concurrent use.
type Encoder struct {
	keys  []string // each with the brace or comma before it, and the colon after it
	types []table.Type
}

// New returns an encoder that uses the columns' names as keys.
func New(columns []table.Column) *Encoder {
	e := &Encoder{}
	for i, c := range columns {
		name, _ := json.Marshal(c.Name) // Encoding a string cannot fail.
		separator := ","
		if i == 0 {
			separator = "{"
		}
		e.keys, e.types = append(e.keys, separator+string(name)+":"), append(e.types, c.Type)
	}
	return e
}

// Append appends one row of a chunk to b, on a single line.
func (e *Encoder) Append(b []byte, c *table.Chunk, row int) (_ []byte, err error) {
	if len(e.keys) == 0 {
		b = append(b, '{')
	}
	for j, key := range e.keys {
		if b, err = AppendValue(append(b, key...), e.types[j], &c.Columns[j], row); err != nil {
			return nil, err
		}
	}
	return append(b, '}'), nil
}

// AppendValue appends one value. Booleans, finite numbers and JSON values appear as they are, and all others as strings.
func AppendValue(b []byte, t table.Type, v *table.Vector, i int) ([]byte, error) {
	if v.Null(i) {
		return append(b, "null"...), nil
	}
	if t.Kind == table.JSON && strings.ContainsAny(v.Texts[i], "\r\n") {
		var line bytes.Buffer
		err := json.Compact(&line, []byte(v.Texts[i]))
		return append(b, line.Bytes()...), err
	}
	bare := t.Kind >= table.Bool && t.Kind <= table.Decimal || t.Kind == table.JSON
	if t.Kind.Store() == table.InFloats {
		bare = !math.IsNaN(v.Floats[i]) && !math.IsInf(v.Floats[i], 0)
	}
	if bare {
		return append(b, v.Text(t, i)...), nil
	}
	quoted, err := json.Marshal(v.Text(t, i))
	return append(b, quoted...), err
}
