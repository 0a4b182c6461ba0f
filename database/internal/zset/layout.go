// Package zset holds the changes of a relation as a Z-set: rows with weights, which are negative for retractions. It
// consolidates them, and maps them to the keys of a store. docs/format/database.md specifies the encodings.
//
// Terms: a row is encoded as in package rowenc, without its trailing NULLs, so that adding a column changes no row. A block is
// a sequence of entries, each with a weight, a sort key and a row.
//
// Consolidation makes the order of the changes within a checkpoint irrelevant. A relation with a unique key then has at most one
// retraction and one insertion for each key, and is updated without reading it.
package zset

import (
	"encoding/binary"

	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/sql/sortkey"
	"github.com/weirflow/weir/table"
)

// Layout says how the rows of a relation are stored.
type Layout struct {
	Types []table.Type
	// Key has the columns by which the rows are ordered.
	Key []int
	// Unique indicates that the key identifies a row. Otherwise the store has a count for each distinct row.
	Unique bool
	// Append indicates that the rows stay in the order of their arrival, and are stored only as changes.
	Append bool
}

// Consolidated returns the layout for a [Buffer] in which retractions cancel insertions, even if the rows are stored in their order of arrival.
func (l *Layout) Consolidated() *Layout { return &Layout{Types: l.Types, Key: l.Key, Unique: l.Unique} }

// AppendKey appends the sort key of a row of a chunk that has all columns.
func (l *Layout) AppendKey(b []byte, c *table.Chunk, row int) []byte {
	for _, column := range l.Key {
		b = AppendKeyPart(b, l.Types[column], &c.Columns[column], row)
	}
	return b
}

// AppendKeyPart appends the sort key of one value. NULL sorts last.
func AppendKeyPart(b []byte, t table.Type, v *table.Vector, row int) []byte {
	return (&sortkey.Column{Type: t}).Append(b, v, row)
}

// AppendRow appends the encoding of a row of a chunk that has all columns.
func (l *Layout) AppendRow(b []byte, c *table.Chunk, row int) []byte {
	end := len(b)
	columns := c.Columns[:len(l.Types)]
	for i := range columns {
		v := &columns[i]
		if v.Null(row) {
			b = append(b, 0)
			continue
		}
		switch l.Types[i].Kind.Store() {
		case table.InIntegers:
			b = binary.AppendVarint(append(b, 1), v.Integers[row])
		case table.InTexts:
			b = rowenc.AppendText(append(b, 1), v.Texts[row])
		default:
			b = rowenc.AppendValue(append(b, 1), l.Types[i], v, row)
		}
		end = len(b)
	}
	return b[:end]
}

// Entry is a row with its weight. Key is empty in the blocks of a change log.
type Entry struct {
	Weight   int64
	Key, Row string
}

// Append appends the entry to a block.
func (e Entry) Append(block []byte) []byte {
	block = binary.AppendUvarint(binary.AppendUvarint(binary.AppendVarint(block, e.Weight), uint64(len(e.Key))), uint64(len(e.Row)))
	return append(append(block, e.Key...), e.Row...)
}

// Cut returns the first entry of a block that is not empty, and the rest. The block's checksum has been verified.
func Cut(block string) (e Entry, rest string) {
	e.Weight = rowenc.Varint(&block)
	key := rowenc.Uvarint(&block)
	end := key + rowenc.Uvarint(&block)
	e.Key, e.Row = block[:key], block[key:end]
	return e, block[end:]
}

// Count returns the number of insertions and retractions in a block.
func Count(block string) (n int64) {
	for block != "" {
		var e Entry
		e, block = Cut(block)
		n += max(e.Weight, -e.Weight)
	}
	return n
}

// Keyer computes the sort keys of encoded rows.
type Keyer struct {
	layout  *Layout
	columns *Decoder
	key     []byte
}

// NewKeyer returns a keyer for the rows of a layout.
func NewKeyer(l *Layout) *Keyer { return &Keyer{layout: l, columns: NewDecoder(l.Types, l.Key)} }

// Each calls f with the entries of a block, whatever its keys are. They have the layout's, which are valid during the call.
func (k *Keyer) Each(block string, f func(Entry) error) (err error) {
	var e Entry
	for rest := block; rest != ""; {
		e, rest = Cut(rest)
		k.columns.Add(e.Row, false)
	}
	keys := k.columns.Take()
	for row := 0; row < keys.Rows && err == nil; row++ {
		k.key = k.key[:0]
		for i, column := range k.layout.Key {
			k.key = AppendKeyPart(k.key, k.layout.Types[column], &keys.Columns[i], row)
		}
		e, block = Cut(block)
		e.Key = rowenc.Lent(k.key)
		err = f(e)
	}
	return err
}

// Decoder builds chunks of some columns of encoded rows.
type Decoder struct {
	stores []table.Store
	// target has the position in the chunk of each column up to the last wanted one, or -1.
	target  []int
	builder *rowenc.Builder
	gone    []bool
	// HasText reports whether the chunks refer to the memory of the rows.
	HasText bool
}

// NewDecoder returns a decoder of some distinct columns, in the given order.
func NewDecoder(types []table.Type, columns []int) *Decoder {
	d := &Decoder{}
	wanted := make([]table.Type, len(columns))
	for i, c := range columns {
		for len(d.target) <= c {
			d.stores, d.target = append(d.stores, types[len(d.target)].Kind.Store()), append(d.target, -1)
		}
		d.target[c] = i
		wanted[i] = types[c]
		d.HasText = d.HasText || d.stores[c] == table.InTexts
	}
	d.builder = rowenc.NewBuilder(wanted)
	return d
}

// All returns the indexes of n columns.
func All(n int) []int {
	columns := make([]int, n)
	for i := range columns {
		columns[i] = i
	}
	return columns
}

// Add appends a row to the chunk.
func (d *Decoder) Add(row string, retraction bool) {
	b := d.builder
	for column, at := range d.target {
		switch {
		case at >= 0 && row == "":
			b.Nulls(at, 1)
		case at >= 0:
			row = b.Read(row, at, 1)
		case row == "":
		case row[0] == 0:
			row = row[1:]
		default:
			row = rowenc.SkipValue(row[1:], d.stores[column])
		}
	}
	if retraction {
		d.gone = append(append(d.gone, make([]bool, b.Rows-len(d.gone))...), true)
	}
	b.Rows++
}

// Len returns the number of rows in the chunk.
func (d *Decoder) Len() int { return d.builder.Rows }

// Take returns the chunk, and begins the next.
func (d *Decoder) Take() *table.Chunk {
	c := d.builder.Take()
	if d.gone != nil {
		c.Gone, d.gone = append(d.gone, make([]bool, c.Rows-len(d.gone))...), nil
	}
	return &c
}
