package parquet

import (
	"encoding/binary"
	"math"
	"math/bits"
	"slices"
	"strings"

	"github.com/klauspost/compress/s2"
)

const (
	// pageRows and pageBytes end a page, whichever comes first.
	pageRows  = 20_000
	pageBytes = 1 << 20
	// maxDictionary is the size of a dictionary; later values are written as they are.
	maxDictionary = 1 << 20
	// maxBound is the longest text that the footer has as the least or greatest.
	maxBound = 64
)

// ColumnWriter takes the values of one column. The method must be that of the column's physical
// type: Text for Bytes and Fixed.
type ColumnWriter struct {
	schema Schema
	path   []string    // the names of its groups, and its own
	nested *leafLevels // nil for a flat column
	codec  Codec
	width  int // bytes of a number, 0 for texts and truth values

	// Of the row group.
	rows    int64
	out     pageBuffer
	chunk   writtenChunk
	entries dictionary
	direct  bool // what follows is not put into the dictionary
	bounds  bounds
	// translated has the index in entries, plus 1, of each entry of the caller's dictionary with the id source.
	translated []uint32
	source     uint64

	// useless is in how many row groups one after the other a dictionary was of no use: as many, up to 8, are written
	// without trying. untried is how many of these are left.
	useless, untried int

	// Of the page.
	pending int      // rows
	levels  []uint32 // 1 where a row has a value; omitted after the last NULL
	indexes []uint32 // into the dictionary
	values  []byte   // plain, where there are no indexes
	truths  int      // bits of values that are taken

	body []byte
}

// headerRoom is more than the header of a page takes: five numbers and a list of three, of five bytes each at most.
const headerRoom = 64

func newColumnWriter(s Schema, codec Codec) *ColumnWriter {
	c := &ColumnWriter{schema: s, codec: codec}
	switch s.Physical {
	case Int32, Float:
		c.width = 4
	case Int64, Double:
		c.width = 8
	}
	c.entries.width = c.width
	if s.Physical == Fixed {
		c.entries.fixed = s.Length
	}
	c.reset()
	return c
}

func (c *ColumnWriter) reset() {
	c.rows = 0
	c.out.reset()
	c.translated = c.translated[:0]
	c.chunk = writtenChunk{}
	c.bounds = bounds{}
	c.direct = c.schema.Physical == Bool || c.untried > 0
	c.untried = max(c.untried-1, 0)
	c.entries.reset()
	if c.nested != nil {
		c.nested.repeated = 0
	}
}

// wholeRows returns the number of rows in the current row group. A repeated column has more entries than rows.
func (c *ColumnWriter) wholeRows() int64 {
	if c.nested != nil {
		return c.rows - c.nested.repeated
	}
	return c.rows
}

func (c *ColumnWriter) buffered() int64 {
	return int64(c.out.bytes + len(c.values) + 4*len(c.indexes) + len(c.entries.bytes))
}

// endRows ends n rows, and the page if it is full.
func (c *ColumnWriter) endRows(n int) error {
	c.rows += int64(n)
	c.pending += n
	if c.pending >= pageRows || len(c.values) >= pageBytes || !c.direct && len(c.entries.bytes) >= maxDictionary {
		return c.page()
	}
	return nil
}

// completeLevels adds the levels that were omitted.
func (c *ColumnWriter) completeLevels() {
	for len(c.levels) < c.pending {
		c.levels = append(c.levels, 1)
	}
}

// appendFlatLevels appends the definition levels of the page, which are one run if it has no NULLs.
func (c *ColumnWriter) appendFlatLevels(b []byte) []byte {
	if len(c.levels) > 0 {
		c.completeLevels()
		return appendLevels(b, c.levels, 1)
	}
	run := append(binary.AppendUvarint(nil, uint64(c.pending)<<1), 1)
	return append(binary.LittleEndian.AppendUint32(b, uint32(len(run))), run...)
}

// Null adds a row without a value.
func (c *ColumnWriter) Null() error {
	c.completeLevels()
	c.levels = append(c.levels, 0)
	c.chunk.nulls++
	return c.endRows(1)
}

// Bool adds a truth value.
func (c *ColumnWriter) Bool(v bool) error {
	if c.truths&7 == 0 {
		c.values = append(c.values, 0)
	}
	if v {
		c.values[len(c.values)-1] |= 1 << (c.truths & 7)
	}
	c.truths++
	return c.endRows(1)
}

