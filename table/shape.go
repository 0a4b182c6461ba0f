package table

import (
	"strings"
	"unicode"
)

// Shape is the structure of a nested value: a ROW, a MAP, or an array within an array.
//
// A nested value has the kind [JSON], and is stored as JSON text. Rows and maps are objects, and their values are
// written as by [Vector.AppendJSON]. Operators, state and connectors therefore handle nested values without knowing
// their shape, which matters only to field access and to formats that have a schema.
type Shape struct {
	// Fields are the fields of a ROW.
	Fields []Column
	// Key and Value are the types in a MAP. An array has only Value.
	Key, Value *Type
}

// RowOf returns the type of rows with the given fields.
func RowOf(fields ...Column) Type {
	if len(fields) == 0 {
		return JSON.Of()
	}
	return Type{Kind: JSON, Shape: &Shape{Fields: fields}}
}

// MapOf returns the type of maps from key to value.
func MapOf(key, value Type) Type { return Type{Kind: JSON, Shape: &Shape{Key: &key, Value: &value}} }

// ListOf is like [ArrayOf], but t may be an array too. The inner arrays are then stored as JSON.
func ListOf(t Type) Type {
	if t.Kind == Array {
		t = Type{Kind: JSON, Shape: &Shape{Value: t.Element}}
	}
	return ArrayOf(t)
}

// Item returns the type that [ListOf] was given for the array type t.
func (t Type) Item() Type {
	if s := t.Element.Shape; s != nil && s.Fields == nil && s.Key == nil {
		return ArrayOf(*s.Value)
	}
	return *t.Element
}

// IsRow reports whether t is a ROW.
func (t Type) IsRow() bool { return t.Shape != nil && t.Shape.Fields != nil }

// IsMap reports whether t is a MAP.
func (t Type) IsMap() bool { return t.Shape != nil && t.Shape.Key != nil }

// Declaration is like String, but includes the shapes of nested values, as in "row<id bigint, tags text[]>".
func (t Type) Declaration() string {
	switch {
	case t.Element != nil:
		return t.Element.Declaration() + "[]"
	case t.IsRow():
		fields := make([]string, len(t.Shape.Fields))
		for i, f := range t.Shape.Fields {
			fields[i] = fieldName(f.Name) + " " + f.Type.Declaration()
		}
		return "row<" + strings.Join(fields, ", ") + ">"
	case t.IsMap():
		return "map<" + t.Shape.Key.Declaration() + ", " + t.Shape.Value.Declaration() + ">"
	case t.Shape != nil:
		return t.Shape.Value.Declaration() + "[]"
	}
	return t.String()
}

// fieldName quotes a name unless it is an identifier.
func fieldName(name string) string {
	special := func(r rune) bool { return r != '_' && !unicode.IsLetter(r) && !unicode.IsDigit(r) }
	if name != "" && name[0] > '9' && !strings.ContainsFunc(name, special) {
		return name
	}
	return `"` + strings.ReplaceAll(name, `"`, `""`) + `"`
}
