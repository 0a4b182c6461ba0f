package parquet

import "fmt"

// maxDepth bounds the nesting of a schema, and so the recursion over it.
const maxDepth = 200

// Field is a node of a nested schema: a leaf column, or a group of Fields.
type Field struct {
	Schema
	Repeated bool
	Fields   []Field // nil for a leaf
	// Members, unless nil, are the members that a struct has when it is read, instead of its Fields.
	Members []Member
	// Key, unless empty, replaces Name as the key of the field in the groups that [Writer.WriteField] takes.
	Key string
}

// Member is a member of a struct that is read with another schema than it was written with.
type Member struct {
	Name string
	// Field is the position of its value among the struct's fields, or -1 if its value is the JSON in Constant.
	Field    int
	Constant []byte
}

// StructOf returns an optional group of fields.
func StructOf(name string, fields ...Field) Field {
	return Field{Schema: Schema{Name: name, Optional: true}, Fields: fields}
}

// ListOf returns an optional list, in the three levels that LogicalTypes.md prescribes.
func ListOf(name string, element Field) Field {
	element.Name = "element"
	return collection(name, List, "list", element)
}

// MapOf returns an optional map. Its JSON form is an array of objects with the members "key" and "value".
func MapOf(name string, key, value Field) Field {
	key.Name, key.Optional, value.Name = "key", false, "value"
	return collection(name, Map, "key_value", key, value)
}

func collection(name string, kind Meaning, entry string, fields ...Field) Field {
	f := StructOf(name, Field{Schema: Schema{Name: entry}, Repeated: true, Fields: fields})
	f.Meaning = kind
	return f
}

// isCollection reports whether f is a list or a map, whose only field is the repeated entry.
func (f *Field) isCollection() bool {
	return (f.Meaning == List || f.Meaning == Map) && len(f.Fields) == 1 && f.Fields[0].Repeated
}

// wrapsElement reports whether the entry of the list f is a wrapper around the element. In lists of older writers it is
// the element itself: LogicalTypes.md, "Backward-compatibility rules".
func (f *Field) wrapsElement() bool {
	entry := &f.Fields[0]
	return len(entry.Fields) == 1 && !entry.Fields[0].Repeated && entry.Name != "array" && entry.Name != f.Name+"_tuple"
}

// levels are a definition level, which counts the optional and repeated fields on a path that are present, and a
// repetition level, which counts the repeated ones.
type levels struct{ definition, repetition uint32 }

// within returns the highest levels of f, given those of its parent.
func (l levels) within(f *Field) levels {
	if f.Repeated {
		l.repetition++
	}
	if f.Repeated || f.Optional {
		l.definition++
	}
	return l
}

// nest turns the next n elements of a schema, whose groups precede their fields, into trees. leaves counts the leaves.
func nest(elements []element, n int32, depth int, leaves *int) (fields []Field, rest []element, err error) {
	if depth > maxDepth {
		return nil, nil, fmt.Errorf("%w: a schema nested more than %d deep", ErrUnsupported, maxDepth)
	}
	for range n {
		if len(elements) == 0 {
			return nil, nil, fmt.Errorf("%w: the schema is truncated", ErrDamaged)
		}
		e := &elements[0]
		f := Field{Schema: e.Schema, Repeated: e.repeated}
		elements = elements[1:]
		switch {
		case e.physical && e.children == 0:
			f.leaf = *leaves
			*leaves++
		case e.physical || e.children < 0:
			return nil, nil, fmt.Errorf("%w: the column %q has both a type and %d fields", ErrDamaged, e.Name, e.children)
		case e.children == 0:
			continue // an empty group holds nothing
		default:
			if f.Fields, elements, err = nest(elements, e.children, depth+1, leaves); err != nil {
				return nil, nil, err
			}
			if f.Fields == nil {
				continue // It has only empty groups.
			}
		}
		fields = append(fields, f)
	}
	return fields, elements, nil
}
