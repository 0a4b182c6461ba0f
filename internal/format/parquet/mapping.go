package parquet

import (
	"fmt"
	"slices"
	"strings"
)

// Mapping says how a table finds one of its columns, or a field within it, in data files. Splits and enumerators store it;
// see docs/format/file.md.
type Mapping struct {
	// Name is the name in the table's schema.
	Name string `msgpack:"name"`
	// ID is the field id, or 0. Stored are the names in files, which apply if the table or the file has no ids.
	ID     int32    `msgpack:"id,omitempty"`
	Stored []string `msgpack:"stored,omitempty"`
	// Default is the value, in PostgreSQL's text format, for the files that lack a nested field.
	Default *string `msgpack:"default,omitempty"`
	// Fields are those of a struct, the "element" of a list, or the "key" and the "value" of a map.
	Fields []Mapping `msgpack:"fields,omitempty"`
}

// Field returns the field with a name, or nil. m may be nil.
func (m *Mapping) Field(name string) *Mapping {
	if m == nil {
		return nil
	}
	if i := slices.IndexFunc(m.Fields, func(f Mapping) bool { return f.Name == name }); i >= 0 {
		return &m.Fields[i]
	}
	return nil
}

// Find returns the position of the struct's field name among the fields that a file has for the struct, or -1. If m is nil,
// the file has the table's names.
func (m *Mapping) Find(name string, stored []Field) (int, error) {
	names := []string{name}
	switch field := m.Field(name); {
	case m == nil:
	case field == nil:
		return -1, nil
	case field.ID != 0 && slices.ContainsFunc(stored, func(f Field) bool { return f.ID != 0 }):
		return slices.IndexFunc(stored, func(f Field) bool { return f.ID == field.ID }), nil
	case !slices.ContainsFunc(m.Fields, func(f Mapping) bool { return f.Stored != nil }):
		return -1, fmt.Errorf("%w: the fields of %q have no field ids, by which the table identifies them", ErrUnsupported, m.Name)
	case field.ID != 0: // Iceberg's names are case-sensitive.
		return slices.IndexFunc(stored, func(f Field) bool { return slices.Contains(field.Stored, f.Name) }), nil
	default:
		names = field.Stored
	}
	return slices.IndexFunc(stored, func(f Field) bool {
		return slices.ContainsFunc(names, func(name string) bool { return strings.EqualFold(name, f.Name) })
	}), nil
}

// Lost returns the path of a field, or the name of m itself, that was renamed, dropped or replaced in a later mapping of the
// same name. It returns "" if there is none. later may be nil.
func (m *Mapping) Lost(later *Mapping) string {
	if later == nil || m.ID != later.ID || m.ID == 0 && !slices.EqualFunc(m.Stored, later.Stored, strings.EqualFold) {
		return m.Name
	}
	for i := range m.Fields {
		if path := m.Fields[i].Lost(later.Field(m.Fields[i].Name)); path != "" {
			return m.Name + "." + path
		}
	}
	return ""
}
