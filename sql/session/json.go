package session

import (
	"bytes"
	"encoding/json"
	"math"
	"strings"

	"github.com/weirflow/weir/table"
)

// objects writes rows as JSON objects.
type objects struct {
	keys  []string // with the bracket or the comma before, and the colon behind
	types []table.Type
}

func objectsOf(columns []table.Column) (o objects) {
	for i, c := range columns {
		name, _ := json.Marshal(c.Name) // any text has one
		o.keys = append(o.keys, "{,"[min(i, 1):min(i, 1)+1]+string(name)+":")
		o.types = append(o.types, c.Type)
	}
	return o
}

func (o *objects) append(b []byte, c *table.Chunk, i int) ([]byte, error) {
	if len(o.keys) == 0 {
		b = append(b, '{')
	}
	for j, key := range o.keys {
		v, t := &c.Columns[j], o.types[j]
		b = append(b, key...)
		if v.Null(i) {
			b = append(b, "null"...)
			continue
		}
		plain := t.Kind >= table.Bool && t.Kind <= table.Decimal || t.Kind == table.JSON
		if t.Kind.Store() == table.InFloats { // of which some are no numbers in JSON
			plain = !math.IsNaN(v.Floats[i]) && !math.IsInf(v.Floats[i], 0)
		}
		if t.Kind == table.JSON && strings.ContainsAny(v.Texts[i], "\r\n") { // a row is one line
			var line bytes.Buffer
			if err := json.Compact(&line, []byte(v.Texts[i])); err != nil {
				return nil, err
			}
			b = append(b, line.Bytes()...)
			continue
		}
		if plain {
			b = append(b, v.Text(t, i)...)
			continue
		}
		text, err := json.Marshal(v.Text(t, i))
		if err != nil {
			return nil, err
		}
		b = append(b, text...)
	}
	return append(b, '}'), nil
}
