package avrorow

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/weirflow/weir/flow/jsonvalue"
	"github.com/weirflow/weir/internal/base/unscaled"
	"github.com/weirflow/weir/internal/format/jsonrow"
	"github.com/weirflow/weir/table"
)

// Encoder writes rows as records of one schema. It belongs to one goroutine.
//
// Columns are matched with fields by name, and converted as by CAST. A field without a column has its default value.
type Encoder struct {
	prefix  []byte // selects the record, if the schema is a union
	fields  []encodedField
	columns []table.Column
	types   map[*node]*typeEncoder
	one     table.Vector
	scratch []byte
	stack   [][]byte // the members of the objects that are being written
	depth   int
}

// encodedField is a field of the outermost record.
type encodedField struct {
	typ    *node
	column int // or -1
	// direct is the type or branch that stores the column's values as they are, or nil.
	direct *node
	// prefix selects that branch. Without a column it is the whole value.
	prefix []byte
}

// typeEncoder has what is needed to write JSON values as one type.
type typeEncoder struct {
	set      jsonrow.Setter
	members  *jsonvalue.Members
	tag      *jsonvalue.Members // matches the name of a record
	defaults map[int][]byte     // by field
}

// NewEncoder returns an encoder of the given columns. It fails if a column or a required field has no counterpart.
func (s *Schema) NewEncoder(columns []table.Column) (*Encoder, error) {
	root := s.record()
	e := &Encoder{columns: columns, types: map[*node]*typeEncoder{}, one: jsonrow.Scalar()}
	if s.isRecord() {
		e.prefix, _ = s.root.choose(nil, func(n *node) bool { return n == root })
	}
	for i, typ := range root.children {
		f := encodedField{typ: typ, column: (&table.Schema{Columns: columns}).Find(root.names[i])}
		var err error
		if f.column >= 0 {
			t := &columns[f.column].Type
			f.prefix, f.direct = typ.choose(nil, func(n *node) bool {
				byValue := t.Kind == table.JSON && n.typ.Kind != typ.typ.Kind // Each value selects its branch of a union.
				return n.wire != null && n.wire < record && !byValue && jsonrow.Holds(&n.typ, t)
			})
		} else if f.prefix, err = e.appendField(nil, root, i, nil); err != nil {
			return nil, fmt.Errorf("the Avro field %q has neither a column nor a default value: add the column", root.names[i])
		}
		e.fields = append(e.fields, f)
	}
	for i, c := range columns {
		if !slices.ContainsFunc(e.fields, func(f encodedField) bool { return f.column == i }) {
			return nil, fmt.Errorf("the Avro schema has no field for the column %q: its fields are %q", c.Name, root.names)
		}
	}
	return e, nil
}

// choose returns n or its first branch that fits, or nil. It appends the index of a branch.
func (n *node) choose(b []byte, fits func(*node) bool) ([]byte, *node) {
	if n.wire != union && fits(n) {
		return b, n
	}
	if i := slices.IndexFunc(n.children, fits); n.wire == union && i >= 0 {
		return binary.AppendVarint(b, int64(i)), n.children[i]
	}
	return b, nil
}

// Append appends the record of a row.
func (e *Encoder) Append(b []byte, from []table.Vector, row int) (_ []byte, err error) {
	b = append(b, e.prefix...)
	for i := range e.fields {
		f := &e.fields[i]
		if f.column < 0 {
			b = append(b, f.prefix...)
			continue
		}
		if v := &from[f.column]; f.direct != nil && !v.Null(row) {
			b, err = appendPrimitive(append(b, f.prefix...), f.direct, v, row)
		} else if e.scratch, err = v.AppendJSON(e.scratch[:0], e.columns[f.column].Type, row); err == nil {
			b, err = e.appendJSON(b, f.typ, e.scratch)
		}
		if err != nil {
			return nil, fmt.Errorf("column %q: %w", e.columns[f.column].Name, err)
		}
	}
	return b, nil
}

