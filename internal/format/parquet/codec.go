package parquet

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"sync"

	"github.com/andybalholm/brotli"
	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/s2"
	"github.com/klauspost/compress/zstd"

	"github.com/weirflow/weir/internal/base/blockcodec"
	"github.com/weirflow/weir/internal/base/kernel"
)

// Codec is how pages are packed.
type Codec int32

// The codecs, by their numbers in parquet.thrift.
const (
	Uncompressed Codec = 0
	Snappy       Codec = 1
	Gzip         Codec = 2
	Brotli       Codec = 4
	lz4Hadoop    Codec = 5
	Zstd         Codec = 6
	LZ4          Codec = 7
)

func (c Codec) String() string {
	names := map[Codec]string{Uncompressed: "none", Snappy: "Snappy", Gzip: "gzip", 3: "LZO", Brotli: "Brotli", lz4Hadoop: "LZ4", Zstd: "Zstandard", LZ4: "LZ4_RAW"}
	if n := names[c]; n != "" {
		return n
	}
	return fmt.Sprintf("number %d", int32(c))
}

// zstdWriter is shared, because it keeps its tables between calls.
var zstdWriter = sync.OnceValue(func() *zstd.Encoder {
	e, err := zstd.NewWriter(nil, zstd.WithEncoderConcurrency(0))
	if err != nil {
		panic(fmt.Sprintf("parquet: a Zstandard encoder with fixed options: %v", err))
	}
	return e
})

// unpack puts what src holds into dst, which has the length that it must have.
func (c Codec) unpack(dst, src []byte) error {
	n, err := 0, error(nil)
	switch c {
	case Uncompressed:
		n = copy(dst, src)
		if len(src) != len(dst) {
			n = len(src)
		}
	case Snappy:
		n, err = kernel.Snappy(dst, src)
	case Zstd:
		n, err = blockcodec.Zstd.Decompress(dst, src)
	case Gzip:
		var r *gzip.Reader
		if r, err = gzip.NewReader(bytes.NewReader(src)); err == nil {
			n, err = fill(dst, r)
		}
	case Brotli:
		n, err = fill(dst, brotli.NewReader(bytes.NewReader(src)))
	case LZ4:
		n, err = blockcodec.LZ4.Decompress(dst, src)
	case lz4Hadoop:
		n, err = unpackHadoop(dst, src)
	default:
		return fmt.Errorf("%w: the codec %s", ErrUnsupported, c)
	}
	if err != nil {
		return fmt.Errorf("%w: a page compressed with %s: %w", ErrDamaged, c, err)
	}
	if n != len(dst) {
		return fmt.Errorf("%w: a page compressed with %s has %d bytes, expected %d", ErrDamaged, c, n, len(dst))
	}
	return nil
}

// fill reads dst from r, which must end there.
func fill(dst []byte, r io.Reader) (int, error) {
	n, err := io.ReadFull(r, dst)
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return n, nil // the length is wrong, and the caller says so
	}
	if err != nil {
		return n, err
	}
	if more, err := io.CopyN(io.Discard, r, 1); more > 0 || !errors.Is(err, io.EOF) {
		return n + int(more), nil
	}
	return n, nil
}

// unpackHadoop reads the codec LZ4 of older files, which Hadoop's BlockCompressorStream wrote:
//
//	{bytes unpacked | {bytes packed | an LZ4 block}...}...
//
// with numbers of 4 bytes, big-endian; or, of early versions of parquet-cpp, one bare block (Compression.md, "LZ4").
func unpackHadoop(dst, src []byte) (int, error) {
	if unpackFrames(dst, src) {
		return len(dst), nil
	}
	return blockcodec.LZ4.Decompress(dst, src)
}

// unpackFrames is false for what Hadoop did not write, or not with the length of dst.
func unpackFrames(dst, src []byte) bool {
	for len(src) >= 4 {
		part := dst[:min(uint32(len(dst)), binary.BigEndian.Uint32(src))]
		dst, src = dst[len(part):], src[4:]
		for len(part) > 0 {
			if len(src) < 4 || uint64(binary.BigEndian.Uint32(src)) > uint64(len(src)-4) {
				return false
			}
			end := 4 + int(binary.BigEndian.Uint32(src))
			n, err := blockcodec.LZ4.Decompress(part, src[4:end])
			if err != nil || n == 0 {
				return false
			}
			part, src = part[n:], src[end:]
		}
	}
	return len(dst) == 0 && len(src) == 0
}

// pack appends what src is packed to.
func (c Codec) pack(dst, src []byte) ([]byte, error) {
	switch c {
	case Uncompressed:
		return append(dst, src...), nil
	case Snappy:
		if !shrinks(src) {
			return appendLiteral(dst, src), nil
		}
		at := len(dst)
		dst = grow(dst, s2.MaxEncodedLen(len(src)))
		// The better way takes several times as long, and makes texts a little smaller: for that there is Zstandard.
		return dst[:at+len(s2.EncodeSnappy(dst[at:], src))], nil
	case Zstd:
		return zstdWriter().EncodeAll(src, dst), nil
	case Gzip:
		b := bytes.NewBuffer(dst)
		w := gzip.NewWriter(b)
		if _, err := w.Write(src); err != nil {
			return nil, err
		}
		if err := w.Close(); err != nil {
			return nil, err
		}
		return b.Bytes(), nil
	}
	return nil, fmt.Errorf("%w: writing with the codec %s", ErrUnsupported, c)
}

// sampled is how much of a page tells whether it is worth packing.
const sampled = 64 << 10

// shrinks reports whether Snappy makes less of a page: of identifiers or what is packed already it makes nothing, and
// takes longer for that than all else.
func shrinks(src []byte) bool {
	if len(src) < 4*sampled {
		return true
	}
	from := (len(src) - sampled) / 2
	n := s2.EstimateBlockSize(src[from : from+sampled])
	return n >= 0 && n < sampled/16*15
}

// appendLiteral writes what Snappy makes of bytes in which nothing repeats: their number, and one literal
// (snappy's format_description.txt, 2.1), with its length in four bytes.
func appendLiteral(dst, src []byte) []byte {
	dst = grow(dst, binary.MaxVarintLen32+5+len(src))[:len(dst)]
	dst = binary.AppendUvarint(dst, uint64(len(src)))
	dst = binary.LittleEndian.AppendUint32(append(dst, 63<<2), uint32(len(src)-1))
	return append(dst, src...)
}

// grow makes b longer by n bytes of any content.
func grow(b []byte, n int) []byte {
	if cap(b)-len(b) < n {
		b = append(make([]byte, 0, max(2*cap(b), len(b)+n)), b...)
	}
	return b[:len(b)+n]
}
