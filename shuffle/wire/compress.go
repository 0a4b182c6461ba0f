package wire

import (
	"encoding/binary"
	"slices"

	"github.com/weirflow/weir/internal/base/blockcodec"
)

// Compression is how the bodies of batches are compressed.
type Compression = blockcodec.Codec

// For records with strings, the processor time of a batch rises by 10 % with LZ4, 7 % with S2 and 51 % with Zstd. Packed
// integers do not get smaller.
const (
	None = blockcodec.None
	LZ4  = blockcodec.LZ4
	S2   = blockcodec.S2
	Zstd = blockcodec.Zstd
)

// worthwhile is the size from which a body is compressed.
const worthwhile = 512

// compress overwrites dst with the compressed form of src: the length of src and a block. ok is false if that saves less
// than an eighth.
func compress(c Compression, dst, src []byte) (out []byte, ok bool) {
	if len(src) < worthwhile {
		return dst, false
	}
	dst, err := c.Append(binary.LittleEndian.AppendUint32(dst[:0], uint32(len(src))), src)
	return dst, err == nil && len(dst) <= len(src)-len(src)/8
}

// decompressor reads compressed bodies. It belongs to one goroutine.
type decompressor struct {
	limit int
	buf   []byte
}

// expand returns what was compressed, to be used until the next call.
func (x *decompressor) expand(c Compression, body []byte) ([]byte, error) {
	if len(body) < 4 {
		return nil, protocol("a compressed body of %d bytes", len(body))
	}
	size, block := uint64(binary.LittleEndian.Uint32(body)), body[4:]
	switch {
	case size > uint64(x.limit):
		return nil, protocol("a body of %d bytes, compressed, is larger than the limit of %d", size, x.limit)
	case c > Zstd:
		return nil, protocol("a body with %s", c)
	case c == LZ4 && size > 255*uint64(len(block))+64: // An LZ4 block expands to at most 255 times its size.
		return nil, protocol("a compressed body of %d bytes claims to hold %d", len(body), size)
	}
	x.buf = slices.Grow(x.buf[:0], int(size))[:size]
	n, err := c.Decompress(x.buf, block)
	if err != nil {
		return nil, protocol("a body compressed with %s: %v", c, err)
	}
	if n != len(x.buf) {
		return nil, protocol("a body compressed with %s has %d bytes, expected %d", c, n, size)
	}
	return x.buf, nil
}
