package codec

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
)

// Reading returns a Type that decodes data written with the given schema. See [Codec.Reading].
func (t *Type) Reading(written Schema, use Use) (*Type, error) {
	if err := Compatible(written, t.Schema(), use); err != nil {
		return nil, fmt.Errorf("flow/codec: type %s cannot read the stored data: %w; "+
			"change the field back to its old type, or rename it to discard its stored values", t.root.typ, err)
	}
	a := adapter{root: t.root.typ, made: map[adapted]*node{}, inKey: use != ForValue}
	root, err := a.adapt(t.root, &written, nil, "")
	if err != nil {
		return nil, err
	}
	if len(a.lost) > 0 {
		return nil, fmt.Errorf("flow/codec: type %s would lose stored data: %w", t.root.typ, &SchemaError{a.lost})
	}
	return &Type{root, t.layout}, nil
}

// adapted names a node together with the written schema that it reads.
type adapted struct {
	n     *node
	s     *Schema
	inKey bool
}

type adapter struct {
	root reflect.Type
	made map[adapted]*node
	lost []Difference // fields that seem to have another name now, or are new in a key
	// inKey says that what is adapted tells entries apart.
	inKey bool
}

// adapt copies n for reading s. around holds the schemas that s is part of.
func (a *adapter) adapt(n *node, s *Schema, around []*Schema, path string) (*node, error) {
	if s == nil {
		return nil, fmt.Errorf("flow/codec: the written schema lacks a part at %q: it is damaged", path)
	}
	if s.Kind == KindRef {
		if s.Up < 1 || s.Up > len(around) {
			return nil, fmt.Errorf("flow/codec: the written schema refers %d levels up at %q, where there are %d: it is damaged",
				s.Up, path, len(around))
		}
		at := len(around) - s.Up
		s = around[at]
		around = around[:at]
	}
	key := adapted{n, s, a.inKey}
	if m := a.made[key]; m != nil {
		return m, nil
	}
	if len(around) > maxDepth {
		return nil, fmt.Errorf("flow/codec: the written schema nests more than %d deep: it is damaged", maxDepth)
	}
	m := new(node)
	*m = *n
	a.made[key] = m
	around = append(slices.Clone(around), s)

	if n.op == opPtr && s.Kind != KindPointer {
		// A value has become one that may be missing.
		elem, err := a.adapt(n.elem, s, around[:len(around)-1], path)
		m.elem = elem
		return m, err
	}
	var err error
	switch n.op {
	case opPtr:
		m.elem, err = a.adapt(n.elem, s.Elem, around, path)
	case opSlice, opArray:
		m.elem, err = a.adapt(n.elem, s.Elem, around, path+"[]")
	case opMap:
		was := a.inKey
		a.inKey = true
		m.key, err = a.adapt(n.key, s.Key, around, path+"[key]")
		a.inKey = was
		if err == nil {
			m.elem, err = a.adapt(n.elem, s.Elem, around, path+"[value]")
		}
	case opStruct:
		err = a.adaptStruct(m, s, around, path)
	}
	return m, err
}

func (a *adapter) adaptStruct(m *node, s *Schema, around []*Schema, path string) error {
	m.fields = slices.Clone(m.fields)
	order := make([]int, 0, len(s.Fields))
	taken := map[int]string{}
	same := len(s.Fields) == len(m.fields)
	for i := range s.Fields {
		f := &s.Fields[i]
		k, ok := m.byName[f.Name]
		if !ok {
			order = append(order, -1)
			same = false
			continue
		}
		at := f.Name
		if path != "" {
			at = path + "." + f.Name
		}
		if other, dup := taken[k]; dup {
			return fmt.Errorf("flow/codec: type %s: %s and %s are both read into field %s", a.root, other, at, m.names[k].name)
		}
		taken[k] = at
		elem, err := a.adapt(m.fields[k].node, &f.Type, around, at)
		if err != nil {
			return err
		}
		m.fields[k].node = elem
		order = append(order, k)
		same = same && k == i
	}
	if same {
		return nil
	}
	a.renamed(m, s, order, taken, path)
	for k := range m.names {
		if _, ok := taken[k]; !ok && a.inKey && !m.names[k].isNew {
			at := m.names[k].name
			if path != "" {
				at = path + "." + at
			}
			a.lost = append(a.lost, Difference{at, "nothing", schemaOf(m.fields[k].node).String(), "it was added to a key, so stored entries would be found " +
				"only with its zero value: give its value for them with the tag `msgpack:\",default:VALUE\"`, or confirm the zero value with `msgpack:\",default:\"`"})
		}
	}
	m.order = order
	for k := range m.names {
		if _, ok := taken[k]; !ok && m.names[k].preset != nil {
			m.presets = append(m.presets, k)
		}
	}
	return nil
}

// renamed notes fields that are gone where others are new that could hold what was in them. To
// remove a field is ordinary, and so is to add one; both at once may be a new name, or a new place,
// and what was written would be lost without a word.
func (a *adapter) renamed(m *node, s *Schema, order []int, taken map[int]string, path string) {
	for i, k := range order {
		if k >= 0 {
			continue
		}
		f := &s.Fields[i]
		var names, places []string
		for k := range m.names {
			if _, was := taken[k]; was || m.names[k].isNew {
				continue
			}
			now := SchemaField{Name: m.names[k].name, Type: schemaOf(m.fields[k].node)}
			switch {
			case couldBe(&f.Type, &now.Type):
				names = append(names, now.Name)
			case holds(&now.Type, f) || holds(&f.Type, &now):
				places = append(places, now.Name)
			}
		}
		at := f.Name
		if path != "" {
			at = path + "." + f.Name
		}
		lost := func(format string, args ...any) {
			a.lost = append(a.lost, Difference{at, f.Type.String(), "nothing", fmt.Sprintf(format, args...)})
		}
		switch {
		case len(names) > 0:
			lost("it was removed, and %s was added: if the field was renamed, tag the new field `msgpack:\",alias:%s\"`; if not, tag it `msgpack:\",default:\"`",
				strings.Join(names, " or "), f.Name)
		case len(places) > 0:
			lost("it was removed, and seems to have moved, because %s was added: build the new values with a migration from a type with the old fields, "+
				"or tag the added field `msgpack:\",default:\"` to confirm that it has no stored data", strings.Join(places, " and "))
		}
	}
}

// couldBe reports whether a field of the type now may be one that had the type was, under another
// name.
func couldBe(was, now *Schema) bool {
	number := func(k Kind) bool {
		_, integer := integer[k]
		return integer || k == KindFloat32 || k == KindFloat64
	}
	return number(was.Kind) && number(now.Kind) || Compatible(*was, *now, ForValue) == nil
}

// holds reports whether a type is a struct, or a pointer to one, with a field like f.
func holds(s *Schema, f *SchemaField) bool {
	if s.Kind == KindPointer && s.Elem != nil {
		s = s.Elem
	}
	k := s.field(f.Name)
	return k >= 0 && couldBe(&f.Type, &s.Fields[k].Type)
}
