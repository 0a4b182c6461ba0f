package delta

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/weirflow/weir/connector/internal/lake"
	"github.com/weirflow/weir/internal/format/parquet"
	"github.com/weirflow/weir/table"
)

// kinds maps the types of Delta Lake ("Primitive Types" in PROTOCOL.md) to the kinds of columns. No file has a void column.
var kinds = map[string]table.Kind{"boolean": table.Bool, "byte": table.Int16, "short": table.Int16, "integer": table.Int32,
	"long": table.Int64, "float": table.Float32, "double": table.Float64, "string": table.Text, "binary": table.Bytes,
	"date": table.Date, "timestamp": table.Instant, "timestamp_ntz": table.Timestamp, "void": table.Text}

// parts returns the kind of a nested type, and its fields, its element, or its key and value.
func (c *column) parts() (kind string, parts []column) {
	var t struct {
		Type                            string
		Fields                          []column
		ElementType, KeyType, ValueType json.RawMessage
		ContainsNull, ValueContainsNull bool
	}
	switch err := json.Unmarshal(c.Type, &t); {
	case err != nil: // It is a primitive type.
		return "", nil
	case t.Type == "array":
		return "list", []column{{Name: "element", Type: t.ElementType, Nullable: t.ContainsNull}}
	case t.Type == "map":
		return t.Type, []column{{Name: "key", Type: t.KeyType}, {Name: "value", Type: t.ValueType, Nullable: t.ValueContainsNull}}
	}
	return t.Type, t.Fields
}

// annotations are the entries of a column's metadata that readers need.
type annotations struct {
	ID           int32        `json:"delta.columnMapping.id"`
	PhysicalName string       `json:"delta.columnMapping.physicalName"`
	TypeChanges  []typeChange `json:"delta.typeChanges"`
}

type typeChange struct {
	FromType string `json:"fromType"`
	ToType   string `json:"toType"`
}

func (c *column) annotations() (a annotations) {
	_ = json.Unmarshal(c.Metadata, &a) // The metadata is optional; checkReadable reports what a feature lacks.
	return a
}

// mappingMode is the value of delta.columnMapping.mode: how columns are found in data files.
type mappingMode string

const (
	unmapped mappingMode = "none"
	byName   mappingMode = "name"
	byID     mappingMode = "id"
)

// physicalName returns the column's name in statistics and partition values.
func (c *column) physicalName(mode mappingMode) string {
	if mode == unmapped {
		return c.Name
	}
	return cmp.Or(c.annotations().PhysicalName, c.Name)
}

// mapping returns how the column is found in data files ("Reader Requirements for Column Mapping" in PROTOCOL.md).
func (c *column) mapping(mode mappingMode) parquet.Mapping {
	m := parquet.Mapping{Name: c.Name}
	if mode == byID {
		m.ID = c.annotations().ID
	} else {
		m.Stored = []string{c.physicalName(mode)}
	}
	_, parts := c.parts()
	for _, p := range parts {
		m.Fields = append(m.Fields, p.mapping(mode))
	}
	return m
}

// checkReadable returns an error if a field lacks its mapping, is a variant, or has had a type from which values cannot be
// converted. named is false for the parts of lists and maps, which have no metadata.
func checkReadable(fields []column, named bool, mode mappingMode) error {
	for _, c := range fields {
		a := c.annotations()
		if named && (mode != unmapped && a.PhysicalName == "" || mode == byID && a.ID == 0) {
			return fmt.Errorf("%w: column mapping without an id and a physical name for %q", ErrUnsupported, c.Name)
		}
		if c.simple() == "variant" {
			return fmt.Errorf("%w: variantType, which %q has; drop its column, or convert it with to_json in Spark", ErrUnsupported, c.Name)
		}
		for _, change := range a.TypeChanges {
			if !isWidening(change.FromType, change.ToType) {
				return fmt.Errorf("%w: typeWidening of %q from %s to %s; %s", ErrUnsupported, c.Name, change.FromType, change.ToType, dropFeature)
			}
		}
		kind, parts := c.parts()
		if err := checkReadable(parts, kind == "struct", mode); err != nil {
			return err
		}
	}
	return nil
}

// isWidening reports whether "Type Widening" in PROTOCOL.md lists a change.
func isWidening(from, to string) bool {
	was, now := lake.PrimitiveType(from, kinds), lake.PrimitiveType(to, kinds)
	if now.Kind == table.Decimal {
		digits, numeric := map[string]int{"byte": 3, "short": 5, "integer": 10, "long": 20}[from] // The preview allowed these.
		if was.Kind == table.Decimal {
			digits = was.Digits - was.Scale
			numeric = true
		}
		return numeric && now.Scale >= was.Scale && now.Digits-now.Scale >= digits
	}
	return slices.Contains(map[string][]string{"byte": {"short", "integer", "long", "double"}, "short": {"integer", "long", "double"},
		"integer": {"long", "double"}, "float": {"double"}, "date": {"timestamp_ntz"}}[from], to)
}
