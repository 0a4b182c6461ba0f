package format

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/weirflow/weir/flow/jsonvalue"
	"github.com/weirflow/weir/internal/format/jsonrow"
	"github.com/weirflow/weir/table"
)

func jsonLanguage(*options) language {
	return language{sr.TypeJSON, parseJSONSchema, func(columns []table.Column) (string, error) {
		root := deriveJSONSchema(table.RowOf(columns...), false, true)
		return `{"$schema":"http://json-schema.org/draft-07/schema#","title":"Record",` + root[1:], nil
	}}
}

// jsonSchema is a JSON Schema, as far as it determines columns. Values are not validated against it.
type jsonSchema struct {
	fields []table.Column
	// omitNulls is true if a property does not allow null. All NULLs are then left out.
	omitNulls bool
}

func (s *jsonSchema) columns() ([]table.Column, error) { return slices.Clone(s.fields), nil }

func (*jsonSchema) decoder(_ schema, all, read []table.Column) (decodeFunc, error) {
	return jsonrow.Declared(&table.Schema{Columns: all}, names(read)).Decode, nil
}

func (s *jsonSchema) encoder(all []table.Column) (encodeFunc, error) {
	all = slices.Clone(all)
	for i := range all {
		if at := find(s.fields, all[i].Name); at >= 0 {
			all[i].Name = s.fields[at].Name
			if all[i].Type.Kind == table.Timestamp && s.fields[at].Type.Kind == table.Instant {
				all[i].Type.Kind = table.Instant // A date-time has an offset.
			}
		}
	}
	return (&jsonCodec{iso: true, omitNulls: s.omitNulls}).encoder(all)
}

// schemaWalker derives types from a JSON Schema. Whatever it cannot express is jsonb.
type schemaWalker struct {
	documents map[string][]byte // by the name of their reference
	open      []string          // the references that are being followed
	budget    int               // the number of subschemas that may still be visited
	omitNulls bool
}

func parseJSONSchema(text string, references []reference) (schema, error) {
	w := &schemaWalker{documents: map[string][]byte{"": []byte(text)}, budget: 100_000}
	for _, r := range references {
		w.documents[r.name] = []byte(r.text)
	}
	if !json.Valid(w.documents[""]) {
		return nil, errors.New("the JSON Schema is not valid JSON")
	}
	s := &jsonSchema{}
	if t, _ := w.follow("", "#"); t.IsRow() {
		s.fields = t.Shape.Fields
		s.omitNulls = w.omitNulls
	}
	return s, nil
}

// follow returns the type of the schema to which a $ref in a document points.
func (w *schemaWalker) follow(document, ref string) (t table.Type, nullable bool) {
	other, pointer, _ := strings.Cut(ref, "#")
	if document = cmp.Or(other, document); slices.Contains(w.open, document+"#"+pointer) {
		return table.JSON.Of(), true
	}
	w.open = append(w.open, document+"#"+pointer)
	defer func() { w.open = w.open[:len(w.open)-1] }()
	target := [][]byte{w.documents[document]}
	for _, key := range strings.Split(pointer, "/")[1:] {
		if !jsonvalue.MembersOf(key).Find(target[0], target) {
			return table.JSON.Of(), true
		}
	}
	return w.typeOf(document, target[0])
}

type subschema struct {
	Ref                                           string `json:"$ref"`
	Format                                        string
	Type, Properties, AdditionalProperties, Items json.RawMessage
	OneOf, AnyOf, AllOf                           []json.RawMessage
	Required                                      []string
}

var jsonKinds = map[string]table.Kind{"boolean": table.Bool, "integer": table.Int64, "number": table.Float64, "string": table.Text,
	"string date-time": table.Instant, "string date": table.Date, "string uuid": table.UUID, "number decimal": table.Decimal}