// Int32 adds a number.
func (c *ColumnWriter) Int32(v int32) error { return c.number(uint64(uint32(v))) }

// Int64 adds a number.
func (c *ColumnWriter) Int64(v int64) error { return c.number(uint64(v)) }

// Float adds a number.
func (c *ColumnWriter) Float(v float32) error { return c.number(uint64(math.Float32bits(v))) }

// Double adds a number.
func (c *ColumnWriter) Double(v float64) error { return c.number(math.Float64bits(v)) }

// bound extends the bounds to a value, which is given by its bits.
func (c *ColumnWriter) bound(v uint64) {
	sign := uint64(1) << (8*c.width - 1)
	switch p := c.schema.Physical; {
	case c.schema.Meaning == Unsigned:
		c.bounds.number(v, v)
	case p == Float && math.IsNaN(float64(math.Float32frombits(uint32(v)))), p == Double && math.IsNaN(math.Float64frombits(v)):
	case p == Int32 || p == Int64 || v < sign:
		c.bounds.number(v, v^sign)
	default: // a negative float
		c.bounds.number(v, ^v&(sign-1))
	}
}

// number adds a value by its bits.
func (c *ColumnWriter) number(v uint64) error {
	if c.direct {
		c.bound(v)
		c.values = appendNumber(c.values, v, c.width)
	} else {
		c.indexes = append(c.indexes, c.indexOfNumber(v))
	}
	return c.endRows(1)
}

func (c *ColumnWriter) indexOfNumber(v uint64) uint32 {
	i, fresh := c.entries.number(v)
	if fresh {
		c.bound(v)
	}
	return i
}

func appendNumber(b []byte, v uint64, width int) []byte {
	if width == 4 {
		return binary.LittleEndian.AppendUint32(b, uint32(v))
	}
	return binary.LittleEndian.AppendUint64(b, v)
}

// Text adds the bytes of a value.
func (c *ColumnWriter) Text(v string) error {
	if c.direct {
		c.plainText(v)
	} else {
		c.indexes = append(c.indexes, c.indexOfText(v))
	}
	return c.endRows(1)
}

func (c *ColumnWriter) plainText(v string) {
	c.bounds.text(v)
	if cap(c.values)-len(c.values) < 4+len(v) { // append would grow it in many small steps
		c.values = grow(c.values, 4+len(v))[:len(c.values)]
	}
	if c.schema.Physical == Bytes {
		c.values = binary.LittleEndian.AppendUint32(c.values, uint32(len(v)))
	}
	c.values = append(c.values, v...)
}

func (c *ColumnWriter) indexOfText(v string) uint32 {
	i, fresh := c.entries.text(v)
	if fresh {
		c.bounds.text(v)
	}
	return i
}

// page ends the page in hand, which has some rows.
func (c *ColumnWriter) page() error {
	rows := c.pending
	if rows == 0 {
		return nil
	}
	if len(c.indexes) > 0 && !c.chunk.dictionary && 2*c.entries.n > len(c.indexes) {
		// The first page has hardly a value twice: it is written without the dictionary.
		c.values = slices.Grow(c.values, len(c.entries.bytes))
		for _, i := range c.indexes {
			c.values = append(c.values, c.entries.entry(i)...)
		}
		c.indexes = c.indexes[:0]
		c.direct = true
		c.useless = min(c.useless+1, 8)
		c.untried = c.useless
	}
	b := c.body[:0]
	if c.nested != nil {
		b = c.nested.flush(b)
	} else if c.schema.Optional {
		b = c.appendFlatLevels(b)
	}
	var page []byte
	encoding := int32(encPlain)
	if len(c.indexes) > 0 {
		encoding = encDictionary
		c.chunk.dictionary = true
		c.useless = 0
		width := uint(max(bits.Len32(uint32(c.entries.n-1)), 1))
		b = append(b, byte(width))
		b = appendHybrid(b, c.indexes, width)
		page = b
	} else {
		c.chunk.plain = true
		page = c.values
		if len(b) > 0 {
			b = append(b, c.values...)
			page = b
		}
	}
	c.body = b
	err := c.pack(dataPage, page, func(w *thriftWriter) {
		w.nested(5)
		w.i32(1, int32(rows))
		w.i32(2, encoding)
		w.i32(3, encRLE)
		w.i32(4, encRLE)
		w.end()
	})
	if err != nil {
		return err
	}
	c.levels = c.levels[:0]
	c.indexes = c.indexes[:0]
	c.values = c.values[:0]
	c.pending = 0
	c.truths = 0
	c.direct = c.direct || len(c.entries.bytes) >= maxDictionary
	return nil
}

