package delta

import (
	"cmp"
	"encoding/json"
	"strconv"
	"strings"

	"github.com/weirflow/weir/connector/internal/lake"
	"github.com/weirflow/weir/table"
)

// types maps the kinds of columns to the types of Delta Lake.
var types = map[table.Kind]string{table.Bool: "boolean", table.Int16: "short", table.Int32: "integer", table.Int64: "long",
	table.Float32: "float", table.Float64: "double", table.Text: "string", table.Bytes: "binary", table.Instant: "timestamp",
	table.Timestamp: "timestamp_ntz", table.Date: "date"}

// typeName returns the Delta type of a primitive column, or "" if it has none.
func typeName(t table.Type) string { return lake.TypeName(t, types) }

// newColumn returns the nullable column that a sink creates ("Schema Serialization Format" in PROTOCOL.md).
func newColumn(c table.Column) column {
	kind, parts := lake.Parts(c.Type)
	fields := make([]column, len(parts))
	for i, p := range parts {
		fields[i] = newColumn(p)
	}
	var typ any = typeName(c.Type)
	switch kind {
	case "struct":
		typ = schema{Type: kind, Fields: fields}
	case "list":
		typ = map[string]any{"type": "array", "elementType": fields[0].Type, "containsNull": true}
	case "map":
		typ = map[string]any{"type": kind, "keyType": fields[0].Type, "valueType": fields[1].Type, "valueContainsNull": true}
	}
	text, _ := json.Marshal(typ) // Strings and booleans cannot fail.
	return column{Name: c.Name, Type: text, Nullable: true, Metadata: []byte("{}")}
}

// field describes the column to package lake.
func (c *column) field() lake.Field {
	kind, parts := c.parts()
	f := lake.Field{Name: c.Name, Type: cmp.Or(kind, strings.ReplaceAll(c.simple(), " ", "")), Required: !c.Nullable}
	for _, p := range parts {
		f.Parts = append(f.Parts, p.field())
	}
	return f
}

// hasType reports whether the column, or a field within it, has a primitive type.
func (c *column) hasType(name string) bool {
	_, parts := c.parts()
	for _, p := range parts {
		if p.hasType(name) {
			return true
		}
	}
	return string(c.Type) == strconv.Quote(name)
}
