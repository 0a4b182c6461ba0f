// Package blockcodec compresses and decompresses blocks of bytes whose uncompressed size the caller stores or bounds.
//
// Invariant: the caller's buffer bounds the output of decompression, whatever size the input declares.
//
// All functions may be called from any goroutine, and none starts one.
package blockcodec

import (
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/klauspost/compress/s2"
	"github.com/klauspost/compress/zstd"
	"github.com/pierrec/lz4/v4"
)

// Codec is a compression algorithm. Spill files and shuffle frames store its number.
type Codec uint8

// The codecs. For records with strings, LZ4 leaves a quarter of the bytes, S2 a third and Zstd a seventh.
const (
	None Codec = iota
	// LZ4 is the block format, without a frame.
	LZ4
	// S2 also decompresses Snappy blocks.
	S2
	// Zstd compresses at its fastest level, without a checksum.
	Zstd
)

// String returns "none", "lz4", "s2" or "zstd".
func (c Codec) String() string {
	if c > Zstd {
		return fmt.Sprintf("compression(%d)", uint8(c))
	}
	return [...]string{"none", "lz4", "s2", "zstd"}[c]
}

var (
	lz4Compressors = sync.Pool{New: func() any { return new(lz4.Compressor) }}
	zstdEncoder    = sync.OnceValues(func() (*zstd.Encoder, error) {
		return zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderCRC(false))
	})
	zstdDecoder = sync.OnceValues(func() (*zstd.Decoder, error) {
		return zstd.NewReader(nil, zstd.WithDecoderConcurrency(0), zstd.WithDecodeAllCapLimit(true))
	})

	errCodec    = errors.New("the supported codecs are lz4, s2 and zstd")
	errTooLarge = errors.New("it is larger than the size that was declared for it")
)

// Append appends the compressed form of src to dst.
func (c Codec) Append(dst, src []byte) ([]byte, error) {
	at := len(dst)
	switch c {
	case LZ4:
		dst = slices.Grow(dst, lz4.CompressBlockBound(len(src))) // With this capacity, any input can be compressed.
		compressor := lz4Compressors.Get().(*lz4.Compressor)
		defer lz4Compressors.Put(compressor)
		n, err := compressor.CompressBlock(src, dst[at:cap(dst)])
		return dst[:at+n], err
	case S2:
		dst = slices.Grow(dst, s2.MaxEncodedLen(len(src)))
		return dst[:at+len(s2.Encode(dst[at:cap(dst)], src))], nil
	case Zstd:
		encoder, err := zstdEncoder()
		if err != nil {
			return dst, err
		}
		return encoder.EncodeAll(src, dst), nil
	}
	return dst, errCodec
}

// Decompress decompresses src into dst, and returns the number of bytes. It fails if they do not fit.
func (c Codec) Decompress(dst, src []byte) (int, error) {
	if dst == nil {
		dst = []byte{} // The LZ4 library crashes on a nil destination.
	}
	switch c {
	case LZ4:
		return lz4.UncompressBlock(src, dst)
	case S2:
		n, err := s2.DecodedLen(src)
		if err != nil {
			return 0, err
		}
		if n > len(dst) {
			return 0, errTooLarge
		}
		_, err = s2.Decode(dst, src)
		return n, err
	case Zstd:
		decoder, err := zstdDecoder()
		if err != nil {
			return 0, err
		}
		out, err := decoder.DecodeAll(src, dst[:0:len(dst)])
		if err != nil {
			return 0, err
		}
		if len(out) > len(dst) {
			return 0, errTooLarge
		}
		if len(out) > 0 && &out[0] != &dst[0] {
			copy(dst, out)
		}
		return len(out), nil
	}
	return 0, errCodec
}
