package avrorow

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/avro"

	"github.com/weirflow/weir/internal/format/jsonrow"
	"github.com/weirflow/weir/table"
)

// Decoder reads records of one writer's schema into columns. It belongs to one goroutine.
//
// Fields are matched by name, as the keys of JSON objects are. A field also matches by its aliases. A column without a
// field is NULL, and a value of another type is converted as by CAST.
type Decoder struct {
	reader
	root     *node
	columns  []table.Column
	targets  []int // by field: the index of its column, or -1
	missing  []missingField
	setters  []jsonrow.Setter
	scratch  []byte
	elements []table.Element
}

// missingField is a column for which the writer's schema has no field, with its encoded default value.
type missingField struct {
	column int
	typ    *node
	value  []byte
}

// NewDecoder returns a decoder of the given columns.
func (s *Schema) NewDecoder(columns []table.Column) *Decoder { return s.Resolve(s, columns) }

// Resolve is like NewDecoder, but also applies the aliases and default values of a reader's schema.
func (s *Schema) Resolve(reader *Schema, columns []table.Column) *Decoder {
	fields := table.Schema{Columns: s.Columns()}
	d := &Decoder{reader: newReader(), root: s.asRecord(), columns: columns, targets: slices.Repeat([]int{-1}, len(fields.Columns))}
	for i, c := range columns {
		if at := fields.Find(c.Name); at >= 0 && (d.targets[at] < 0 || fields.Columns[at].Name == c.Name) {
			d.targets[at] = i
		}
		d.setters = append(d.setters, jsonrow.CastTo(c.Type))
	}
	for i, c := range columns {
		if slices.Contains(d.targets, i) {
			continue
		}
		wanted, typ := reader.field(c.Name)
		at := s.record().renamed(c.Name, wanted.Aliases)
		if at >= 0 && d.targets[at] < 0 {
			d.targets[at] = i
		} else if value, ok := defaultOf(&wanted); ok {
			d.missing = append(d.missing, missingField{i, typ, value})
		} else {
			d.missing = append(d.missing, missingField{column: i, typ: nullNode})
		}
	}
	d.resolved = map[*node]*resolution{}
	d.resolve(s.root, reader.root)
	return d
}

// Matches reports whether any column has a field in the writer's schema.
func (d *Decoder) Matches() bool { return len(d.missing) < len(d.columns) }

// asRecord returns the root, within a record of one field unless it is a record.
func (s *Schema) asRecord() *node {
	if s.isRecord() {
		return s.root
	}
	return &node{wire: record, children: []*node{s.root}, names: []string{ValueColumn}, fields: []avro.SchemaField{{Name: ValueColumn}}}
}

// record is like asRecord, but removes a union with null.
func (s *Schema) record() *node {
	n := s.asRecord()
	if n.wire == union {
		return n.children[slices.IndexFunc(n.children, func(c *node) bool { return c.wire == record })]
	}
	return n
}

// field returns the definition and the type of a field, or zero values.
func (s *Schema) field(name string) (avro.SchemaField, *node) {
	if at := (&table.Schema{Columns: s.Columns()}).Find(name); at >= 0 {
		return s.record().fields[at], s.record().children[at]
	}
	return avro.SchemaField{}, nil
}

// defaultOf returns the encoded default value of a field.
func defaultOf(f *avro.SchemaField) (value []byte, ok bool) {
	if !f.HasDefault {
		return nil, false
	}
	s, err := f.Type.Schema()
	if err == nil {
		value, err = s.Encode(f.Default)
	}
	return value, err == nil
}

// isRecord reports whether the schema is a record, which may be in a union with null.
func (s *Schema) isRecord() bool { return s.root.typ.IsRow() }

// Decode reads the first record of data into a row of vectors whose Nulls are allocated, and returns the remaining bytes.
// Strings share memory with data.
func (d *Decoder) Decode(data []byte, into []table.Vector, row int) (rest []byte, err error) {
	d.reset(data)
	root := d.branch(d.root)
	if root.wire != record {
		return nil, cmp.Or(d.err, errors.New("the Avro record is null"))
	}
	for i, field := range root.children {
		if at := d.targets[i]; at >= 0 {
			d.value(field, at, &into[at], row)
		} else {
			d.skip(field)
		}
		if d.err != nil {
			return nil, fmt.Errorf("field %q: %w", root.names[i], d.err)
		}
	}
	rest = d.data
	for _, m := range d.missing {
		d.data = m.value
		d.value(m.typ, m.column, &into[m.column], row)
	}
	return rest, d.err
}

func (d *Decoder) value(field *node, column int, v *table.Vector, row int) {
	c, start := &d.columns[column], d.data
	n := d.branch(field)
	v.Nulls[row] = n.wire == null
	switch {
	case n.wire == null && !c.Optional:
		d.fail(fmt.Errorf("column %q has no value, but is declared NOT NULL", c.Name))
	case n.wire == null:
	case n.wire < record && jsonrow.Holds(&c.Type, &n.typ):
		d.primitive(n, v, row)
	case n.wire == long && c.Type.Kind == table.Int64: // A time that is declared as an integer keeps its unit.
		v.Integers[row] = d.long()
	case n.wire == array && c.Type.Kind == table.Array && d.readElements(n, c.Type.Element):
		v.Texts[row] = table.ArrayText(d.elements)
	default:
		d.data = start
		d.scratch = d.appendJSON(d.scratch[:0], field)
		if d.err == nil {
			d.fail(d.setters[column](v, row, bytes.Clone(d.scratch)))
		}
	}
}

// readElements reads an array into d.elements. If an element needs a conversion to t, it returns false, and the caller
// must read the array again.
func (d *Decoder) readElements(n *node, t *table.Type) (ok bool) {
	if t.Kind == table.JSON {
		return false
	}
	items := d.items
	d.elements = d.elements[:0]
	ok = true
	d.members(n, func(_ string, e *node) {
		switch e = d.branch(e); {
		case e.wire == null:
			d.elements = append(d.elements, table.Element{Null: true})
		case e.wire < record && e.typ.Kind == t.Kind && jsonrow.Holds(t, &e.typ):
			d.primitive(e, &d.one, 0)
			if d.err == nil {
				d.elements = append(d.elements, table.Element{Text: d.one.ElementText(*t, 0)})
			}
		default:
			ok = false
			d.skip(e)
		}
	})
	if !ok {
		d.items = items
	}
	return ok
}

// Skip returns the bytes after the first record of data.
func (d *Decoder) Skip(data []byte) (rest []byte, err error) {
	d.reset(data)
	d.depth-- // Decode does not count the outermost record either.
	d.skip(d.root)
	return d.data, d.err
}
