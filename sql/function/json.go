package function

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/table"
)

var jsonFunctions = []Function{
	{Name: "jsonb_typeof", Signatures: "jsonb → text", Result: Nullable, Kernel: text(func(a []*table.Vector, i int) string {
		switch s := strings.TrimSpace(a[0].Texts[i]); s[0] {
		case '{':
			return "object"
		case '[':
			return "array"
		case '"':
			return "string"
		case 't', 'f':
			return "boolean"
		case 'n':
			return "null"
		}
		return "number"
	})},
	{Name: "jsonb_array_length", Signatures: "jsonb → integer", New: infallible(jsonArrayLength)},
	{Name: "jsonb_strip_nulls", Signatures: "jsonb → jsonb", Kernel: func(a []*table.Vector, to *table.Vector, i int) error {
		v, err := parseJSON(a[0].Texts[i])
		to.Texts[i] = formatJSON(stripNulls(v))
		return err
	}},
	{Name: "to_jsonb", Signatures: "any → jsonb", New: infallible(toJSONB)},
	{Name: "jsonb_build_array", Typing: Variadic, CalledOnNull: true, Result: NotNull,
		Kernel: func(all []*table.Vector, to *table.Vector, i int) error {
			parts := make([]string, len(all))
			for j, v := range all {
				parts[j] = JSONOrNull(v, i)
			}
			to.Texts[i] = "[" + strings.Join(parts, ", ") + "]"
			return nil
		}},
	{Name: "jsonb_build_object", Typing: Variadic, CalledOnNull: true, Result: NotNull,
		Kernel: func(all []*table.Vector, to *table.Vector, i int) error {
			var o Object
			for j := 0; j < len(all); j += 2 {
				if all[j].Null(i) {
					return fmt.Errorf("key %d of jsonb_build_object is NULL", j/2+1)
				}
				o.Set(all[j].Texts[i], JSONOrNull(all[j+1], i))
			}
			to.Texts[i] = o.String()
			return nil
		}},
}

func toJSONB(e *Call) Kernel {
	t := e.Args[0].Type()
	return func(a []*table.Vector, to *table.Vector, i int) (err error) {
		to.Texts[i], err = toJSON(t, a[0], i)
		return err
	}
}

// hasKey is the operator ?.
func hasKey(a []*table.Vector, to *table.Vector, i int) error {
	v, err := parseJSON(a[0].Texts[i])
	key := a[1].Texts[i]
	switch v := v.(type) {
	case map[string]any:
		_, to.Bools[i] = v[key]
	case []any:
		to.Bools[i] = slices.ContainsFunc(v, func(e any) bool { return e == any(key) })
	default:
		to.Bools[i] = v == any(key)
	}
	return err
}

// jsonText returns s as a JSON string.
func jsonText(s string) string {
	var b bytes.Buffer
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	_ = e.Encode(s) // encoding a string cannot fail
	return strings.TrimSuffix(b.String(), "\n")
}

// toJSON returns the value of row i as JSON.
func toJSON(t table.Type, v *table.Vector, i int) (string, error) {
	switch {
	case v.Null(i):
		return "null", nil
	case t.Kind == table.JSON:
		return v.Texts[i], nil
	case t.Kind.Store() == table.InFloats && (math.IsNaN(v.Floats[i]) || math.IsInf(v.Floats[i], 0)):
	case t.Kind >= table.Bool && t.Kind <= table.Decimal:
		return v.Text(t, i), nil
	case t.Kind == table.Timestamp || t.Kind == table.Instant:
		s := strings.Replace(v.Text(t, i), " ", "T", 1)
		if t.Kind == table.Instant {
			s += ":00"
		}
		return jsonText(s), nil
	case t.Kind == table.Array:
		values, all, err := rowenc.ElementVector(*t.Element, v.Texts[i])
		if err != nil {
			return "", err
		}
		parts := make([]string, len(all))
		for j := range all {
			if parts[j], err = toJSON(*t.Element, &values, j); err != nil {
				return "", err
			}
		}
		return "[" + strings.Join(parts, ", ") + "]", nil
	}
	return jsonText(v.Text(t, i)), nil
}

// Object builds a JSON object. If a key occurs twice, its last value is used.
type Object struct {
	keys   []string
	values map[string]string
}