// pack puts a page behind the others. Its header says how long it is packed, and so is written last, into the room before it.
func (c *ColumnWriter) pack(kind int32, page []byte, kindsOwn func(*thriftWriter)) error {
	out, err := c.codec.pack(c.out.room(headerRoom + s2.MaxEncodedLen(len(page)))[:headerRoom], page)
	if err != nil {
		return err
	}
	w := &thriftWriter{b: c.body[len(c.body):]}
	w.begin()
	w.i32(1, kind)
	w.i32(2, int32(len(page)))
	w.i32(3, int32(len(out)-headerRoom))
	kindsOwn(w)
	w.end()
	from := headerRoom - len(w.b)
	copy(out[from:], w.b)
	c.out.add(out, from)
	c.chunk.unpacked += int64(len(w.b) + len(page))
	return nil
}

// finish writes the chunk, and begins the next one.
func (c *ColumnWriter) finish(f *Writer) (writtenChunk, error) {
	if err := c.page(); err != nil {
		return writtenChunk{}, err
	}
	c.chunk.start = f.at
	if c.chunk.dictionary {
		err := c.pack(dictionaryPage, c.entries.bytes, func(w *thriftWriter) {
			w.nested(7)
			w.i32(1, int32(c.entries.n))
			w.i32(2, encPlain)
			w.end()
		})
		if err != nil {
			return writtenChunk{}, err
		}
		last := len(c.out.pages) - 1 // it comes first in the file
		if err := f.write(c.out.pages[last]); err != nil {
			return writtenChunk{}, err
		}
		c.out.pages = c.out.pages[:last]
	}
	c.chunk.data = f.at
	for _, p := range c.out.pages {
		if err := f.write(p); err != nil {
			return writtenChunk{}, err
		}
	}
	done := c.chunk
	done.packed, done.values = f.at-done.start, c.rows
	done.least, done.greatest = c.bounds.encoded(c)
	c.reset()
	return done, nil
}

// bounds are the least and the greatest value of a chunk.
type bounds struct {
	some             bool
	least, greatest  uint64 // ranks
	leastV, greatV   uint64 // bits
	leastText, great string
	first, last      uint64 // how these begin, see beginning
}

// beginning orders texts by their first eight bytes, as far as these differ.
func beginning(v string) uint64 {
	if len(v) < 8 {
		var word uint64
		for i := range len(v) {
			word |= uint64(v[i]) << (56 - 8*i)
		}
		return word
	}
	return uint64(v[0])<<56 | uint64(v[1])<<48 | uint64(v[2])<<40 | uint64(v[3])<<32 | uint64(v[4])<<24 | uint64(v[5])<<16 | uint64(v[6])<<8 | uint64(v[7])
}

func (b *bounds) number(v, rank uint64) {
	if !b.some || rank < b.least {
		b.least, b.leastV = rank, v
	}
	if !b.some || rank > b.greatest {
		b.greatest, b.greatV = rank, v
	}
	b.some = true
}

func (b *bounds) text(v string) {
	if w := beginning(v); b.first < w && w < b.last {
		return
	}
	if !b.some || v < b.leastText {
		b.leastText = strings.Clone(v)
		b.first = beginning(v)
	}
	if !b.some || v > b.great {
		b.great = strings.Clone(v)
		b.last = beginning(v)
	}
	b.some = true
}

// encoded are the bounds as plain values without their length, nil where there are none.
func (b *bounds) encoded(c *ColumnWriter) (least, greatest []byte) {
	switch {
	case c.schema.Meaning == Decimal && c.schema.Physical == Fixed: // their order is not that of their bytes
		return nil, nil
	case !b.some || len(b.leastText) > maxBound || len(b.great) > maxBound:
		return nil, nil
	case c.width == 0:
		return []byte(b.leastText), []byte(b.great)
	}
	// Zeros have a sign, and readers do not look at it: parquet.thrift, TypeDefinedOrder.
	sign := uint64(1) << (8*c.width - 1)
	if p := c.schema.Physical; p == Float || p == Double {
		if b.leastV == 0 {
			b.leastV = sign
		}
		if b.greatV == sign {
			b.greatV = 0
		}
	}
	return appendNumber(nil, b.leastV, c.width), appendNumber(nil, b.greatV, c.width)
}
