package lake

import (
	"fmt"
	"slices"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/table"
)

// Parts returns the fields of a "struct", the element of a "list", or the key and the value of a "map". kind is "" for a primitive type.
func Parts(t table.Type) (kind string, parts []table.Column) {
	switch {
	case t.Kind == table.Array:
		return "list", []table.Column{{Name: "element", Type: t.Item()}}
	case t.IsMap():
		return "map", []table.Column{{Name: "key", Type: *t.Shape.Key}, {Name: "value", Type: *t.Shape.Value}}
	case t.IsRow():
		return "struct", t.Shape.Fields
	}
	return "", nil
}

// IsNested reports whether a type is an array, a map or a row.
func IsNested(t table.Type) bool { return t.Kind == table.Array || t.IsMap() || t.IsRow() }

// Storable reports whether a type, or each primitive type within it, has a name; see [TypeName].
func Storable(t table.Type, names map[table.Kind]string) bool {
	kind, parts := Parts(t)
	if kind == "" {
		return TypeName(t, names) != ""
	}
	return len(parts) > 0 && !slices.ContainsFunc(parts, func(c table.Column) bool { return !Storable(c.Type, names) })
}

// Field is a column of a table, or a part of its type, in the terms that the table formats share.
type Field struct {
	Name string
	// Type is the name of a primitive type, or the kind of a nested one as in [Parts].
	Type     string
	Required bool
	Parts    []Field
}

// SQLType returns the field's type, which has no kind if it cannot be read; see [PrimitiveType].
func (f Field) SQLType(kinds map[string]table.Kind) table.Type {
	parts := make([]table.Column, len(f.Parts))
	for i, p := range f.Parts {
		parts[i] = table.Column{Name: p.Name, Type: p.SQLType(kinds), Optional: true}
	}
	switch {
	case slices.ContainsFunc(parts, func(c table.Column) bool { return c.Type.Kind == 0 }):
	case f.Type == "struct":
		return table.RowOf(parts...)
	case f.Type == "list" && len(parts) == 1:
		return table.ListOf(parts[0].Type)
	case f.Type == "map" && len(parts) == 2:
		return table.MapOf(parts[0].Type, parts[1].Type)
	}
	return PrimitiveType(f.Type, kinds)
}

// Mismatch returns why values of type t cannot be written to the field, or "". The result completes "the table has …". A sink
// writes every nested field as optional, except for the keys of maps.
func (f *Field) Mismatch(t table.Type, names map[table.Kind]string) string {
	return f.mismatch(f.Name, t, names)
}

func (f *Field) mismatch(path string, t table.Type, names map[table.Kind]string) string {
	kind, parts := Parts(t)
	if kind == "" {
		kind = TypeName(t, names)
	}
	if f.Type != kind {
		return fmt.Sprintf("the type %s for %q, but the job writes the type %s; change the type in CREATE TABLE", f.Type, path, kind)
	}
	for _, p := range f.Parts {
		if p.Required && (kind != "map" || p.Name != "key") {
			return fmt.Sprintf("the required field %q, which the sink cannot write; make the field optional", path+"."+p.Name)
		}
	}
	for _, p := range parts {
		i := slices.IndexFunc(f.Parts, func(own Field) bool { return own.Name == p.Name })
		if i < 0 {
			return fmt.Sprintf("no field %q; add it to the table, or correct the type in CREATE TABLE", path+"."+p.Name)
		}
		if reason := f.Parts[i].mismatch(path+"."+p.Name, p.Type, names); reason != "" {
			return reason
		}
	}
	return ""
}

// Unstorable adds the code and the remedy to the error for a column whose type a table format lacks.
func Unstorable(t table.Type, err error) error {
	remedy := flow.Remedy{Before: "use a type such as text, timestamptz or numeric(18,2)"}
	if t.Kind == table.Decimal {
		remedy = flow.SetPrecision.Remedy()
	}
	return flow.CodeUnsupportedType.Wrap(err, remedy)
}
