package function

import (
	"bytes"
	"encoding/json"
	"errors"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unsafe"

	"github.com/weirflow/weir/flow/jsonvalue"
	"github.com/weirflow/weir/internal/format/jsonrow"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/table"
)

// AnonymousField returns the name of field i of ROW(…).
func AnonymousField(i int) string { return "f" + strconv.Itoa(i+1) }

// bytesOf returns the bytes of a string, which must not be modified.
func bytesOf(s string) []byte { return unsafe.Slice(unsafe.StringData(s), len(s)) }

// field returns the member of an object whose key matches a constant name, regardless of case.
func field(e *Call) (Kernel, error) {
	if e.Args[1].Value == nil {
		return nil, parse.Errorf(e.Place, "", "the name of a field must be a constant")
	}
	members := jsonvalue.FoldedMembersOf(e.Args[1].Value.Texts[0])
	found := make([][]byte, 1)
	return func(a []*table.Vector, to *table.Vector, i int) error {
		members.Find(bytesOf(a[0].Texts[i]), found)
		if found[0] == nil {
			setNull(to, i)
		}
		to.Texts[i] = unsafe.String(unsafe.SliceData(found[0]), len(found[0]))
		return nil
	}, nil
}

// fromJSON converts a JSON value as the decoder of a declared column does.
func fromJSON(e *Call) Kernel {
	set := jsonrow.CastTo(e.DataType)
	return func(a []*table.Vector, to *table.Vector, i int) error {
		if value := strings.TrimSpace(a[0].Texts[i]); value != "null" {
			return set(to, i, bytesOf(value))
		}
		setNull(to, i)
		return nil
	}
}

// canonical applies [jsonrow.Canonical] for the type that its second argument has as JSON.
func canonical(e *Call) (Kernel, error) {
	var t table.Type
	if shape := e.Args[1].Value; shape == nil || json.Unmarshal([]byte(shape.Texts[0]), &t) != nil {
		return nil, parse.Errorf(e.Place, "", "the plan has an invalid comparison of nested values")
	}
	rewrite := jsonrow.Canonical(t)
	set := jsonrow.CastTo(t)
	var given, rewritten []byte
	return func(a []*table.Vector, to *table.Vector, i int) (err error) {
		if given, err = a[0].AppendJSON(given[:0], t, i); err != nil {
			return err
		} else if rewritten, err = rewrite(rewritten[:0], bytes.TrimSpace(given)); err != nil {
			return badNested("", err)
		} else if rewritten[0] == 'n' {
			setNull(to, i)
			return nil
		}
		return set(to, i, bytes.Clone(rewritten))
	}, nil
}

// object builds a row or a map from keys and values, in their order. Of equal keys, the last one counts.
func object(e *Call) Kernel {
	keys := table.NewVector(table.InTexts, len(e.Args)/2)
	var b []byte
	return func(a []*table.Vector, to *table.Vector, i int) (err error) {
		for j := range keys.Texts {
			if a[2*j].Null(i) {
				return errors.New("the key of a map must not be NULL")
			}
			keys.Texts[j] = a[2*j].Text(e.Args[2*j].DataType, i)
		}
		b = b[:0]
		for j := 0; j < len(keys.Texts) && err == nil; j++ {
			if !slices.Contains(keys.Texts[j+1:], keys.Texts[j]) {
				b, _ = keys.AppendJSON(append(b, ','), table.Text.Of(), j) // A string cannot fail.
				b, err = a[2*j+1].AppendJSON(append(b, ':'), e.Args[2*j+1].DataType, i)
			}
		}
		to.Texts[i] = "{" + string(b[min(len(b), 1):]) + "}"
		return err
	}
}

// mapParts returns the keys or the values of a map, as a JSON array. Of equal keys, the last one counts.
func mapParts(e *Call) Kernel {
	positions := map[string]int{}
	return func(a []*table.Vector, to *table.Vector, i int) error {
		var parts []string
		clear(positions)
		isObject := jsonvalue.EachMember(bytesOf(a[0].Texts[i]), func(key string, value []byte) {
			if e.Name == "map_keys" {
				value = []byte(jsonText(key))
			}
			if at, repeated := positions[key]; repeated {
				parts[at] = string(value)
			} else {
				positions[key], parts = len(parts), append(parts, string(value))
			}
		})
		if !isObject {
			to.Texts[i] = "null"
			return requireObject("", "map", a[0].Texts[i])
		}
		to.Texts[i] = "[" + strings.Join(parts, ",") + "]"
		return nil
	}
}

