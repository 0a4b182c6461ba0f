package jsonvalue

import (
	"encoding"
	"encoding/json"
	"reflect"
	"strings"
	"time"
	"unicode"
)

// op is how a value is read.
type op uint8

const (
	opOther  op = iota // by encoding/json
	opString           // what follows is of one kind each, whatever the type's name
	opBool
	opInt
	opUint
	opFloat
	opTime   // a time.Time
	opText   // by its UnmarshalText
	opStruct // field by field
	opSlice  // element by element
	opMap    // by text
	opAny
	opBytes  // in base64
	opRaw    // a json.RawMessage
	opNumber // a json.Number
)

// node is how values of a type are read.
type node struct {
	op       op
	pointer  bool         // the value is behind a pointer, which null leaves nil
	typ      reflect.Type // without the pointer
	size     uintptr      // of typ
	most     uint64       // for numbers that are read at once: the greatest that all types of that size hold; 0 for others
	fields   *fields      // of opStruct
	elements *elements    // of opSlice
	values   *node        // of opMap
}

// fields are those of a struct, and what was learnt about their order.
type fields struct {
	all []field
	// known are the keys that have come, by name; order is the one that came last at each place
	// of an object. Most objects have the same keys in the same order.
	known map[string]*key
	order []*key
}

type field struct {
	node
	name     string
	offset   uintptr
	object   uint64 // the last one that had it, by its number
	optional bool   // see Field
	had      bool   // a key has come for it
}

// key is a key as it stands in objects.
type key struct {
	text  string // quoted, and with the colon
	word  uint64 // its first eight bytes
	bits  uint64 // those of word that text has; 0 if it is longer
	field *field // nil: the struct has none for it
}

var (
	timeType        = reflect.TypeFor[time.Time]()
	numberType      = reflect.TypeFor[json.Number]()
	rawType         = reflect.TypeFor[json.RawMessage]()
	anyType         = reflect.TypeFor[any]()
	unmarshaler     = reflect.TypeFor[json.Unmarshaler]()
	textUnmarshaler = reflect.TypeFor[encoding.TextUnmarshaler]()
)

// compiler holds the structs that were compiled. One that is under way is nil, as those are that
// want more than is done here: a type that holds itself is read by encoding/json there.
type compiler map[reflect.Type]*fields

func (c compiler) node(t reflect.Type) node {
	n := node{typ: t}
	if t.Kind() == reflect.Pointer && t.Name() == "" {
		n.pointer = true
		n.typ = t.Elem()
	}
	n.op, n.size = opOf(n.typ), n.typ.Size()
	switch n.op {
	case opStruct:
		if n.fields = c.structOf(n.typ); n.fields == nil {
			n.op = opOther
		}
	case opSlice:
		if n.elements = c.elementsOf(n.typ); n.elements == nil {
			n.op = opOther
		}
	case opMap:
		if n.values = c.valuesOf(n.typ); n.values == nil {
			n.op = opOther
		}
	}
	if n.op == opOther {
		return node{typ: t}
	}
	if !n.pointer && (n.op == opInt || n.op == opUint) {
		n.most = 1<<(8*n.size-1) - 1
	}
	return n
}

func opOf(t reflect.Type) op {
	switch p := reflect.PointerTo(t); {
	case t == timeType:
		return opTime
	case t == numberType:
		return opNumber
	case t == rawType:
		return opRaw
	case t == anyType:
		return opAny
	case p.Implements(unmarshaler):
		return opOther
	case p.Implements(textUnmarshaler):
		if t.Name() == "" || t.Implements(textUnmarshaler) {
			return opOther
		}
		return opText
	}
	switch t.Kind() {
	case reflect.String:
		return opString
	case reflect.Bool:
		return opBool
	case reflect.Int, reflect.Int8, reflect.Int16, reflect.Int32, reflect.Int64:
		return opInt
	case reflect.Uint, reflect.Uint8, reflect.Uint16, reflect.Uint32, reflect.Uint64, reflect.Uintptr:
		return opUint
	case reflect.Float32, reflect.Float64:
		return opFloat
	case reflect.Struct:
		return opStruct
	case reflect.Slice:
		if t.Elem().Kind() == reflect.Uint8 {
			return opBytes
		}
		return opSlice
	case reflect.Map:
		if k := t.Key(); k.Kind() == reflect.String && !reflect.PointerTo(k).Implements(textUnmarshaler) {
			return opMap
		}
	}
	return opOther
}

// valuesOf is how the values of a map are read, nil if by encoding/json.
func (c compiler) valuesOf(t reflect.Type) *node {
	if _, under := c[t]; under {
		return nil
	}
	c[t] = nil
	defer delete(c, t)
	if n := c.node(t.Elem()); n.op != opOther {
		return &n
	}
	return nil
}

func (c compiler) structOf(t reflect.Type) *fields {
	if s, ok := c[t]; ok {
		return s
	}
	c[t] = nil
	if s := (&fields{known: map[string]*key{}}); c.add(s, t, 0) {
		c[t] = s
	}
	return c[t]
}

// add adds the fields of t, which lies at base. Those of embedded structs belong to the outer
// one; which of two with one name counts is not decided here.
func (c compiler) add(s *fields, t reflect.Type, base uintptr) bool {
	for i := range t.NumField() {
		sf := t.Field(i)
		tag := sf.Tag.Get("json")
		name, options, _ := strings.Cut(tag, ",")
		inner := sf.Type.Kind() == reflect.Struct
		switch {
		case tag == "-":
			continue
		case strings.ContainsFunc(name, odd), strings.Contains(","+options+",", ",string,"),
			sf.Anonymous && (sf.Type.Kind() == reflect.Pointer || !sf.IsExported() && name != ""):
			return false
		case sf.Anonymous && inner && name == "":
			if !c.add(s, sf.Type, base+sf.Offset) {
				return false
			}
			continue
		case !sf.IsExported():
			continue
		}
		if name == "" {
			name = sf.Name
		}
		for _, other := range s.all {
			if strings.EqualFold(other.name, name) {
				return false
			}
		}
		s.all = append(s.all, field{node: c.node(sf.Type), name: name, offset: base + sf.Offset, optional: optional(sf.Type, options)})
	}
	return true
}

// odd reports whether a name in a tag may not have a character here.
func odd(r rune) bool {
	return !unicode.IsLetter(r) && !unicode.IsDigit(r) && !strings.ContainsRune("_-.$@/: ", r)
}

// find finds the field for a key: that of its name, or else in any case of letters.
func (s *fields) find(name string) *field {
	for i := range s.all {
		if s.all[i].name == name {
			return &s.all[i]
		}
	}
	for i := range s.all {
		if strings.EqualFold(s.all[i].name, name) {
			return &s.all[i]
		}
	}
	return nil
}
