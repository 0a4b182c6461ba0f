package function

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strconv"
	"strings"

	"github.com/weirflow/weir/flow/jsonvalue"
	"github.com/weirflow/weir/internal/base/vector"
	"github.com/weirflow/weir/internal/format/arraytext"
	"github.com/weirflow/weir/table"
)

// JSONReader finds the parts of JSON values, which share their bytes. The zero value is ready for use.
type JSONReader struct {
	elements []json.RawMessage
	key      string             // the first that was looked up, which is usually the only one
	members  *jsonvalue.Members // finds key
	found    [1][]byte
}

// Elements returns the elements of an array. The slice is valid until the next call.
func (r *JSONReader) Elements(text string) ([]json.RawMessage, error) {
	if !r.readArray(bytesOf(text)) {
		return nil, fmt.Errorf("%.40q is not a JSON array", text)
	}
	return r.elements, nil
}

func (r *JSONReader) readArray(value []byte) bool {
	r.elements = arraytext.Reuse(r.elements)
	if jsonvalue.EachElement(value, func(e []byte) { r.elements = append(r.elements, e) }) {
		return true
	}
	// Package json also accepts invalid UTF-8 and deeper nesting. It would overwrite the bytes of reused elements.
	r.elements = nil
	return json.Unmarshal(value, &r.elements) == nil && r.elements != nil
}

// element returns the element at an index that counts from 0, or from -1 at the end. It returns nil if there is none.
func (r *JSONReader) element(value []byte, at int64) []byte {
	if !r.readArray(value) {
		return nil
	}
	if at < 0 {
		at += int64(len(r.elements))
	}
	if at < 0 || at >= int64(len(r.elements)) {
		return nil
	}
	return r.elements[at]
}

// member returns the value of the last member with a key, or nil.
func (r *JSONReader) member(value []byte, key string) (found []byte) {
	if r.members == nil {
		r.key = strings.Clone(key)
		r.members = jsonvalue.MembersOf(r.key)
	}
	if key == r.key {
		r.members.Find(value, r.found[:])
		return r.found[0]
	}
	jsonvalue.EachMember(value, func(k string, v []byte) {
		if k == key {
			found = v
		}
	})
	return found
}

// jsonMember implements -> and ->>. With wrapsScalars, a scalar is an array of itself, as in jsonb.
func jsonMember(asText, byKey, wrapsScalars bool) Kernel {
	var r JSONReader
	return func(a []*table.Vector, to *table.Vector, i int) error {
		value := bytesOf(a[0].Texts[i])
		if byKey {
			setJSON(to, i, r.member(value, a[1].Texts[i]), asText)
			return nil
		}
		at := a[1].Integers[i]
		if bare := bytes.TrimSpace(value); wrapsScalars && (at == 0 || at == -1) && bare[0] != '[' && bare[0] != '{' {
			setJSON(to, i, bare, asText)
		} else {
			setJSON(to, i, r.element(value, at), asText)
		}
		return nil
	}
}

// jsonPath implements #> and #>>, which follow a path of keys.
func jsonPath(asText bool) Kernel {
	var path arrayBuffer
	var readers [4]JSONReader // The steps of a longer path share the last one.
	return func(a []*table.Vector, to *table.Vector, i int) error {
		keys, err := path.read(a[1].Texts[i])
		if err != nil {
			return err
		}
		value := bytesOf(a[0].Texts[i])
		for step, k := range keys {
			r := &readers[min(step, len(readers)-1)]
			if bare := bytes.TrimSpace(value); len(bare) == 0 || bare[0] != '[' {
				value = r.member(value, k.Text)
			} else if at, err := strconv.ParseInt(strings.TrimSpace(k.Text), 10, 64); err == nil {
				value = r.element(value, at)
			} else {
				value = nil
			}
		}
		setJSON(to, i, value, asText)
		return nil
	}
}

func jsonArrayLength(*Call) Kernel {
	var r JSONReader
	return func(a []*table.Vector, to *table.Vector, i int) error {
		all, err := r.Elements(a[0].Texts[i])
		to.Integers[i] = int64(len(all))
		return err
	}
}

// JSONResult returns a JSON value, or with asText the value as text. It is NULL for nil, and may share the value's bytes.
func JSONResult(value []byte, asText bool) table.Element {
	if value == nil || asText && string(value) == "null" {
		return table.Element{Null: true}
	}
	if asText {
		if s, ok := jsonvalue.TextOf(value); ok {
			return table.Element{Text: s}
		}
	}
	return table.Element{Text: vector.String(value)}
}

func setJSON(to *table.Vector, i int, value []byte, asText bool) {
	result := JSONResult(value, asText)
	to.Texts[i] = result.Text
	if result.Null {
		setNull(to, i)
	}
}
