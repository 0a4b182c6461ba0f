package iceberg

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/weirflow/weir/connector/internal/lake"
	"github.com/weirflow/weir/internal/format/parquet"
	"github.com/weirflow/weir/table"
)

// newFields returns optional columns, which are numbered after last. As in Iceberg's libraries, siblings have consecutive ids.
func newFields(columns []table.Column, last *int32) []column {
	fields := make([]column, len(columns))
	for i, c := range columns {
		*last++
		fields[i] = column{ID: *last, Name: c.Name}
	}
	for i, c := range columns {
		kind, parts := lake.Parts(c.Type)
		var typ any = typeName(c.Type)
		switch inner := newFields(parts, last); kind {
		case "struct":
			typ = jsonObject{"type": kind, "fields": inner}
		case "list":
			typ = jsonObject{"type": kind, "element-id": inner[0].ID, "element": inner[0].Type, "element-required": false}
		case "map":
			typ = jsonObject{"type": kind, "key-id": inner[0].ID, "key": inner[0].Type,
				"value-id": inner[1].ID, "value": inner[1].Type, "value-required": false}
		}
		fields[i].Type, _ = json.Marshal(typ) // Strings, numbers and booleans cannot fail.
	}
	return fields
}

// field describes the column to package lake.
func (c *column) field() lake.Field {
	kind, parts := c.parts()
	f := lake.Field{Name: c.Name, Type: cmp.Or(kind, strings.ReplaceAll(c.simple(), " ", "")), Required: c.Required}
	for _, p := range parts {
		f.Parts = append(f.Parts, p.field())
	}
	return f
}

// nestedIDs returns the field ids within the job's nested columns.
func (w *writing) nestedIDs(s *schema, ids fieldIDs) (all map[string]*parquet.Mapping, err error) {
	all = map[string]*parquet.Mapping{}
	for _, col := range w.columns.Columns {
		switch c := s.column(ids[col.Name]); {
		case !lake.IsNested(col.Type):
		case c == nil: // It was dropped, and its fields have no ids any more.
			delete(ids, col.Name)
		default:
			if all[col.Name], err = c.mapping(nil); err != nil {
				return nil, fmt.Errorf("iceberg: writing to %s: %w", w.name, err)
			}
		}
	}
	return all, nil
}

// droppedField returns the path of a field that a file has within a column and that the column has lost, or "".
func (c *column) droppedField(stored *parquet.Field) string {
	_, parts := c.parts()
	fields := stored.Fields
	if len(fields) == 1 && fields[0].Repeated { // The entry of a list or a map has no id.
		fields = fields[0].Fields
	}
	for i := range fields {
		path := fields[i].Name
		if part := (&schema{Fields: parts}).column(fields[i].ID); part != nil {
			path = part.droppedField(&fields[i])
		}
		if path != "" {
			return stored.Name + "." + path
		}
	}
	return ""
}

// checkNested rejects the uses of a nested column that the sink does not support.
func (w *writing) checkNested(name string) error {
	if slices.Contains(w.keys, name) || slices.ContainsFunc(w.partitions, func(p Partition) bool { return p.column == name }) {
		return fmt.Errorf("iceberg: the nested column %q cannot be part of the primary key or of 'partition-by'", name)
	}
	return nil
}
