package schemaregistry

import (
	"bytes"
	"errors"
	"fmt"
	"net/url"
	"strings"

	"github.com/santhosh-tekuri/jsonschema/v6"
)

type jsonSchema struct {
	text string
	root *jsonschema.Schema
	// unsupported is a pattern that Weir cannot evaluate, if the schema has any.
	unsupported string
}

// jsonBase is the URL against which a schema without an $id resolves its references.
const jsonBase = "registry:///"

// referenceLoader replaces the library's loader, which reads files.
type referenceLoader []reference

// Load finds a reference by its name, which is a URL or is relative to that of the referring schema.
func (l referenceLoader) Load(location string) (any, error) {
	location, _ = url.PathUnescape(location) // An invalid URL matches nothing.
	var best *reference
	for i, r := range l {
		name := strings.TrimLeft(r.name, "./")
		if (location == r.name || strings.HasSuffix(location, "/"+name)) && (best == nil || len(r.name) > len(best.name)) {
			best = &l[i]
		}
	}
	if best == nil {
		return nil, errors.New("the schema has no reference with that name")
	}
	return jsonschema.UnmarshalJSON(strings.NewReader(best.text))
}

func compileJSON(text string, references []reference) (schema, error) {
	s := &jsonSchema{text: text}
	compiler := jsonschema.NewCompiler()
	compiler.DefaultDraft(jsonschema.Draft7)
	compiler.UseLoader(referenceLoader(references))
	compiler.UseRegexpEngine(regexpEngine(func(source string) {
		if s.root == nil { // Later calls are for values with the format regex.
			s.unsupported = source
		}
	}))
	document, err := jsonschema.UnmarshalJSON(strings.NewReader(text))
	if err == nil {
		err = compiler.AddResource(jsonBase+"schema", document)
	}
	if err == nil {
		s.root, err = compiler.Compile(jsonBase + "schema")
	}
	if err != nil {
		return nil, fmt.Errorf("the JSON Schema is not valid: %s", oneLine(err))
	}
	return s, nil
}

// JSONValidator returns a function that checks a JSON value against a JSON Schema, as a broker does. references has the
// texts of the schemas that it refers to, by their names. A schema with a pattern that Weir cannot evaluate is an error.
func JSONValidator(text string, references map[string]string) (func(value []byte) error, error) {
	var all []reference
	for name, text := range references {
		all = append(all, reference{name, text})
	}
	s, err := compileJSON(text, all)
	if err != nil {
		return nil, err
	} else if pattern := s.(*jsonSchema).unsupported; pattern != "" {
		return nil, fmt.Errorf("the pattern %.200q of the JSON Schema cannot be evaluated; write it in the syntax of RE2", pattern)
	}
	return s.validator(), nil
}

func oneLine(err error) string { return strings.Join(strings.Fields(err.Error()), " ") }

func (s *jsonSchema) canonical() []byte {
	return canonicalJSON(s.text, func(document any) any { return document })
}

// validator allocates for each record, because the library validates only decoded values.
func (s *jsonSchema) validator() func([]byte) error {
	return func(data []byte) error {
		if s.unsupported != "" {
			return fmt.Errorf("the broker cannot evaluate the pattern %.200q; write it in the syntax of RE2, or turn schema validation off", s.unsupported)
		}
		value, err := jsonschema.UnmarshalJSON(bytes.NewReader(data))
		if err == nil {
			err = s.root.Validate(value)
		}
		if invalid, ok := errors.AsType[*jsonschema.ValidationError](err); ok && len(invalid.Causes) > 0 {
			return fmt.Errorf("%.300s", oneLine(invalid.Causes[0]))
		}
		return err
	}
}

func (s *jsonSchema) reads(writer schema) error {
	w, ok := writer.(*jsonSchema)
	if !ok {
		return errOtherType
	}
	return (&inclusion{open: map[[2]*jsonschema.Schema]bool{}}).check("#", w.root, s.root)
}
