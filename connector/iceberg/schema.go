package iceberg

import (
	"encoding/json"
	"strings"

	"github.com/weirflow/weir/connector/internal/lake"
	"github.com/weirflow/weir/table"
)

// schema is that of a table ("Schemas" in the specification's Appendix C).
type schema struct {
	Type        string   `json:"type"`
	ID          int      `json:"schema-id"`
	Identifiers []int32  `json:"identifier-field-ids,omitempty"`
	Fields      []column `json:"fields"`
}

type column struct {
	ID       int32           `json:"id"`
	Name     string          `json:"name"`
	Required bool            `json:"required"`
	Type     json.RawMessage `json:"type"` // a text, or an object for nested types
	Doc      string          `json:"doc,omitempty"`
	// Defaults are of the third version of the format.
	InitialDefault json.RawMessage `json:"initial-default,omitempty"`
	WriteDefault   json.RawMessage `json:"write-default,omitempty"`
}

// simple is a column's type, "" for a nested one.
func (c *column) simple() string {
	var t string
	if json.Unmarshal(c.Type, &t) != nil {
		return ""
	}
	return t
}

// find is a column by its name: as it is written, or else in any case of letters, as package file has it. It is nil if there is none.
func (s *schema) find(name string) *column {
	for i := range s.Fields {
		if s.Fields[i].Name == name {
			return &s.Fields[i]
		}
	}
	for i := range s.Fields {
		if strings.EqualFold(s.Fields[i].Name, name) {
			return &s.Fields[i]
		}
	}
	return nil
}

// column is nil if there is none with the id.
func (s *schema) column(id int32) *column {
	for i := range s.Fields {
		if s.Fields[i].ID == id {
			return &s.Fields[i]
		}
	}
	return nil
}

// findField finds a column or a field of a struct by its id, or returns nil.
func findField(fields []column, id int32) *column {
	for i := range fields {
		if fields[i].ID == id {
			return &fields[i]
		}
	}
	for i := range fields {
		var inner schema
		if json.Unmarshal(fields[i].Type, &inner) != nil {
			continue // a primitive type
		}
		if c := findField(inner.Fields, id); c != nil {
			return c
		}
	}
	return nil
}

func (s *schema) names() []string {
	names := make([]string, len(s.Fields))
	for i, f := range s.Fields {
		names[i] = f.Name
	}
	return names
}

// last returns the highest field id in the schema.
func (s *schema) last() (id int32) {
	for _, f := range s.Fields {
		_, parts := f.parts()
		id = max(id, f.ID, (&schema{Fields: parts}).last())
	}
	return id
}

// types are Iceberg's for the kinds of columns.
var types = map[table.Kind]string{table.Bool: "boolean", table.Int16: "int", table.Int32: "int", table.Int64: "long", table.Float32: "float",
	table.Float64: "double", table.Text: "string", table.Bytes: "binary", table.UUID: "uuid", table.Instant: "timestamptz",
	table.Date: "date", table.TimeOfDay: "time", table.Timestamp: "timestamp"}

// typeName is Iceberg's for the type of a column, "" where it has none.
func typeName(t table.Type) string { return lake.TypeName(t, types) }

// quoted is a type's text in JSON.
func quoted(typ string) json.RawMessage { return json.RawMessage(`"` + typ + `"`) }
