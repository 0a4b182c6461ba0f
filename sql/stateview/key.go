package stateview

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/vmihailenco/msgpack/v5"

	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/table"
)

// EncodeKey returns the stored form of a key. text is a JSON object or array with a value for each key column. The value
// of a single column may stand alone, and then needs no quotes.
func (l *Layout) EncodeKey(text string) ([]byte, error) {
	values, ok := l.keyValues(text)
	if !ok {
		return nil, fmt.Errorf("%.100s is not a key: write a JSON object or array with the columns %s", text, describe(l.Keys))
	}
	var key []byte
	if l.Marked {
		key = append(key, 1)
	}
	for i, c := range l.Keys {
		t := c.Type.resolve()
		literal := string(bytes.TrimSpace(values[i]))
		if literal == "null" {
			key = append(key, 0)
			continue
		}
		var unquoted string
		if t.Kind != table.JSON && json.Unmarshal(values[i], &unquoted) == nil {
			literal = unquoted
		}
		t.Digits, t.Scale = 0, 0 // A value must not be rounded to another key.
		v := table.NewVector(t.Kind.Store(), 1)
		if err := v.SetText(t, 0, literal); err != nil {
			return nil, fmt.Errorf("key column %q: %w", c.Name, err)
		}
		key = rowenc.AppendKey(append(key, 1), t, &v, 0)
	}
	return msgpack.Marshal(string(key))
}

// keyValues returns the value of each key column, as JSON or as a bare literal.
func (l *Layout) keyValues(text string) (values []json.RawMessage, ok bool) {
	var named map[string]json.RawMessage
	if json.Unmarshal([]byte(text), &named) == nil && named != nil && len(named) == len(l.Keys) {
		for _, c := range l.Keys {
			values = append(values, named[c.Name])
		}
		if !slices.ContainsFunc(values, func(v json.RawMessage) bool { return v == nil }) {
			return values, true
		}
	}
	if strings.HasPrefix(text, "[") && json.Unmarshal([]byte(text), &values) == nil && len(values) == len(l.Keys) {
		return values, true
	}
	if len(l.Keys) != 1 {
		return nil, false
	}
	if !json.Valid([]byte(text)) || strings.TrimSpace(text) != text {
		quoted, _ := json.Marshal(text) // Encoding a string cannot fail.
		return []json.RawMessage{quoted}, true
	}
	return []json.RawMessage{json.RawMessage(text)}, true
}

// decodeKey returns a key as a JSON object.
func (l *Layout) decodeKey(key string) (json.RawMessage, error) {
	if l.Marked {
		key = key[1:]
	}
	row := newObject()
	for _, c := range l.Keys {
		t := c.Type.resolve()
		if t.Kind.Store() == table.InIntervals && key[0] != 0 { // The key of an interval is only its length.
			key = key[1:]
			row.add(c.Name, t, &table.Vector{Intervals: []table.Span{{Micros: rowenc.Varint(&key)}}})
			continue
		}
		key = row.read(c.Name, t, key)
	}
	return row.finish(key)
}