func (e *Encoder) of(n *node) *typeEncoder {
	t := e.types[n]
	if t == nil {
		t = &typeEncoder{set: jsonrow.CastTo(n.typ), members: jsonvalue.FoldedMembersOf(n.names...), tag: jsonvalue.MembersOf(n.name),
			defaults: map[int][]byte{}}
		for i := range n.fields {
			if value, ok := defaultOf(&n.fields[i]); ok {
				t.defaults[i] = value
			}
		}
		e.types[n] = t
	}
	return t
}

var errNull = errors.New("the value is NULL, but its Avro type is not nullable")

// appendJSON appends a JSON value, which is nil if it is missing.
func (e *Encoder) appendJSON(b []byte, n *node, value []byte) (_ []byte, err error) {
	switch {
	case value == nil || value[0] == 'n':
		if b, n = n.choose(b, func(n *node) bool { return n.wire == null }); n == nil {
			return nil, errNull
		}
		return b, nil
	case n.wire == null:
		return nil, fmt.Errorf("%.40s has no place in the Avro type null", value)
	case n.wire == union:
		return e.appendUnion(b, n, value)
	case n.wire < record:
		if err := e.of(n).set(&e.one, 0, value); err != nil {
			return nil, err
		}
		return appendPrimitive(b, n, &e.one, 0)
	case e.depth == maxDepth:
		return nil, fmt.Errorf("the value is nested more than %d levels deep", maxDepth)
	}
	e.depth++
	defer func() { e.depth-- }()
	if n.wire == record {
		return e.appendRecord(b, n, value)
	}
	return e.appendItems(b, n, value)
}

// appendUnion uses the first branch that accepts a value. It prefers branches that need not convert it.
func (e *Encoder) appendUnion(b []byte, n *node, value []byte) (written []byte, err error) {
	for _, preferred := range []bool{true, false} {
		for i, branch := range n.children {
			if branch.wire == null || branch.represents(value) != preferred {
				continue
			}
			inner := [1][]byte{value}
			if n.tagged && branch.wire == record && (!e.of(branch).tag.Find(value, inner[:]) || inner[0] == nil) {
				err = cmp.Or(err, fmt.Errorf(`%.40s must name its branch of the Avro union, as in {%q: {…}}`, value, branch.name))
			} else if written, err = e.appendJSON(binary.AppendVarint(b, int64(i)), branch, inner[0]); err == nil {
				return written, nil
			}
		}
	}
	return nil, cmp.Or(err, errors.New("the Avro union has no branch for a value"))
}

// represents reports whether the values of a type are read as the same kind of JSON value.
func (n *node) represents(value []byte) bool {
	k := n.typ.Kind
	switch value[0] {
	case '{':
		return n.wire == record || n.wire == mapping
	case '[':
		return n.wire == array
	case 't', 'f':
		return k == table.Bool
	case '"':
		return n.wire < record && k > table.Decimal
	}
	return k == table.Float64 || k == table.Decimal || (k == table.Int32 || k == table.Int64) != bytes.ContainsAny(value, ".eE") &&
		k >= table.Int32 && k <= table.Float32
}

// appendRecord appends an object. A ROW that was read from JSON may have undeclared members, which it leaves out.
func (e *Encoder) appendRecord(b []byte, n *node, value []byte) (_ []byte, err error) {
	start, members := len(e.stack), e.of(n).members
	e.stack = append(e.stack, make([][]byte, len(n.names))...)
	defer func() { e.stack = e.stack[:start] }()
	if !members.Find(value, e.stack[start:]) {
		return nil, fmt.Errorf("%.40s is not a row with the fields %q", value, n.names)
	}
	for i, name := range n.names {
		if b, err = e.appendField(b, n, i, e.stack[start+i]); err != nil {
			return nil, fmt.Errorf("field %q: %w", name, err)
		}
	}
	return b, nil
}

func (e *Encoder) appendField(b []byte, n *node, i int, value []byte) ([]byte, error) {
	if value == nil {
		if encoded, ok := e.of(n).defaults[i]; ok {
			return append(b, encoded...), nil
		}
	}
	return e.appendJSON(b, n.children[i], value)
}

