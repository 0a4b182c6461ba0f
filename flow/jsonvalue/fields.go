package jsonvalue

import (
	"encoding/json"
	"reflect"
	"strings"
)

// Field describes a field of the decoder's type, and whether it has occurred in the input.
type Field struct {
	Name string // the JSON name, with those of the enclosing structs: "station.name"
	// Optional indicates that the field may be absent: it is a pointer, or is tagged omitempty or omitzero.
	Optional bool
	Had      bool
}

// Fields reports which fields occurred in the values that were decoded before its first call. The result is empty if
// the decoder's type is not a struct.
func (d *Decoder) Fields() []Field {
	d.look.ended = true
	if d.look.fields == nil {
		return nil
	}
	return d.look.list(nil, d.look.fields, "", map[*fields]bool{})
}

// look is for which fields have come. The reader notes a field when it learns a key, which costs
// nothing for the records that follow; only what encoding/json reads is looked at here, until ended.
type look struct {
	fields *fields // of the outermost struct; nil where there is none
	// shallow says that values were looked at here, where structs within others are passed over.
	shallow, ended bool
}

func (l *look) begin(t reflect.Type, root *node) {
	switch {
	case root != nil:
		l.fields = root.fields
	case opOf(t) == opStruct:
		l.shallow = true
		l.fields = &fields{}
		l.fields.name(t, map[reflect.Type]bool{})
	}
}

// at looks at a value that encoding/json has read.
func (l *look) at(data []byte) {
	if l.ended || l.fields == nil {
		return
	}
	l.shallow = true
	for i := range l.fields.all {
		if l.fields.all[i].had {
			continue
		}
		var object map[string]json.RawMessage
		if json.Unmarshal(data, &object) == nil {
			for key := range object {
				if f := l.fields.find(key); f != nil {
					f.had = true
				}
			}
		}
		return
	}
}

// list lists the fields of a struct, and of those within it. One that lies in several places has learnt its keys for all.
func (l *look) list(to []Field, s *fields, within string, listed map[*fields]bool) []Field {
	listed[s] = true
	for i := range s.all {
		f := &s.all[i]
		to = append(to, Field{Name: within + f.name, Optional: f.optional, Had: f.had})
		inner := f.fields
		if f.op == opSlice {
			inner = f.elements.fields
		}
		// A struct that never came, or came empty, has no field that is worth a word.
		if inner != nil && !l.shallow && !listed[inner] && len(inner.known) > 0 {
			to = l.list(to, inner, within+f.name+".", listed)
		}
	}
	return to
}

// name adds the fields of a struct that is not compiled by name only.
func (s *fields) name(t reflect.Type, above map[reflect.Type]bool) {
	if above[t] {
		return
	}
	above[t] = true
	for i := range t.NumField() {
		sf := t.Field(i)
		tag := sf.Tag.Get("json")
		name, options, _ := strings.Cut(tag, ",")
		inner := sf.Type
		if inner.Kind() == reflect.Pointer {
			inner = inner.Elem()
		}
		switch {
		case tag == "-":
			continue
		case sf.Anonymous && name == "" && inner.Kind() == reflect.Struct:
			s.name(inner, above)
			continue
		case !sf.IsExported():
			continue
		case name == "":
			name = sf.Name
		}
		s.all = append(s.all, field{name: name, optional: optional(sf.Type, options)})
	}
}

func optional(t reflect.Type, options string) bool {
	return t.Kind() == reflect.Pointer || strings.Contains(options, "omitempty") || strings.Contains(options, "omitzero")
}
