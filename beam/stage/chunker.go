package stage

import (
	"fmt"

	"github.com/weirflow/weir/beam/coder"
)

// How large a chunk becomes. It is what a stage gets at once, so it is far below what a
// bundle may have.
const (
	chunkBytes = 64 << 10
	chunkCount = 1000
	// elementBytes bounds one element: it lies in one piece in each of several processes.
	elementBytes = 256 << 20
)

// chunker cuts a stream of bytes, which comes in pieces of any length, between elements.
type chunker struct {
	coder *coder.Coder // of whole elements
	// rest is the beginning of an element, of which the end is yet to come.
	rest []byte
	// dropped counts elements in no window, which nobody gets.
	dropped int64
}

// add takes the next piece, which is the chunker's from now on, and calls emit for the chunks
// that are whole. Elements that lie in one piece are not copied.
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
			// It may be cut off here, or be nonsense: at the end it is known which.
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
	// What is behind data may be another stream's: the next append must not write there.
	c.rest = data[at:len(data):len(data)]
	return nil
}

// end says whether the stream ended behind an element.
func (c *chunker) end() error {
	if len(c.rest) == 0 {
		return nil
	}
	_, err := c.coder.Skip(c.rest)
	return fmt.Errorf("the last %d bytes are not an element of %s: %w", len(c.rest), c.coder, err)
}
