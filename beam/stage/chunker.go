package stage

import (
	"fmt"

	"github.com/weirflow/weir/beam/coder"
)

// The size limits of a chunk. A stage takes a chunk as a unit, so they are far below the limits of a bundle.
const (
	chunkBytes = 64 << 10
	chunkCount = 1000
	// elementBytes limits one element, which several processes must each hold in a contiguous buffer.
	elementBytes = 256 << 20
)

// chunker splits a byte stream, which arrives in pieces of any length, at element boundaries.
type chunker struct {
	coder *coder.Coder // the windowed value coder
	// rest is the start of an incomplete element.
	rest []byte
	// dropped counts the elements that were dropped because they are in no window.
	dropped int64
}

// add takes ownership of the next piece, and calls emit for each chunk of complete elements. It does not copy elements
// that lie within one piece.
func (c *chunker) add(data []byte, emit func(Chunk)) error {
	if len(c.rest) > 0 {
		data = append(c.rest, data...)
		c.rest = nil
	}
	from := 0
	at := 0
	count := int32(0)
	for at < len(data) {
		n, err := c.coder.Skip(data[at:])
		if err != nil {
			// The element is incomplete or malformed. The end of the stream shows which.
			break
		}
		if n == 0 {
			return fmt.Errorf("an element of %s has no bytes", c.coder)
		}
		if c.coder.Windowless(data[at:]) {
			if count > 0 {
				emit(Chunk{Data: data[from:at:at], Count: count})
			}
			c.dropped++
			at += n
			from = at
			count = 0
			continue
		}
		at += n
		count++
		if count == chunkCount || at-from >= chunkBytes {
			emit(Chunk{Data: data[from:at:at], Count: count})
			from = at
			count = 0
		}
	}
	if count > 0 {
		emit(Chunk{Data: data[from:at:at], Count: count})
	}
	if at == len(data) {
		return nil
	}
	if len(data)-at > elementBytes {
		return fmt.Errorf("an element of %s is malformed or larger than %d bytes: use smaller elements", c.coder, elementBytes)
	}
	// Clip the capacity: the bytes after data may belong to another stream, and the next append must not overwrite them.
	c.rest = data[at:len(data):len(data)]
	return nil
}

// end returns an error unless the stream ended at an element boundary.
func (c *chunker) end() error {
	if len(c.rest) == 0 {
		return nil
	}
	_, err := c.coder.Skip(c.rest)
	return fmt.Errorf("the last %d bytes are not an element of %s: %w", len(c.rest), c.coder, err)
}
