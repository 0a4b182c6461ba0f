package protorow

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/weirflow/weir/flow/jsonvalue"
	"github.com/weirflow/weir/internal/format/jsonrow"
	"github.com/weirflow/weir/table"
)

// Encoder writes rows as messages of one type. It belongs to one goroutine.
//
// Columns are matched with fields by name, and converted as by CAST. NULL leaves a field unset.
type Encoder struct {
	root    *Message
	columns []table.Column
	sources []int // by field: the index of its column, or -1
	setters map[*field]jsonrow.Setter
	members map[*Message]*jsonvalue.Members
	one     table.Vector
	scratch []byte
	stack   [][]byte // the members of the objects that are being written
}

// NewEncoder returns an encoder of the given columns, each of which must have a field.
func (m *Message) NewEncoder(columns []table.Column) (*Encoder, error) {
	e := &Encoder{root: m, columns: columns, sources: slices.Repeat([]int{-1}, len(m.fields)), one: jsonrow.Scalar(),
		setters: map[*field]jsonrow.Setter{}, members: map[*Message]*jsonvalue.Members{}}
	for i, c := range columns {
		f := m.named(c.Name)
		if f == nil || e.sources[f.index] >= 0 {
			return nil, fmt.Errorf("the Protobuf message %s has no field for the column %q: its fields are %q", m.descriptor.Name(), c.Name, m.names())
		}
		e.sources[f.index] = i
	}
	return e, nil
}

func (m *Message) names() []string { return (&table.Schema{Columns: m.Columns()}).Names() }

// Append appends the message of a row.
func (e *Encoder) Append(b []byte, from []table.Vector, row int) ([]byte, error) {
	isSet := func(i int) bool { return e.sources[i] >= 0 && !from[e.sources[i]].Null(row) }
	err := e.root.eachSet(isSet, func(f *field) (err error) {
		v := &from[e.sources[f.index]]
		t := &e.columns[e.sources[f.index]].Type
		if !f.repeated && f.isScalar() && jsonrow.Holds(&f.item, t) {
			b, err = appendScalar(b, f, v, row)
		} else if e.scratch, err = v.AppendJSON(e.scratch[:0], *t, row); err == nil {
			b, err = e.appendField(b, f, e.scratch, 0)
		}
		return err
	})
	return b, err
}

// eachSet calls write for the fields that are set, and checks that they form a valid message.
func (m *Message) eachSet(isSet func(field int) bool, write func(*field) error) (err error) {
	for i, f := range m.fields {
		switch set := isSet(i); {
		case set && slices.ContainsFunc(f.oneof, isSet):
			err = fmt.Errorf("another field of the oneof %s has a value too", f.ContainingOneof().Name())
		case set:
			err = write(f)
		case f.Cardinality() == protoreflect.Required:
			err = errors.New("the value is NULL, but the field is required")
		}
		if err != nil {
			return fmt.Errorf("field %q: %w", f.Name(), err)
		}
	}
	return nil
}

// appendScalar appends a value of the type f.item, with its tag unless the field is packed.
func appendScalar(b []byte, f *field, v *table.Vector, row int) ([]byte, error) {
	if f.message == nil {
		o, err := f.write(v, row)
		return appendOccurrence(b, f, &o), err
	}
	p, err := f.message.scalar.write(v, row)
	start := len(b)
	for i, part := range f.message.fields {
		b = appendOccurrence(b, part, &p[i])
	}
	return enclose(b, f, start), err
}

// appendOccurrence leaves out a zero value as Protobuf's libraries do, so that equal keys have equal bytes.
func appendOccurrence(b []byte, f *field, o *occurrence) []byte {
	switch {
	case f.repeated && f.IsPacked():
	case o.bits == 0 && len(o.data) == 0 && !f.repeated && !f.HasPresence():
		return b
	default:
		b = protowire.AppendTag(b, f.Number(), f.wire)
	}
	return o.append(b, f.wire)
}

// enclose turns the bytes from start on into one occurrence of a field.
func enclose(b []byte, f *field, start int) []byte {
	var memory [2 * binary.MaxVarintLen64]byte
	if f.wire == protowire.StartGroupType {
		b = slices.Insert(b, start, protowire.AppendTag(memory[:0], f.Number(), f.wire)...)
		return protowire.AppendTag(b, f.Number(), protowire.EndGroupType)
	}
	header := protowire.AppendVarint(protowire.AppendTag(memory[:0], f.Number(), protowire.BytesType), uint64(len(b)-start))
	return slices.Insert(b, start, header...)
}

// appendField appends all occurrences of a field, from a JSON value.
func (e *Encoder) appendField(b []byte, f *field, value []byte, depth int) (_ []byte, err error) {
	write := func(f *field, value []byte) {
		if err == nil {
			b, err = e.appendValue(b, f, value, depth)
		}
	}
	start, valid := len(b), true
	switch {
	case !f.repeated:
		write(f, value)
	case f.IsMap():
		valid = jsonvalue.EachMember(value, func(key string, value []byte) {
			start = len(b)
			write(f.message.fields[0], jsonrow.AppendString(nil, key))
			write(f.message.fields[1], value)
			if err == nil {
				b = enclose(b, f, start)
			}
		})
	default:
		valid = jsonvalue.EachElement(value, func(element []byte) { write(f, element) })
		if f.IsPacked() && len(b) > start {
			b = enclose(b, f, start)
		}
	}
	if !valid {
		return nil, fmt.Errorf("%.40s does not fit a repeated field or map of this type", value)
	}
	return b, err
}

func (e *Encoder) appendValue(b []byte, f *field, value []byte, depth int) ([]byte, error) {
	switch {
	case value[0] == 'n':
		return nil, errors.New("an array or map has a NULL, which Protobuf cannot represent")
	case depth > maxDepth:
		return nil, fmt.Errorf("the value is nested more than %d levels deep", maxDepth)
	case !f.isScalar():
		return e.appendMessage(b, f, value, depth+1)
	case e.setters[f] == nil:
		e.setters[f] = jsonrow.CastTo(f.item)
	}
	if err := e.setters[f](&e.one, 0, value); err != nil {
		return nil, err
	}
	return appendScalar(b, f, &e.one, 0)
}

func (e *Encoder) appendMessage(b []byte, f *field, value []byte, depth int) ([]byte, error) {
	m := f.message
	outer := len(e.stack)
	start := len(b)
	if e.members[m] == nil {
		e.members[m] = jsonvalue.FoldedMembersOf(m.names()...)
	}
	e.stack = append(e.stack, make([][]byte, len(m.fields))...)
	defer func() { e.stack = e.stack[:outer] }()
	values := e.stack[outer:]
	if !e.members[m].Find(value, values) {
		return nil, fmt.Errorf("%.40s is not a row", value)
	}
	err := m.eachSet(func(i int) bool { return values[i] != nil && values[i][0] != 'n' }, func(f *field) (err error) {
		b, err = e.appendField(b, f, values[f.index], depth)
		return err
	})
	if err != nil {
		return nil, err
	}
	return enclose(b, f, start), nil
}
