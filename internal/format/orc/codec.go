package orc

import (
	"bytes"
	"errors"
	"io"
	"sync"

	"github.com/andybalholm/brotli"

	"github.com/weirflow/weir/internal/base/blockcodec"
	"github.com/weirflow/weir/internal/base/kernel"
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
	errBlockSize  = errors.New("it exceeds the compression block size")
)

// decompress decodes d.compressed into dst, which is longer than a block by slack, and returns the number of bytes.
func (d *decompressor) decompress(c codec, dst []byte) (int, error) {
	src := d.compressed
	switch c {
	case zlibCodec: // It is raw DEFLATE, without zlib's header.
		return d.inflater.inflate(dst, src)
	case snappyCodec:
		return kernel.Snappy(dst, src)
	case lzoCodec:
		return decodeLZO(dst, src)
	case lz4Codec:
		return blockcodec.LZ4.Decompress(dst, src)
	case zstdCodec:
		return blockcodec.Zstd.Decompress(dst, src)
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
