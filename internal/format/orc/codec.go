package orc

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"sync"

	"github.com/andybalholm/brotli"
	"github.com/klauspost/compress/s2"
	"github.com/klauspost/compress/zstd"
	"github.com/pierrec/lz4/v4"
)

// codec is CompressionKind of the specification.
type codec uint64

const (
	uncompressed codec = iota
	zlibCodec
	snappyCodec
	lzoCodec
	lz4Codec
	zstdCodec
	brotliCodec
)

var codecNames = [...]string{"NONE", "ZLIB", "SNAPPY", "LZO", "LZ4", "ZSTD", "BROTLI"}

// decompressor has the memory that is needed only while one chunk is decompressed.
type decompressor struct {
	compressed, scratch []byte
	inflater            inflater
}

var (
	decompressors = sync.Pool{New: func() any { return new(decompressor) }}
	zstdDecoder   = sync.OnceValue(func() *zstd.Decoder {
		d, err := zstd.NewReader(nil, zstd.WithDecoderConcurrency(0), zstd.WithDecodeAllCapLimit(true))
		if err != nil {
			panic(fmt.Sprintf("orc: a Zstandard decoder with fixed options: %v", err))
		}
		return d
	})
	errBlockSize = errors.New("it exceeds the compression block size")
)

// decompress decodes d.compressed into dst, which is longer than a block by slack, and returns the number of bytes.
func (d *decompressor) decompress(c codec, dst []byte) (n int, err error) {
	src := d.compressed
	switch c {
	case zlibCodec: // It is raw DEFLATE, without zlib's header.
		return d.inflater.inflate(dst, src)
	case snappyCodec:
		if n, err = s2.DecodedLen(src); err != nil || n > len(dst) {
			return 0, errors.Join(err, errBlockSize)
		}
		_, err = s2.Decode(dst, src)
		return n, err
	case lzoCodec:
		return decodeLZO(dst, src)
	case lz4Codec:
		return lz4.UncompressBlock(src, dst)
	case zstdCodec:
		out, err := zstdDecoder().DecodeAll(src, dst[:0:len(dst)])
		if len(out) > 0 && &out[0] != &dst[0] {
			copy(dst, out)
		}
		return len(out), err
	}
	return readAll(dst, brotli.NewReader(bytes.NewReader(src)))
}

// readAll reads r to its end. Unlike io.ReadFull, it tells that end from a truncated input.
func readAll(dst []byte, r io.Reader) (n int, _ error) {
	for n < len(dst) {
		k, err := r.Read(dst[n:])
		n += k
		if errors.Is(err, io.EOF) {
			return n, nil
		} else if err != nil {
			return n, err
		}
	}
	return n, errBlockSize
}
