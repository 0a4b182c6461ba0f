package orc

import (
	"encoding/json"
	"strconv"
	"unsafe"

	"github.com/weirflow/weir/table"
)

// valueBytes is what a value within a nested column is charged, besides the bytes of a string.
const valueBytes = 32

// readNested sets v to the next rows of a nested column.
func (c *Column) readNested(v *table.Vector, rows int) error {
	n := c.values
	if err := n.load(int64(rows)); err != nil {
		return err
	}
	size := 0
	if len(c.ends) > 0 {
		size = min(c.ends[len(c.ends)-1], usualBatch)
	}
	b := make([]byte, 0, size+size/8)
	c.ends = c.ends[:0]
	for range rows {
		var err error
		if c.asArrays {
			b, err = c.appendArray(b)
		} else {
			b, err = n.appendJSON(b)
		}
		if err != nil {
			return err
		}
		c.ends = append(c.ends, len(b))
	}
	v.Texts = sized(v.Texts, rows)
	v.Nulls = append([]bool(nil), n.vector.Nulls...)
	all := unsafe.String(unsafe.SliceData(b), len(b))
	from := 0
	for i, end := range c.ends {
		v.Texts[i] = all[from:end]
		from = end
	}
	return nil
}

// appendArray appends the next list that load has decoded.
func (c *Column) appendArray(b []byte) (_ []byte, err error) {
	list, child := c.values, c.values.fields[0]
	list.row++
	if list.vector.Null(list.row - 1) {
		return b, nil
	}
	from := child.row
	child.row += int(list.numbers[list.taken])
	list.taken++
	b = append(b, '{')
	for i := from; i < child.row && err == nil; i++ {
		if i > from {
			b = append(b, ',')
		}
		b, err = child.appendElement(b, i)
	}
	return append(b, '}'), err
}

// load decodes the next rows of a node and of its descendants.
func (n *node) load(rows int64) error {
	if err := n.r.charge(min(rows, maxRow) * valueBytes); err != nil {
		return err
	}
	n.row, n.taken = 0, 0
	if !n.nested() {
		return n.read(&n.vector, int(rows))
	}
	nulls, present, err := n.readNulls(int(rows))
	n.vector.Nulls = nulls
	if err != nil {
		return err
	}
	rows = int64(present)
	switch n.kind {
	case unionKind:
		return n.readTags(present, func(child *node, rows int) error { return child.load(int64(rows)) })
	case listKind, mapKind:
		rows, err = n.readLengths(present)
	}
	for i := 0; i < len(n.fields) && err == nil; i++ {
		err = n.fields[i].load(rows)
	}
	return err
}

// readTags sets n.small to the next tags of a union, and calls each with the number of rows of each variant.
func (n *node) readTags(count int, each func(child *node, rows int) error) error {
	n.small = sized(n.small, count)
	err := n.bytes.read(n.small)
	var rows [256]int
	for _, tag := range n.small {
		rows[tag]++
		if int(tag) >= len(n.fields) && err == nil {
			return corrupt("a union of %d types has the tag %d", len(n.fields), tag)
		}
	}
	for i := 0; i < len(n.fields) && err == nil; i++ {
		err = each(n.fields[i], rows[i])
	}
	return err
}

// jsonKeys returns the JSON that precedes the value of each field of a row type.
func jsonKeys(t table.Type) (keys [][]byte) {
	if !t.IsRow() {
		return nil
	}
	for _, f := range t.Shape.Fields {
		name, _ := json.Marshal(f.Name) // A string cannot fail.
		keys = append(keys, append(name, ':'))
	}
	return keys
}

// appendJSON appends the next value that load has decoded. The output is charged too, because dictionary entries and
// field names are repeated in it.
func (n *node) appendJSON(b []byte) (_ []byte, err error) {
	row, start := n.row, len(b)
	n.row++
	switch {
	case !n.nested():
		return n.appendLeaf(b, row)
	case n.vector.Null(row):
		return append(b, "null"...), nil
	}
	n.taken++
	brackets := "{}"
	switch n.kind {
	case listKind:
		brackets = "[]"
		for i := n.numbers[n.taken-1]; i > 0 && err == nil; i-- {
			b, err = n.fields[0].appendJSON(append(b, ','))
		}
	case mapKind:
		for i := n.numbers[n.taken-1]; i > 0 && err == nil; i-- {
			b, err = n.appendEntry(append(b, ','))
		}
	default:
		for i := 0; i < len(n.keys) && err == nil; i++ {
			if err = n.r.charge(int64(len(n.keys[i]))); err == nil {
				b, err = n.appendField(append(append(b, ','), n.keys[i]...), i)
			}
		}
	}
	if len(b) == start {
		return append(b, brackets...), err
	}
	b[start] = brackets[0] // instead of the first comma
	return append(b, brackets[1]), err
}

// appendField appends field i of the current struct or union.
func (n *node) appendField(b []byte, i int) ([]byte, error) {
	if n.kind == structKind {
		return n.fields[i].appendJSON(b)
	}
	switch tag := int(n.small[n.taken-1]); i {
	case 0:
		return strconv.AppendInt(b, int64(tag), 10), nil
	case tag + 1:
		return n.fields[tag].appendJSON(b)
	}
	return append(b, "null"...), nil
}

// appendEntry appends the next entry of a map. A key that is not a string is quoted.
func (n *node) appendEntry(b []byte) ([]byte, error) {
	key := len(b)
	b, err := n.fields[0].appendJSON(b)
	if err != nil {
		return b, err
	}
	if b[key] != '"' {
		quoted, _ := json.Marshal(string(b[key:])) // A string cannot fail.
		if err := n.r.charge(int64(len(quoted))); err != nil {
			return b, err
		}
		b = append(b[:key], quoted...)
	}
	return n.fields[1].appendJSON(append(b, ':'))
}