// Renaming renames the fields of the rows within a value. Plans store it as JSON.
type Renaming struct {
	// Each applies to the elements of an array, or to the values of a map.
	Each *Renaming `json:"each,omitempty"`
	// Names are the new names of a row's fields, and Fields apply to their values.
	Names  []string    `json:"names,omitempty"`
	Fields []*Renaming `json:"fields,omitempty"`
	// From are the old names, unless the row is a ROW(…). Other members are then dropped, because they may have a new name.
	From []string `json:"from,omitempty"`

	members *jsonvalue.Members // finds From
}

// String returns a form such as `each ("x", "y" ("z"))`, or `("a" to "x")` for named fields.
func (r *Renaming) String() string {
	if r.Each != nil {
		return "each " + r.Each.String()
	}
	parts := make([]string, len(r.Names))
	for i, name := range r.Names {
		parts[i] = strconv.Quote(name)
		if i < len(r.From) {
			parts[i] = strconv.Quote(r.From[i]) + " to " + parts[i]
		}
		if i < len(r.Fields) && r.Fields[i] != nil {
			parts[i] += " " + r.Fields[i].String()
		}
	}
	return "(" + strings.Join(parts, ", ") + ")"
}

func nameFields(e *Call) (Kernel, error) {
	var r Renaming
	if plan := e.Args[1].Value; plan == nil || json.Unmarshal([]byte(plan.Texts[0]), &r) != nil {
		return nil, parse.Errorf(e.Place, "", "the plan has an invalid cast of a row")
	}
	return text(func(a []*table.Vector, i int) string { return r.apply(bytesOf(a[0].Texts[i])) }), nil
}

func (r *Renaming) apply(value []byte) string {
	var parts []string
	member := func(key string, value []byte) {
		inner := r.Each
		for i := range min(len(r.Names), len(r.Fields)) {
			if key == AnonymousField(i) {
				key = r.Names[i]
				inner = r.Fields[i]
				break
			}
		}
		parts = append(parts, jsonText(key)+":"+inner.apply(value))
	}
	switch {
	case r == nil:
	case r.From != nil:
		return r.applyToNamed(value)
	case jsonvalue.EachMember(value, member):
		return "{" + strings.Join(parts, ",") + "}"
	case jsonvalue.EachElement(value, func(e []byte) { parts = append(parts, r.Each.apply(e)) }):
		return "[" + strings.Join(parts, ",") + "]"
	}
	return string(value)
}

// applyToNamed renames the fields of a row whose old names are in From.
func (r *Renaming) applyToNamed(value []byte) string {
	if r.members == nil {
		r.members = jsonvalue.FoldedMembersOf(r.From...)
	}
	found := make([][]byte, len(r.From))
	if !r.members.Find(value, found) {
		return string(value) // An access reports it.
	}
	var parts []string
	for i := range min(len(found), len(r.Names), len(r.Fields)) {
		if found[i] != nil {
			parts = append(parts, jsonText(r.Names[i])+":"+r.Fields[i].apply(found[i]))
		}
	}
	return "{" + strings.Join(parts, ",") + "}"
}

// stringToMap implements Flink's STR_TO_MAP, whose delimiters are regular expressions. Of equal keys, the last one counts.
func stringToMap(e *Call) (_ Kernel, err error) {
	var delimiters [2]*regexp.Regexp
	for j, d := range e.Args[1:] {
		if d.Value == nil {
			return nil, parse.Errorf(d.Place, "", "the delimiters of str_to_map must be string constants")
		} else if delimiters[j], err = regexp.Compile(d.Value.Texts[0]); err != nil {
			return nil, parse.Errorf(d.Place, "", "%v", err)
		}
	}
	positions := map[string]int{}
	return func(a []*table.Vector, to *table.Vector, i int) error {
		var members []string
		clear(positions)
		for _, pair := range delimiters[0].Split(a[0].Texts[i], -1) {
			if pair == "" {
				continue
			}
			parts := delimiters[1].Split(pair, 2)
			value := []byte("null")
			if len(parts) == 2 {
				value = jsonrow.AppendString(nil, parts[1])
			}
			if _, ok := positions[parts[0]]; !ok {
				positions[parts[0]], members = len(members), append(members, "")
			}
			members[positions[parts[0]]] = string(jsonrow.AppendString(nil, parts[0])) + ":" + string(value)
		}
		to.Texts[i] = "{" + strings.Join(members, ",") + "}"
		return nil
	}, nil
}
