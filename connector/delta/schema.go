package delta

import (
	"encoding/json"
	"fmt"
	"strings"
)

// column is a field of a table's schema.
type column struct {
	Name     string          `json:"name"`
	Type     json.RawMessage `json:"type"` // a string, or an object for a nested type
	Nullable bool            `json:"nullable"`
	Metadata json.RawMessage `json:"metadata"`
}

type schema struct {
	Type   string   `json:"type"`
	Fields []column `json:"fields"`
}

func (m *metaData) schema() (schema, error) {
	var s schema
	if err := json.Unmarshal([]byte(m.SchemaString), &s); err != nil {
		return s, fmt.Errorf("delta: the table's schema cannot be read: %w", err)
	}
	return s, nil
}

// find returns the column with a name, or nil. Names are case-insensitive in Delta Lake.
func (s *schema) find(name string) *column {
	for i := range s.Fields {
		if strings.EqualFold(s.Fields[i].Name, name) {
			return &s.Fields[i]
		}
	}
	return nil
}

// simple returns the name of a primitive type, or "" for a nested type.
func (c *column) simple() string {
	var t string
	if json.Unmarshal(c.Type, &t) != nil {
		return ""
	}
	return t
}

func (s *schema) names() []string {
	names := make([]string, len(s.Fields))
	for i, f := range s.Fields {
		names[i] = f.Name
	}
	return names
}

// annotated reports whether the metadata of the column, or of a field nested in it, has a key.
func (c *column) annotated(key string) bool {
	quoted := `"` + key + `":`
	for _, raw := range []json.RawMessage{c.Metadata, c.Type} {
		if compact, err := json.Marshal(raw); err == nil && strings.Contains(string(compact), quoted) {
			return true
		}
	}
	return false
}
