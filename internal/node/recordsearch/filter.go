package recordsearch

import (
	"bytes"
	"encoding/json"
	"strings"

	"github.com/weirflow/weir/flow/jsonvalue"
)

// filter selects keys, values and headers, regardless of case.
type filter struct {
	text []byte
	// path and value are set if the text has the form a.b=value.
	path  []string
	value string
}

func newFilter(text string) filter {
	f := filter{text: bytes.ToLower([]byte(text))}
	if field, value, ok := strings.Cut(text, "="); ok {
		f.path = strings.Split(strings.TrimSpace(field), ".")
		f.value = strings.TrimSpace(value)
	}
	return f
}

func (f filter) matches(data []byte) bool {
	if len(f.text) == 0 || bytes.Contains(bytes.ToLower(data), f.text) {
		return true
	}
	if f.path != nil && json.Valid(data) && f.hasField(bytes.TrimSpace(data), f.path) {
		return true
	}
	return bytes.IndexByte(data, '\\') >= 0 && f.hasEscapedText(data)
}

// hasEscapedText searches the strings of a JSON value. Python, for one, escapes all characters beyond ASCII.
func (f filter) hasEscapedText(data []byte) bool {
	tokens := json.NewDecoder(bytes.NewReader(data))
	for {
		token, err := tokens.Token()
		if err != nil {
			return false
		}
		if text, ok := token.(string); ok && strings.Contains(strings.ToLower(text), string(f.text)) {
			return true
		}
	}
}

// hasField follows a path in a valid JSON value. An array matches if one of its objects or scalars does.
func (f filter) hasField(value []byte, path []string) (found bool) {
	switch {
	case value[0] == '[':
		jsonvalue.EachElement(value, func(element []byte) { found = found || element[0] != '[' && f.hasField(element, path) })
	case len(path) == 0:
		text := string(value)
		if value[0] == '"' {
			text, _ = jsonvalue.TextOf(value)
		}
		return strings.EqualFold(text, f.value)
	case value[0] == '{':
		jsonvalue.EachMember(value, func(key string, member []byte) {
			found = found || strings.EqualFold(key, path[0]) && f.hasField(member, path[1:])
		})
	}
	return found
}
