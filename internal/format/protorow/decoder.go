package protorow

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/weirflow/weir/internal/format/jsonrow"
	"github.com/weirflow/weir/table"
)

// Decoder reads messages of one type into columns. It belongs to one goroutine.
//
// Fields are matched by name, as the keys of JSON objects are. A column without a field is NULL, and a value of another
// type is converted as by CAST.
type Decoder struct {
	root    *Message
	columns []decodedColumn
	names   map[*field]protoreflect.Name // that the reader has for the fields
	// slots and values are stacks with the fields of the messages that are being read. values[0] is unused.
	slots    []slot
	values   []occurrence
	one      table.Vector
	scratch  []byte
	elements []table.Element
}

type decodedColumn struct {
	table.Column
	field  *field // or nil
	direct bool   // the column stores the field's values as they are
	array  bool   // the column is an array that stores the repeated values as they are
	set    jsonrow.Setter
}

// slot has the indexes of the first and the last occurrence of a field, or zeros.
type slot struct{ first, last int32 }

// NewDecoder returns a decoder of the given columns. reader is nil, or a version of the message from which the names of
// the columns come: a field that was renamed is then found by its number.
func (m *Message) NewDecoder(reader *Message, columns []table.Column) *Decoder {
	d := &Decoder{root: m, one: jsonrow.Scalar(), values: make([]occurrence, 1), names: map[*field]protoreflect.Name{}}
	d.resolve(m, reader)
	for _, c := range columns {
		f := m.named(c.Name)
		for i := 0; i < len(m.fields) && f == nil; i++ {
			if strings.EqualFold(string(d.names[m.fields[i]]), c.Name) {
				f = m.fields[i]
			}
		}
		direct := f != nil && !f.repeated && f.isScalar() && jsonrow.Holds(&c.Type, &f.item)
		array := f != nil && f.repeated && f.message == nil && c.Type.Kind == table.Array &&
			c.Type.Element.Kind == f.item.Kind && jsonrow.Holds(c.Type.Element, &f.item)
		d.columns = append(d.columns, decodedColumn{c, f, direct, array, jsonrow.CastTo(c.Type)})
	}
	return d
}

// resolve finds the names of a message's fields in another version of it, at all levels. Either may be nil.
func (d *Decoder) resolve(written, wanted *Message) {
	if written == nil || wanted == nil || written.descriptor.FullName() != wanted.descriptor.FullName() {
		return
	}
	for _, f := range written.fields {
		same := wanted.named(string(f.Name()))
		if other := wanted.field(f.Number()); same == nil && other != nil && written.named(string(other.Name())) == nil {
			same = other
		}
		if same != nil && d.names[f] == "" {
			d.names[f] = same.Name()
			d.resolve(f.message, same.message)
		}
	}
}

// named returns the field that matches a column, or nil.
func (m *Message) named(column string) *field {
	if at := (&table.Schema{Columns: m.Columns()}).Find(column); at >= 0 {
		return m.fields[at]
	}
	return nil
}

// Decode reads a message into a row of vectors whose Nulls are allocated. Strings share memory with data.
func (d *Decoder) Decode(data []byte, into []table.Vector, row int) error {
	d.slots = d.slots[:0]
	d.values = d.values[:1]
	slots := d.push(d.root)
	if err := d.scan(d.root, slots, data); err != nil {
		return err
	}
	for i := range d.columns {
		c, v := &d.columns[i], &into[i]
		if v.Nulls[row] = c.field == nil || c.field.nullable && slots[c.field.index].last == 0; !v.Nulls[row] {
			if err := d.column(c, slots[c.field.index], v, row); err != nil {
				return fmt.Errorf("field %q: %w", c.field.Name(), err)
			}
		} else if !c.Optional {
			return fmt.Errorf("column %q has no value, but is declared NOT NULL", c.Name)
		}
	}
	return nil
}

func (d *Decoder) column(c *decodedColumn, s slot, v *table.Vector, row int) (err error) {
	f := c.field
	switch {
	case c.direct:
		return d.scalar(f, s, v, row)
	case c.array:
		return d.array(f, s, v, row)
	case f.repeated:
	case f.kind == protoreflect.EnumKind && (c.Type.Kind == table.Int32 || c.Type.Kind == table.Int64):
		v.Integers[row] = int64(int32(d.last(f, s).bits))
		return nil
	case f.kind == protoreflect.StringKind && c.Type.Kind == table.JSON && json.Valid(d.last(f, s).data):
		return f.read(d.last(f, s), v, row)
	}
	if d.scratch, err = d.appendField(d.scratch[:0], f, s, 0); err != nil {
		return err
	}
	return c.set(v, row, bytes.Clone(d.scratch))
}

// array reads a repeated scalar without converting it to JSON.
func (d *Decoder) array(f *field, s slot, v *table.Vector, row int) error {
	d.elements = d.elements[:0]
	for at, size := s.first, 0; at != 0; at = d.values[at].next {
		if err := f.read(&d.values[at], &d.one, 0); err != nil {
			return err
		}
		text := d.one.ElementText(f.item, 0)
		size += len(text) + 1
		if size > maxJSON {
			return errTooLarge
		}
		d.elements = append(d.elements, table.Element{Text: text})
	}
	v.Texts[row] = table.ArrayText(d.elements)
	return nil
}