func (o *Object) Set(key, value string) {
	if o.values == nil {
		o.values = map[string]string{}
	}
	if _, known := o.values[key]; !known {
		o.keys = append(o.keys, key)
	}
	o.values[key] = value
}

func (o *Object) String() string {
	// As in jsonb, shorter keys come first.
	slices.SortFunc(o.keys, func(a, b string) int {
		if len(a) != len(b) {
			return len(a) - len(b)
		}
		return strings.Compare(a, b)
	})
	var b strings.Builder
	b.WriteByte('{')
	for i, k := range o.keys {
		if i > 0 {
			b.WriteString(", ")
		}
		b.WriteString(jsonText(k) + ": " + o.values[k])
	}
	return b.String() + "}"
}

// JSONOrNull returns the JSON in row i, or JSON's null if the row is NULL.
func JSONOrNull(v *table.Vector, i int) string {
	if v.Null(i) {
		return "null"
	}
	return v.Texts[i]
}

// parseJSON decodes JSON, and preserves the digits of numbers.
func parseJSON(s string) (v any, err error) {
	d := json.NewDecoder(strings.NewReader(s))
	d.UseNumber()
	err = d.Decode(&v)
	return v, err
}

// formatJSON encodes JSON in the format of jsonb.
func formatJSON(v any) string {
	switch v := v.(type) {
	case map[string]any:
		var o Object
		for k, e := range v {
			o.Set(k, formatJSON(e))
		}
		return o.String()
	case []any:
		parts := make([]string, len(v))
		for i, e := range v {
			parts[i] = formatJSON(e)
		}
		return "[" + strings.Join(parts, ", ") + "]"
	case string:
		return jsonText(v)
	case nil:
		return "null"
	}
	return fmt.Sprint(v)
}

// concatJSON is the operator ||. It merges two objects, and otherwise concatenates its operands as arrays.
func concatJSON(a []*table.Vector, to *table.Vector, i int) error {
	var objects []map[string]any
	var elements []any
	for _, operand := range a {
		v, err := parseJSON(operand.Texts[i])
		if err != nil {
			return err
		}
		switch v := v.(type) {
		case []any:
			elements = append(elements, v...)
		case map[string]any:
			objects = append(objects, v)
			elements = append(elements, v)
		default:
			elements = append(elements, v)
		}
	}
	if len(objects) < 2 {
		to.Texts[i] = formatJSON(elements)
		return nil
	}
	maps.Copy(objects[0], objects[1])
	to.Texts[i] = formatJSON(objects[0])
	return nil
}

// stripNulls removes the null members of objects.
func stripNulls(v any) any {
	switch v := v.(type) {
	case map[string]any:
		for k, e := range v {
			if e == nil {
				delete(v, k)
				continue
			}
			v[k] = stripNulls(e)
		}
	case []any:
		for i, e := range v {
			v[i] = stripNulls(e)
		}
	}
	return v
}

// jsonContains reports whether a contains b: all members of an object, and all elements of an array in any order.
func jsonContains(a, b any) bool {
	switch b := b.(type) {
	case map[string]any:
		m, ok := a.(map[string]any)
		for k, e := range b {
			own, has := m[k]
			ok = ok && has && jsonContains(own, e)
		}
		return ok
	case []any:
		l, ok := a.([]any)
		for _, e := range b {
			ok = ok && slices.ContainsFunc(l, func(own any) bool { return jsonContains(own, e) })
		}
		return ok
	case json.Number:
		n, ok := a.(json.Number)
		if !ok {
			return false
		}
		x, xErr := table.ParseNumber(n.String())
		y, yErr := table.ParseNumber(b.String())
		return n == b || xErr == nil && yErr == nil && x.Compare(y) == 0
	}
	return a == b
}

func contains(a []*table.Vector, to *table.Vector, i int) error {
	x, err := parseJSON(a[0].Texts[i])
	if err != nil {
		return err
	}
	y, err := parseJSON(a[1].Texts[i])
	if l, ok := x.([]any); ok { // an array also contains each of its scalars
		if _, also := y.([]any); !also {
			if _, object := y.(map[string]any); !object {
				y = []any{y}
			}
		}
		x = l
	}
	to.Bools[i] = jsonContains(x, y)
	return err
}