func (w *schemaWalker) typeOf(document string, text []byte) (t table.Type, nullable bool) {
	var s subschema
	w.budget--
	if w.budget < 0 || json.Unmarshal(text, &s) != nil {
		return table.JSON.Of(), true
	} else if s.Ref != "" {
		return w.follow(document, s.Ref)
	}
	var choices []table.Type
	kinds := strings.FieldsFunc(string(s.Type), func(r rune) bool { return !unicode.IsLetter(r) })
	if len(kinds) == 0 && (s.Properties != nil || s.AllOf != nil) {
		kinds = []string{"object"}
	}
	for _, kind := range kinds {
		nullable = nullable || kind == "null"
		if kind != "null" {
			choices = append(choices, w.kindOf(document, &s, kind))
		}
	}
	for i, branches := 0, append(s.OneOf, s.AnyOf...); i < len(branches) && len(kinds) == 0; i++ {
		if t, null := w.typeOf(document, branches[i]); t.Kind == 0 {
			nullable = true
		} else {
			choices = append(choices, t)
			nullable = nullable || null
		}
	}
	switch {
	case len(choices) == 1:
		return choices[0], nullable
	case len(choices) == 0 && nullable:
		return table.Type{}, true // only null
	}
	return table.JSON.Of(), nullable || len(choices) == 0
}

func (w *schemaWalker) kindOf(document string, s *subschema, kind string) table.Type {
	inner := func(text []byte) (table.Type, bool) {
		t, nullable := w.typeOf(document, text)
		t.Kind = cmp.Or(t.Kind, table.JSON)
		return t, nullable
	}
	switch {
	case kind == "array":
		item, _ := inner(s.Items)
		return table.ListOf(item)
	case kind == "object" && s.Properties == nil && len(s.AllOf)+len(s.OneOf)+len(s.AnyOf) == 0:
		value, _ := inner(s.AdditionalProperties)
		return table.MapOf(table.Text.Of(), value)
	case kind == "object":
		var fields []table.Column
		jsonvalue.EachMember(s.Properties, func(name string, property []byte) {
			t, nullable := inner(property)
			w.omitNulls = w.omitNulls || !nullable && !slices.Contains(s.Required, name)
			fields = append(fields, table.Column{Name: name, Type: t, Optional: true})
		})
		for _, part := range slices.Concat(s.AllOf, s.OneOf, s.AnyOf) {
			if t, _ := inner(part); t.IsRow() {
				fields = append(fields, slices.DeleteFunc(t.Shape.Fields, func(f table.Column) bool { return slices.Contains(names(fields), f.Name) })...)
			}
		}
		return table.RowOf(fields...)
	}
	return cmp.Or(jsonKinds[kind+" "+s.Format], jsonKinds[kind], table.JSON).Of()
}

// derivedJSONKinds has the type and the format of the kinds that are not plain strings.
var derivedJSONKinds = map[table.Kind][2]string{table.Bool: {"boolean"}, table.Int16: {"integer"}, table.Int32: {"integer"},
	table.Int64: {"integer"}, table.Float32: {"number"}, table.Float64: {"number"}, table.Decimal: {"number", "decimal"},
	table.Instant: {"string", "date-time"}, table.Date: {"string", "date"}, table.UUID: {"string", "uuid"}}

// deriveJSONSchema returns the schema of a type. A registry lets only a closed object gain properties. Nested objects are
// open, because a ROW that was read from JSON keeps its undeclared members.
func deriveJSONSchema(t table.Type, nullable, closed bool) string {
	kind, rest := cmp.Or(derivedJSONKinds[t.Kind][0], "string"), ""
	switch {
	case t.Kind == table.Array:
		kind, rest = "array", `,"items":`+deriveJSONSchema(t.Item(), true, false)
	case t.IsMap():
		kind = "object"
		rest = `,"additionalProperties":` + deriveJSONSchema(*t.Shape.Value, true, false)
	case t.IsRow():
		var properties, required []string
		for _, f := range t.Shape.Fields {
			name := string(jsonrow.AppendString(nil, f.Name))
			properties = append(properties, name+":"+deriveJSONSchema(f.Type, f.Optional, false))
			if !f.Optional {
				required = append(required, name)
			}
		}
		kind = "object"
		rest = fmt.Sprintf(`,"properties":{%s},"required":[%s],"additionalProperties":%t`,
			strings.Join(properties, ","), strings.Join(required, ","), !closed)
	case t.Kind == table.JSON:
		return "{}"
	case derivedJSONKinds[t.Kind][1] != "":
		rest = fmt.Sprintf(`,"format":%q`, derivedJSONKinds[t.Kind][1])
	}
	if nullable {
		return fmt.Sprintf(`{"type":[%q,"null"]%s}`, kind, rest)
	}
	return fmt.Sprintf(`{"type":%q%s}`, kind, rest)
}