// push returns empty slots for the fields of a message.
func (d *Decoder) push(m *Message) []slot {
	d.slots = append(d.slots, make([]slot, len(m.fields))...)
	return d.slots[len(d.slots)-len(m.fields):]
}

var errTooLarge = fmt.Errorf("a value has more than %d MiB", maxJSON>>20)

var errMalformed = errors.New("the Protobuf message is truncated, or was written with another schema")

// scan finds the occurrences of a message's fields.
func (d *Decoder) scan(m *Message, slots []slot, data []byte) error {
	for len(data) > 0 {
		number, wire, n := protowire.ConsumeTag(data)
		if n < 0 {
			return errMalformed
		}
		var o occurrence
		size := o.consume(number, wire, data[n:])
		if size < 0 {
			return errMalformed
		}
		data = data[n+size:]
		switch f := m.field(number); {
		case f == nil:
		case wire == f.wire:
			for _, other := range f.oneof {
				slots[other] = slot{}
			}
			d.add(&slots[f.index], o)
		case wire == protowire.BytesType && f.repeated && f.message == nil:
			for packed := o.data; len(packed) > 0; packed = packed[size:] {
				if size = o.consume(number, f.wire, packed); size < 0 {
					return errMalformed
				}
				d.add(&slots[f.index], o)
			}
		default:
			return fmt.Errorf("field %q: %w", f.Name(), errMalformed)
		}
	}
	return nil
}

func (d *Decoder) add(s *slot, o occurrence) {
	at := int32(len(d.values))
	d.values = append(d.values, o)
	if s.last == 0 {
		s.first = at
	} else {
		d.values[s.last].next = at
	}
	s.last = at
}

// last returns the value of a field that is not a message.
func (d *Decoder) last(f *field, s slot) *occurrence {
	if s.last == 0 {
		return &f.absent
	}
	return &d.values[s.last]
}

// within calls read with the fields of a nested message, whose occurrences are merged.
func (d *Decoder) within(m *Message, s slot, read func([]slot) error) (err error) {
	outerSlots, outerValues := len(d.slots), len(d.values)
	slots := d.push(m)
	for at := s.first; at != 0 && at <= s.last && err == nil; at = d.values[at].next {
		err = d.scan(m, slots, d.values[at].data)
	}
	if err == nil {
		err = read(slots)
	}
	d.slots = d.slots[:outerSlots]
	d.values = d.values[:outerValues]
	return err
}

// scalar reads a value of the type f.item.
func (d *Decoder) scalar(f *field, s slot, v *table.Vector, row int) error {
	if f.message == nil {
		return f.read(d.last(f, s), v, row)
	}
	return d.within(f.message, s, func(slots []slot) error {
		var p parts
		for i := range slots {
			p[i] = d.values[slots[i].last]
		}
		return f.message.scalar.read(p, v, row)
	})
}

// appendField appends all occurrences of a field, in the form of [table.Vector.AppendJSON].
func (d *Decoder) appendField(b []byte, f *field, s slot, depth int) (_ []byte, err error) {
	switch {
	case f.nullable && s.last == 0:
		return append(b, "null"...), nil
	case !f.repeated:
		return d.appendValue(b, f, s, depth)
	case f.IsMap():
		return d.appendMap(b, f.message, s, depth)
	}
	b = append(b, '[')
	for at := s.first; at != 0 && err == nil; at = d.values[at].next {
		if at != s.first {
			b = append(b, ',')
		}
		b, err = d.appendValue(b, f, slot{at, at}, depth)
	}
	return append(b, ']'), err
}

func (d *Decoder) appendMap(b []byte, entry *Message, s slot, depth int) (_ []byte, err error) {
	key, value := entry.fields[0], entry.fields[1]
	b = append(b, '{')
	for at := s.first; at != 0 && err == nil; at = d.values[at].next {
		if at != s.first {
			b = append(b, ',')
		}
		err = d.within(entry, slot{at, at}, func(slots []slot) (err error) {
			if err = d.scalar(key, slots[0], &d.one, 0); err == nil {
				b, err = d.appendValue(append(jsonrow.AppendString(b, d.one.Text(key.item, 0)), ':'), value, slots[1], depth)
			}
			return err
		})
	}
	return append(b, '}'), err
}

func (d *Decoder) appendValue(b []byte, f *field, s slot, depth int) ([]byte, error) {
	switch {
	case depth > maxDepth:
		return nil, fmt.Errorf("the Protobuf message is nested more than %d levels deep", maxDepth)
	case len(b) > maxJSON:
		return nil, errTooLarge
	case f.isScalar():
		if err := d.scalar(f, s, &d.one, 0); err != nil {
			return nil, err
		}
		return d.one.AppendJSON(b, f.item, 0)
	}
	b = append(b, '{')
	err := d.within(f.message, s, func(slots []slot) (err error) {
		for i := 0; i < len(slots) && err == nil; i++ {
			if i > 0 {
				b = append(b, ',')
			}
			inner := f.message.fields[i]
			b = append(append(append(b, '"'), cmp.Or(d.names[inner], inner.Name())...), '"', ':') // An identifier needs no escapes.
			b, err = d.appendField(b, inner, slots[i], depth+1)
		}
		return err
	})
	return append(b, '}'), err
}
