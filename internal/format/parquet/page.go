package parquet

import (
	"encoding/binary"
	"fmt"
	"math/bits"
)

// pageHeader is what stands before a page.
type pageHeader struct {
	kind             int32
	unpacked, packed int32
	values, nulls    int32
	encoding         int32
	levels           int32 // encoding of those of definition
	repeats          int32 // encoding of those of repetition
	// Of the second version: the lengths of levels, which are not packed with the rest.
	repetition, definition int32
	bare                   bool // values are not packed
	statistics             statistics
}

// indexed reports whether values are places in the dictionary.
func (h *pageHeader) indexed() bool {
	return h.encoding == encDictionary || h.encoding == encPlainDictionary
}

// The kinds of pages, and the encodings of values, by their numbers in parquet.thrift.
const (
	dataPage       = 0
	dictionaryPage = 2
	dataPage2      = 3

	encPlain           = 0
	encPlainDictionary = 2
	encRLE             = 3
	encBitPacked       = 4
	encDelta           = 5
	encDeltaLength     = 6
	encDeltaBytes      = 7
	encDictionary      = 8
	encSplit           = 9
)

// header reads the next page's.
func (c *Column) header() (h pageHeader, err error) {
	for try := 512; ; try *= 8 {
		b, err := c.window(try)
		if err != nil {
			return h, err
		}
		r := &thriftReader{b: b}
		h = parseHeader(r)
		if r.err == nil {
			c.buf = c.buf[r.at:]
			break
		}
		if len(b) < try || try > maxHeader {
			return h, r.err
		}
	}
	if h.unpacked < 0 || h.packed < 0 || h.values < 0 || int64(h.packed) > int64(len(c.buf))+c.end-c.at {
		return h, fmt.Errorf("%w: a page of %d bytes, %d uncompressed, with %d values, where %d bytes are left", ErrDamaged, h.packed, h.unpacked, h.values, int64(len(c.buf))+c.end-c.at)
	}
	if h.unpacked > maxPage || h.packed > maxPage {
		return h, fmt.Errorf("%w: a page of %d bytes, above the limit of %d MB", ErrUnsupported, max(h.unpacked, h.packed), maxPage>>20)
	}
	return h, nil
}

func parseHeader(r *thriftReader) (h pageHeader) {
	h.kind = -1
	r.fields(thriftStruct, func(id int16, typ byte) {
		switch id {
		case 1:
			h.kind = r.int32(typ)
		case 2:
			h.unpacked = r.int32(typ)
		case 3:
			h.packed = r.int32(typ)
		case 5, 7, 8: // a data page, a dictionary, a data page of the second version
			parsePage(r, typ, id, &h)
		default:
			r.skip(typ)
		}
	})
	return h
}

func parsePage(r *thriftReader, typ byte, kind int16, h *pageHeader) {
	r.fields(typ, func(id int16, typ byte) {
		switch {
		case id == 1:
			h.values = r.int32(typ)
		case id == 2 && kind != 8 || id == 4 && kind == 8:
			h.encoding = r.int32(typ)
		case id == 3 && kind == 5:
			h.levels = r.int32(typ)
		case id == 4 && kind == 5:
			h.repeats = r.int32(typ)
		case id == 2:
			h.nulls = r.int32(typ)
		case id == 5 && kind == 8:
			h.definition = r.int32(typ)
		case id == 6 && kind == 8:
			h.repetition = r.int32(typ)
		case id == 7 && kind == 8:
			h.bare = !r.bool(typ)
		case id == 5 && kind == 5 || id == 8 && kind == 8:
			h.statistics = parseStatistics(r, typ)
		default:
			r.skip(typ)
		}
	})
}

// peek finds the next page with rows.
func (c *Column) peek() error {
	for !c.ahead {
		h, err := c.header()
		if err != nil {
			return err
		}
		c.head = h
		switch h.kind {
		case dictionaryPage:
			c.bookHead = h
			c.bookAt = c.offset()
			c.pass()
			if c.memory == nil { // The window is likely to have it now.
				if err := c.readDictionary(); err != nil {
					return err
				}
			}
		case dataPage, dataPage2:
			if int64(h.values) > c.rows {
				return fmt.Errorf("%w: a page has %d rows, and %d are left", ErrDamaged, h.values, c.rows)
			}
			c.ahead = true
			if h.values == 0 {
				c.pass()
			}
		default: // an index, or what a later version has
			c.pass()
		}
	}
	return nil
}

// pass leaves out the page whose header was read.
func (c *Column) pass() {
	if n := int(c.head.packed); n <= len(c.buf) {
		c.buf = c.buf[n:]
	} else {
		c.at += int64(n - len(c.buf))
		c.buf = nil
	}
	if c.ahead {
		c.rows -= int64(c.head.values)
		c.ahead = false
		c.count++
	}
}

