package parquet

import (
	"encoding/binary"
	"fmt"
	"math"

	"github.com/weirflow/weir/internal/base/kernel"
)

const (
	// minStreamed is the size from which on a page is streamed.
	minStreamed = 256 << 10
	// streamStep is how much is decompressed at once, at least, and streamRead how much is read for it, at most.
	streamStep = 128 << 10
	streamRead = 128 << 10
	// snappyHistory is how far back the copies of most Snappy encoders reach.
	snappyHistory = 64 << 10
	// snappySlack exceeds the size of an element other than a long literal, both compressed and not.
	snappySlack = 256
)

// pageStream reads a large PLAIN page piece by piece. Some writers put a whole column chunk into one page, whose
// megabytes would have left the CPU's cache before they are decoded, and of which a scan may need only the beginning.
//
//	Column.page    | history | plain.b, not decoded yet | unused |
//	                                                    ^ written
//
// A page with a copy from before the history, or with invalid data, is decompressed as a whole after all.
type pageStream struct {
	plain
	head  pageHeader
	start int64 // of the page in the file
	apart int   // the bytes of levels that are not compressed

	at, end int64 // the part of the file that has not been decompressed
	left    int   // its size when it is
	literal int   // the bytes at its beginning that need no decompression
	written int
	rowSize int // the bytes that a string is expected to take
}

// streams reports whether a page is read through a [pageStream].
func (c *Column) streams(h *pageHeader) bool {
	if !c.inPlace || c.wholePages || h.encoding != encPlain || h.unpacked < minStreamed || h.levels == encBitPacked && c.schema.Optional {
		return false
	}
	if c.width() == 0 && c.schema.Physical != Bytes {
		return false
	}
	if h.bare || c.codec == Uncompressed {
		return h.packed == h.unpacked
	}
	return c.codec == Snappy && kernel.Accelerated()
}

// beginStream reads the levels of the page at an offset of the file.
func (c *Column) beginStream(h *pageHeader, at int64, apart int) (err error) {
	s := &pageStream{plain: plain{schema: c.schema}, head: *h, start: at, apart: apart,
		at: at + int64(apart), end: at + int64(h.packed), left: int(h.unpacked) - apart, rowSize: int(h.unpacked / h.values)}
	c.stream = s
	c.decode = &s.plain
	c.left = int(h.values)
	if h.bare || c.codec == Uncompressed {
		s.literal = s.left
	} else if err := c.skipSnappyLength(); err != nil {
		return err
	}
	switch {
	case !c.schema.Optional:
	case h.kind == dataPage2:
		err = c.read(Resize(c.memory, &c.levelBytes, int(h.definition)), at+int64(h.repetition))
	default:
		err = c.copyLevels()
	}
	c.levels = hybrid{b: c.levelBytes, width: 1}
	return err
}

// skipSnappyLength checks the length with which a Snappy block begins.
func (c *Column) skipSnappyLength() error {
	s := c.stream
	b := Resize(c.memory, &c.scratch.compressed, int(min(binary.MaxVarintLen32, s.end-s.at)))
	if err := c.read(b, s.at); err != nil {
		return err
	}
	size, n := binary.Uvarint(b)
	if n <= 0 || size != uint64(s.left) {
		return fmt.Errorf("%w: a page compressed with %s has %d bytes, expected %d", ErrDamaged, c.codec, size, s.left)
	}
	s.at += int64(n)
	return nil
}

// copyLevels moves the levels with which a page of the first version begins out of the stream.
func (c *Column) copyLevels() error {
	s := c.stream
	if err := c.provide(4); err != nil {
		return err
	}
	if err := c.provide(4 + int64(binary.LittleEndian.Uint32(s.b))); err != nil {
		return err
	}
	levels, rest, err := prefixed(s.b)
	copy(Resize(c.memory, &c.levelBytes, len(levels)), levels)
	s.b = rest
	return err
}

// streamTexts fills dst with the next strings.
func (c *Column) streamTexts(dst []string) error {
	s := c.stream
	for want := int64(len(dst)) * int64(s.rowSize+s.rowSize/16+1); ; want = 2*int64(len(s.b)) + 1 {
		if err := c.provide(want); err != nil {
			return err
		}
		n, size := splitTexts(dst, s.b)
		if n == len(dst) {
			s.b = s.b[size:]
			s.rowSize = (3*s.rowSize + size/n + 3) / 4
			return nil
		} else if s.left == 0 {
			return errShort
		}
	}
}

// provide makes the stream have n bytes that are not decoded, or all that remain. It may move them.
func (c *Column) provide(n int64) error {
	s := c.stream
	unread := len(s.b)
	if int64(unread) >= n || s.left == 0 {
		return nil
	}
	more := int(min(max(n-int64(unread), streamStep), int64(s.left)))
	kept := c.page[max(s.written-max(unread, snappyHistory), 0):s.written]
	size := len(kept) + min(more+snappySlack, s.left)
	if cap(c.page) < size {
		kept = append(Resize(c.memory, &c.scratch.compressed, len(kept))[:0], kept...)
		Resize(c.memory, &c.page, max(size, snappyHistory+streamStep+snappySlack))
	}
	c.page = c.page[:size]
	s.written = copy(c.page, kept)
	remaining := unread + s.left
	for s.written < len(kept)+more {
		if valid, err := c.decompressMore(); err != nil {
			return err
		} else if !valid {
			return c.abandonStream(remaining)
		}
	}
	s.b = c.page[len(kept)-unread : s.written]
	return nil
}

// decompressMore advances the stream, and reports whether it could.
func (c *Column) decompressMore() (valid bool, err error) {
	s := c.stream
	room := len(c.page) - s.written
	read := min(s.literal, room)
	written := s.written + read
	if s.literal > 0 {
		err = c.read(c.page[s.written:written], s.at)
		s.literal -= read
	} else {
		rest := s.end - s.at
		likely := rest * int64(room) / int64(s.left)
		if rest > int64(s.left) { // The page is incompressible, so a long literal is likely, which is read to its place.
			likely = min(likely, headerAhead)
		}
		src := Resize(c.memory, &c.scratch.compressed, int(min(likely+likely/32+snappySlack, streamRead, rest)))
		if err := c.read(src, s.at); err != nil {
			return false, err
		}
		var literal uint64
		written, read, literal = kernel.SnappyElements(c.page, src, s.written)
		s.literal = int(min(literal, math.MaxInt32))
	}
	s.at += int64(read)
	s.left -= written - s.written
	s.written = written
	return read > 0 && s.literal <= min(s.left, int(s.end-s.at)) && (s.left == 0) == (s.at == s.end), err
}

// abandonStream decompresses the whole page, whose last bytes remain to be decoded.
func (c *Column) abandonStream(remaining int) error {
	s := c.stream
	c.wholePages = true
	page := Resize(c.memory, &c.page, int(s.head.unpacked))
	s.b = page[len(page)-remaining:]
	s.left = 0
	return c.readPage(page, &s.head, s.start, s.apart)
}
