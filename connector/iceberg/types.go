package iceberg

import (
	"encoding/hex"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/weirflow/weir/internal/base/lazyregexp"
	"github.com/weirflow/weir/internal/format/parquet"
	"github.com/weirflow/weir/table"
)

// kinds maps Iceberg's types ("Primitive Types" in the specification) to the kinds of columns. Nanoseconds are truncated to
// microseconds.
var kinds = map[string]table.Kind{"boolean": table.Bool, "int": table.Int32, "long": table.Int64, "float": table.Float32,
	"double": table.Float64, "string": table.Text, "binary": table.Bytes, "uuid": table.UUID, "date": table.Date, "time": table.TimeOfDay,
	"timestamp": table.Timestamp, "timestamptz": table.Instant, "timestamp_ns": table.Timestamp, "timestamptz_ns": table.Instant}

func isBinary(typ string) bool { return typ == "binary" || strings.HasPrefix(typ, "fixed[") }

// parts returns the kind of a nested type, and its fields, its element, or its key and value.
func (c *column) parts() (kind string, parts []column) {
	var t struct {
		Type                string
		Fields              []column
		Element, Key, Value json.RawMessage
		ElementRequired     bool  `json:"element-required"`
		ValueRequired       bool  `json:"value-required"`
		ElementID           int32 `json:"element-id"`
		KeyID               int32 `json:"key-id"`
		ValueID             int32 `json:"value-id"`
	}
	switch err := json.Unmarshal(c.Type, &t); {
	case err != nil: // It is a primitive type.
		return "", nil
	case t.Type == "list":
		return t.Type, []column{{ID: t.ElementID, Name: "element", Type: t.Element, Required: t.ElementRequired}}
	case t.Type == "map":
		return t.Type, []column{{ID: t.KeyID, Name: "key", Type: t.Key}, {ID: t.ValueID, Name: "value", Type: t.Value, Required: t.ValueRequired}}
	}
	return t.Type, t.Fields
}

// mappedField is an entry of a name mapping ("Name Mapping Serialization" in the specification).
type mappedField struct {
	ID     int32         `json:"field-id"`
	Names  []string      `json:"names"`
	Fields []mappedField `json:"fields"`
}

// mapping returns how the column and its fields are found in data files. siblings is its level of the table's name mapping.
func (c *column) mapping(siblings []mappedField) (m *parquet.Mapping, err error) {
	var named mappedField
	if i := slices.IndexFunc(siblings, func(f mappedField) bool { return f.ID == c.ID }); i >= 0 {
		named = siblings[i]
	}
	m = &parquet.Mapping{Name: c.Name, ID: c.ID, Stored: named.Names}
	if c.hasDefault() {
		if m.Default, err = c.initialDefault(true); err != nil {
			return nil, err
		}
	}
	_, parts := c.parts()
	for _, p := range parts {
		field, err := p.mapping(named.Fields)
		if err != nil {
			return nil, err
		}
		m.Fields = append(m.Fields, *field)
	}
	return m, nil
}

// hasDefault reports whether the rows that are older than the column have a value in it.
func (c *column) hasDefault() bool {
	return len(c.InitialDefault) > 0 && string(c.InitialDefault) != "null"
}

var nanoseconds = lazyregexp.New(`(\.\d{6})\d+`)

// initialDefault converts that value ("JSON single-value serialization") to the form of a partition value, for SQL or for Go.
func (c *column) initialDefault(sql bool) (*string, error) {
	var text string
	if json.Unmarshal(c.InitialDefault, &text) != nil { // It is a number or a boolean.
		text = string(c.InitialDefault)
	}
	switch typ := c.simple(); {
	case typ == "":
		return nil, fmt.Errorf("%w: a default value for the list, map or struct %q; do not select its column", ErrUnsupported, c.Name)
	case isBinary(typ) && sql:
		text = `\x` + text
	case isBinary(typ):
		data, err := hex.DecodeString(text)
		if err != nil {
			return nil, fmt.Errorf("%w: the default value of %q: %w", errDamaged, c.Name, err)
		}
		text = string(data)
	case strings.HasSuffix(typ, "_ns") && sql:
		text = nanoseconds.ReplaceAllString(text, "$1")
	}
	return &text, nil
}