// begin takes the page that peek has found in hand.
func (c *Column) begin() error {
	h := c.head
	at := c.offset()
	c.pass()
	if h.indexed() {
		if err := c.readDictionary(); err != nil {
			return err
		}
	}
	apart := int64(0)
	if h.kind == dataPage2 {
		apart = int64(h.repetition) + int64(h.definition)
		if h.repetition < 0 || h.definition < 0 || apart > int64(min(h.packed, h.unpacked)) {
			return fmt.Errorf("%w: levels of %d bytes in a page of %d", ErrDamaged, apart, h.packed)
		}
	}
	c.stream = nil
	if c.streams(&h) {
		return c.beginStream(&h, at, int(apart))
	}
	body := Resize(c.memory, &c.page, int(h.unpacked))
	err := c.readPage(body, &h, at, int(apart))
	if err != nil {
		return err
	}
	var repetitions, levels []byte
	if h.kind == dataPage2 {
		repetitions, levels, body = body[:h.repetition], body[h.repetition:apart], body[apart:]
	}
	if c.nested != nil {
		body, err = c.nested.findLevels(&h, [2][]byte{repetitions, levels}, body)
	} else {
		body, err = c.findLevels(&h, levels, body)
	}
	if err != nil {
		return err
	}
	if h.indexed() {
		c.decode = nil
		c.places = hybrid{}
		if len(body) > 0 { // else no row has a value
			c.places, err = newHybrid(body[1:], uint(body[0]))
		}
	} else {
		c.decode, err = c.decoderOf(&h, body)
	}
	if err != nil {
		return err
	}
	c.left = int(h.values)
	return nil
}

// readPage reads and decompresses the page at an offset of the file. Its first bytes, as many as apart, are not compressed.
func (c *Column) readPage(dst []byte, h *pageHeader, at int64, apart int) error {
	// A page without values may have no bytes where its codec would write some.
	if h.bare || c.codec == Uncompressed || int(h.packed) == apart && len(dst) == apart {
		if h.packed != h.unpacked {
			return fmt.Errorf("%w: a page has %d bytes, expected %d", ErrDamaged, h.packed, h.unpacked)
		}
		return c.read(dst, at)
	}
	src := Resize(c.memory, &c.scratch.compressed, int(h.packed))
	if err := c.read(src, at); err != nil {
		return err
	}
	if dst == nil { // the LZ4 library crashes on a nil destination
		dst = []byte{}
	}
	copy(dst, src[:apart])
	return c.codec.unpack(dst[apart:], src[apart:])
}

// findLevels finds the levels of a page, and returns what is behind them.
func (c *Column) findLevels(h *pageHeader, levels, body []byte) ([]byte, error) {
	if !c.schema.Optional {
		return body, nil
	}
	var err error
	if h.kind == dataPage2 {
		c.levels, err = newHybrid(levels, 1)
		return body, err
	}
	if h.levels == encBitPacked { // the highest bit first: Encodings.md, "Bit-packed (Deprecated)"
		n := (int(h.values) + 7) / 8
		if n > len(body) {
			return nil, fmt.Errorf("%w: levels are truncated", ErrDamaged)
		}
		turned := make([]byte, n)
		for i, b := range body[:n] {
			turned[i] = bits.Reverse8(b)
		}
		c.levels = hybrid{b: turned, width: 1, packed: true, left: int(h.values)}
		return body[n:], nil
	}
	levels, body, err = prefixed(body)
	if err == nil {
		c.levels, err = newHybrid(levels, 1)
	}
	return body, err
}

// prefixed divides b behind the part whose length it begins with.
func prefixed(b []byte) (part, rest []byte, err error) {
	if len(b) < 4 {
		return nil, nil, fmt.Errorf("%w: a length is missing", ErrDamaged)
	}
	n := binary.LittleEndian.Uint32(b)
	if uint64(n) > uint64(len(b)-4) {
		return nil, nil, fmt.Errorf("%w: %d bytes where %d are left", ErrDamaged, n, len(b)-4)
	}
	return b[4 : 4+n], b[4+n:], nil
}

// readDictionary reads the dictionary page that peek has passed, if there is one.
func (c *Column) readDictionary() error {
	if c.bookAt == 0 {
		return nil
	}
	h := &c.bookHead
	if h.encoding != encPlain && h.encoding != encPlainDictionary {
		return fmt.Errorf("%w: a dictionary with the encoding %d", ErrUnsupported, h.encoding)
	}
	if h.values > h.unpacked+1 || c.schema.Physical == Bytes && h.values > h.unpacked/4 {
		return fmt.Errorf("%w: a dictionary of %d values in %d bytes", ErrDamaged, h.values, h.unpacked)
	}
	buffer := &c.scratch.dictionary
	if c.schema.Physical == Bytes || c.schema.Physical == Fixed { // Texts are parts of it.
		buffer = &c.book
	}
	p := plain{b: Resize(c.memory, buffer, int(h.unpacked)), schema: c.schema}
	if err := c.readPage(p.b, h, c.bookAt, 0); err != nil {
		return err
	}
	c.bookAt = 0
	c.entries = int(h.values)
	c.bookValues.resize(c.memory, c.schema.Physical, c.entries+1)
	c.bookValues.clearLast()
	c.dictionary = new(c.bookValues)
	return p.decode(c.dictionary, c.entries)
}
