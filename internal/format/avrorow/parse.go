package avrorow

import (
	"encoding/json"
	"fmt"
	"strings"

	"github.com/twmb/avro"
)

// maxAttempts limits the search for the invalid defaults of a schema. Those that remain unchecked are ignored.
const maxAttempts = 1000

// ParseLibrary returns a schema in the library's form; see [Parse]. It ignores a default that does not have the type of
// its field, because registries accept such schemas.
func ParseLibrary(text string, references ...string) (*avro.Schema, error) {
	var valid []string
	parse := func(text string) (*avro.Schema, error) {
		var known avro.SchemaCache
		for _, r := range valid {
			_, _ = known.Parse(r, avro.WithLaxNames(nil)) // It has succeeded before.
		}
		return known.Parse(text, avro.WithLaxNames(nil))
	}
	var known avro.SchemaCache
	add := func(text string) (*avro.Schema, error) {
		s, err := known.Parse(text, avro.WithLaxNames(nil))
		if err != nil && strings.Contains(text, `"default"`) {
			text = withoutInvalidDefaults(text, func(text string) bool { _, err := parse(text); return err == nil })
			s, err = known.Parse(text, avro.WithLaxNames(nil))
		}
		valid = append(valid, text)
		return s, err
	}
	for _, r := range references {
		if _, err := add(r); err != nil {
			return nil, fmt.Errorf("a referenced Avro schema is not valid: %w", err)
		}
	}
	s, err := add(text)
	if err != nil {
		return nil, fmt.Errorf("the Avro schema is not valid: %w", err)
	}
	return s, nil
}

// withoutInvalidDefaults removes all defaults, and restores as many as it can by bisection.
func withoutInvalidDefaults(text string, valid func(string) bool) string {
	var document any
	decoder := json.NewDecoder(strings.NewReader(text))
	decoder.UseNumber()
	if !json.Valid([]byte(text)) || decoder.Decode(&document) != nil {
		return text
	}
	current := func() string {
		encoded, _ := json.Marshal(document) // It was decoded from JSON.
		return string(encoded)
	}
	removed := removeDefaults(nil, document)
	attempts := 0
	var restore func(some []fieldDefault)
	restore = func(some []fieldDefault) {
		attempts++
		if len(some) == 0 || attempts > maxAttempts {
			return
		}
		for _, d := range some {
			d.field["default"] = d.value
		}
		if valid(current()) {
			return
		}
		for _, d := range some {
			delete(d.field, "default")
		}
		if len(some) > 1 {
			restore(some[:len(some)/2])
			restore(some[len(some)/2:])
		}
	}
	if valid(current()) {
		restore(removed)
	}
	return current()
}

type fieldDefault struct {
	field map[string]any
	value any
}

// removeDefaults appends the defaults of inner fields first, since that of a record may rely on them.
func removeDefaults(all []fieldDefault, node any) []fieldDefault {
	switch node := node.(type) {
	case []any:
		for _, inner := range node {
			all = removeDefaults(all, inner)
		}
	case map[string]any:
		for _, key := range []string{"type", "fields", "items", "values"} {
			all = removeDefaults(all, node[key])
		}
		if value, ok := node["default"]; ok {
			all = append(all, fieldDefault{node, value})
			delete(node, "default")
		}
	}
	return all
}
