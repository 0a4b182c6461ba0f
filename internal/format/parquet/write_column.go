package parquet

import (
	"encoding/binary"
	"math"
	"math/bits"
	"strings"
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
	out     []byte // pages that are packed, with gaps between them
	pages   []span // of out
	chunk   writtenChunk
	entries dictionary
	direct  bool // what follows is not put into the dictionary
	bounds  bounds

	// useless is in how many row groups one after the other a dictionary was of no use: as many, up to 8, are written
	// without trying. untried is how many of these are left.
	useless, untried int

	// Of the page.
	levels  []uint32 // of optional columns: 1 where a row has a value
	filled  int      // rows with a value
	indexes []uint32 // into the dictionary
	values  []byte   // plain, where there are no indexes
	truths  int      // bits of values that are taken

	body []byte
}

// span is a part of a slice.
type span struct{ from, to int }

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
	c.out = c.out[:0]
	c.pages = c.pages[:0]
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
	return int64(len(c.out) + len(c.values) + 4*len(c.indexes) + len(c.entries.bytes))
}

// row ends a row, and the page if it is full.
func (c *ColumnWriter) row(level uint32) error {
	c.rows++
	c.chunk.nulls += 1 - int64(level)
	c.filled += int(level)
	n := c.filled
	if c.schema.Optional {
		c.levels = append(c.levels, level)
		n = len(c.levels)
	}
	if n >= pageRows || len(c.values) >= pageBytes || !c.direct && len(c.entries.bytes) >= maxDictionary {
		return c.page(n)
	}
	return nil
}

// Null adds a row without a value.
func (c *ColumnWriter) Null() error { return c.row(0) }

// Bool adds a truth value.
func (c *ColumnWriter) Bool(v bool) error {
	if c.truths&7 == 0 {
		c.values = append(c.values, 0)
	}
	if v {
		c.values[len(c.values)-1] |= 1 << (c.truths & 7)
	}
	c.truths++
	return c.row(1)
}

// Int32 adds a number.
func (c *ColumnWriter) Int32(v int32) error {
	if c.schema.Meaning == Unsigned {
		return c.number(uint64(uint32(v)), uint64(uint32(v)))
	}
	return c.number(uint64(uint32(v)), uint64(v)^1<<63)
}

// Int64 adds a number.
func (c *ColumnWriter) Int64(v int64) error {
	if c.schema.Meaning == Unsigned {
		return c.number(uint64(v), uint64(v))
	}
	return c.number(uint64(v), uint64(v)^1<<63)
}

// Float adds a number.
func (c *ColumnWriter) Float(v float32) error {
	return c.number(uint64(math.Float32bits(v)), rankOf(float64(v)))
}

// Double adds a number.
func (c *ColumnWriter) Double(v float64) error { return c.number(math.Float64bits(v), rankOf(v)) }

// noRank is that of what is neither more nor less than anything.
const noRank = math.MaxUint64

// rankOf orders floats as unsigned numbers.
func rankOf(v float64) uint64 {
	b := math.Float64bits(v)
	switch {
	case v != v:
		return noRank
	case b>>63 == 1:
		return ^b
	}
	return b | 1<<63
}

// number adds a value by its bits. rank orders the values of the column.
func (c *ColumnWriter) number(v, rank uint64) error {
	if c.direct {
		c.bounds.number(v, rank)
		c.values = appendNumber(c.values, v, c.width)
		return c.row(1)
	}
	i, fresh := c.entries.number(v)
	if fresh {
		c.bounds.number(v, rank)
	}
	c.indexes = append(c.indexes, i)
	return c.row(1)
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
		c.bounds.text(v)
		if c.schema.Physical == Bytes {
			c.values = binary.LittleEndian.AppendUint32(c.values, uint32(len(v)))
		}
		c.values = append(c.values, v...)
		return c.row(1)
	}
	i, fresh := c.entries.text(v)
	if fresh {
		c.bounds.text(v)
	}
	c.indexes = append(c.indexes, i)
	return c.row(1)
}

// page ends the page in hand, which has some rows.
func (c *ColumnWriter) page(rows int) error {
	if rows == 0 {
		return nil
	}
	if len(c.indexes) > 0 && !c.chunk.dictionary && 2*c.entries.n > len(c.indexes) {
		// The first page has hardly a value twice: it is written without the dictionary.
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
		b = appendLevels(b, c.levels, 1)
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
	c.filled = 0
	c.truths = 0
	c.direct = c.direct || len(c.entries.bytes) >= maxDictionary
	return nil
}

// pack puts a page behind the others. Its header says how long it is packed, and so is written last, into the room before it.
func (c *ColumnWriter) pack(kind int32, page []byte, kindsOwn func(*thriftWriter)) (err error) {
	body := len(c.out) + headerRoom
	if c.out, err = c.codec.pack(grow(c.out, headerRoom), page); err != nil {
		return err
	}
	w := &thriftWriter{b: c.body[len(c.body):]}
	w.begin()
	w.i32(1, kind)
	w.i32(2, int32(len(page)))
	w.i32(3, int32(len(c.out)-body))
	kindsOwn(w)
	w.end()
	from := body - len(w.b)
	copy(c.out[from:], w.b)
	c.pages = append(c.pages, span{from, len(c.out)})
	c.chunk.unpacked += int64(len(w.b) + len(page))
	return nil
}

// finish writes the chunk, and begins the next one.
func (c *ColumnWriter) finish(f *Writer) (writtenChunk, error) {
	rows := c.filled
	if c.schema.Optional {
		rows = len(c.levels)
	}
	if err := c.page(rows); err != nil {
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
		last := len(c.pages) - 1 // it comes first in the file
		if err := f.write(c.out[c.pages[last].from:]); err != nil {
			return writtenChunk{}, err
		}
		c.pages = c.pages[:last]
	}
	c.chunk.data = f.at
	for _, p := range c.pages {
		if err := f.write(c.out[p.from:p.to]); err != nil {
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
		return binary.BigEndian.Uint64(append([]byte(v), make([]byte, 8)...))
	}
	return uint64(v[0])<<56 | uint64(v[1])<<48 | uint64(v[2])<<40 | uint64(v[3])<<32 | uint64(v[4])<<24 | uint64(v[5])<<16 | uint64(v[6])<<8 | uint64(v[7])
}

func (b *bounds) number(v, rank uint64) {
	if rank == noRank {
		return
	}
	if !b.some || rank < b.least {
		b.least, b.leastV = rank, v
	}
	if !b.some || rank > b.greatest {
		b.greatest, b.greatV = rank, v
	}
	b.some = true
}

func (b *bounds) text(v string) {
	if len(v) >= 8 {
		if w := beginning(v); b.first < w && w < b.last {
			return
		}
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