// appendItems appends an array or a map, as one block.
func (e *Encoder) appendItems(b []byte, n *node, value []byte) (_ []byte, err error) {
	start, count := len(b), int64(0)
	item := func(value []byte) {
		count++
		if err == nil {
			b, err = e.appendJSON(b, n.children[0], value)
		}
	}
	entry := func(key string, value []byte) {
		b = append(binary.AppendVarint(b, int64(len(key))), key...)
		item(value)
	}
	if n.wire == array && !jsonvalue.EachElement(value, item) || n.wire == mapping && !jsonvalue.EachMember(value, entry) {
		return nil, fmt.Errorf("%.40s is not a valid %s", value, n.typ.Declaration())
	}
	if count > 0 && err == nil {
		var header [binary.MaxVarintLen64]byte
		b = slices.Insert(b, start, binary.AppendVarint(header[:0], count)...)
	}
	return append(b, 0), err
}

// appendPrimitive appends a value of the type n.typ.
func appendPrimitive(b []byte, n *node, v *table.Vector, row int) ([]byte, error) {
	switch n.wire {
	case boolean:
		if v.Bools[row] {
			return append(b, 1), nil
		}
		return append(b, 0), nil
	case long:
		x := v.Integers[row]
		switch {
		case n.perSecond == 1e3:
			x = (x - (x%1000+1000)%1000) / 1000
		case n.perSecond == 1e9 && x*1000/1000 != x:
			return nil, fmt.Errorf("%s is out of range for nanoseconds", v.Text(n.typ, row))
		case n.perSecond == 1e9:
			x *= 1000
		}
		return binary.AppendVarint(b, x), nil
	case float:
		return binary.LittleEndian.AppendUint32(b, math.Float32bits(float32(v.Floats[row]))), nil
	case double:
		return binary.LittleEndian.AppendUint64(b, math.Float64bits(v.Floats[row])), nil
	case enum:
		if i := slices.Index(n.names, v.Texts[row]); i >= 0 {
			return binary.AppendVarint(b, int64(i)), nil
		}
		return nil, fmt.Errorf("%.40q is not one of the symbols %q", v.Texts[row], n.names)
	}
	switch {
	case n.decimal:
		return appendDecimal(b, n, v, row)
	case n.typ.Kind == table.Interval:
		s := v.Intervals[row]
		word := binary.LittleEndian.AppendUint32
		if s.Months < 0 || s.Days < 0 || s.Micros < 0 || s.Micros/1000 > math.MaxUint32 {
			return nil, fmt.Errorf("%s is out of range for an Avro duration", s)
		}
		return word(word(word(b, uint32(s.Months)), uint32(s.Days)), uint32(s.Micros/1000)), nil
	case n.typ.Kind == table.UUID && n.wire == sized:
		return appendBytes(b, n, v.Text(n.typ, row))
	}
	return appendBytes(b, n, v.Texts[row])
}

func appendBytes[S string | []byte](b []byte, n *node, value S) ([]byte, error) {
	if n.wire == sized {
		b = binary.AppendVarint(b, int64(len(value)))
	} else if len(value) != n.size {
		return nil, fmt.Errorf("the value has %d bytes, but its Avro type has %d", len(value), n.size)
	}
	return append(b, value...), nil
}

func appendDecimal(b []byte, n *node, v *table.Vector, row int) (_ []byte, err error) {
	var x table.Number
	if n.typ.Kind == table.Decimal {
		x = v.Numbers[row]
	} else if x, err = table.ParseNumber(v.Texts[row]); err != nil {
		return nil, err
	}
	if x.Scale != int32(n.scale) {
		if x, err = x.Round(int32(n.scale)); err != nil {
			return nil, err
		}
	}
	var memory [16]byte
	value := unscaled.Bytes(&memory, x.High, x.Low)
	if n.wire == sized || len(value) > n.size {
		return appendBytes(b, n, value)
	}
	for range n.size - len(value) {
		b = append(b, byte(x.High>>63))
	}
	return append(b, value...), nil
}
