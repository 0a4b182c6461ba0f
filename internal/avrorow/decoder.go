package avrorow

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/weirflow/weir/internal/jsonrow"
	"github.com/weirflow/weir/table"
)

// Decoder reads records of one writer's schema into columns. It belongs to one goroutine.
//
// Fields are matched by name, as the keys of JSON objects are. A column without a field is NULL, and a value of another
// type is converted as by CAST.
type Decoder struct {
	reader
	root    *node
	columns []table.Column
	targets []int // by field: the index of its column, or -1
	missing []int // the columns without a field
	setters []jsonrow.Setter
	scratch []byte
}

// NewDecoder returns a decoder of the given columns.
func (s *Schema) NewDecoder(columns []table.Column) *Decoder {
	fields := table.Schema{Columns: s.Columns()}
	d := &Decoder{reader: newReader(), root: s.root, columns: columns, targets: slices.Repeat([]int{-1}, len(fields.Columns))}
	if !s.isRecord() {
		d.root = &node{wire: record, children: []*node{s.root}, names: []string{ValueColumn}}
	}
	for i, c := range columns {
		if at := fields.Find(c.Name); at >= 0 && (d.targets[at] < 0 || fields.Columns[at].Name == c.Name) {
			d.targets[at] = i
		}
		d.setters = append(d.setters, jsonrow.CastTo(c.Type))
	}
	for i := range columns {
		if !slices.Contains(d.targets, i) {
			d.missing = append(d.missing, i)
		}
	}
	return d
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
			d.value(d.branch(field), at, &into[at], row)
		} else {
			d.skip(field)
		}
		if d.err != nil {
			return nil, fmt.Errorf("field %q: %w", root.names[i], d.err)
		}
	}
	for _, at := range d.missing {
		d.value(nullNode, at, &into[at], row)
	}
	return d.data, d.err
}

func (d *Decoder) value(n *node, column int, v *table.Vector, row int) {
	c := &d.columns[column]
	switch v.Nulls[row] = n.wire == null; {
	case n.wire == null && !c.Optional:
		d.fail(fmt.Errorf("column %q has no value, but is declared NOT NULL", c.Name))
	case n.wire == null:
	case n.wire < record && holds(&c.Type, &n.typ):
		d.primitive(n, v, row)
	case n.wire == long && c.Type.Kind == table.Int64: // A time that is declared as an integer keeps its unit.
		v.Integers[row] = d.long()
	default:
		if d.scratch = d.appendJSON(d.scratch[:0], n); d.err == nil {
			d.fail(d.setters[column](v, row, bytes.Clone(d.scratch)))
		}
	}
}

// holds reports whether a column stores the values of a primitive type as they are.
func holds(column, t *table.Type) bool {
	switch t.Kind {
	case table.Decimal:
		return column.Kind == t.Kind && (column.Digits == 0 || column.Scale == t.Scale && column.Digits >= t.Digits)
	case table.Timestamp, table.Instant:
		return column.Kind == table.Timestamp || column.Kind == table.Instant
	case table.Text:
		return column.Kind == table.Text || column.Kind == table.Bytes
	case table.Float32:
		return column.Kind == table.Float32 || column.Kind == table.Float64
	}
	return column.Kind == t.Kind
}

// Skip returns the bytes after the first record of data.
func (d *Decoder) Skip(data []byte) (rest []byte, err error) {
	d.reset(data)
	d.depth-- // Decode does not count the outermost record either.
	d.skip(d.root)
	return d.data, d.err
}
