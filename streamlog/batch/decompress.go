package batch

import (
	"bytes"
	"errors"
	"fmt"
	"io"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/snappy"
	"github.com/klauspost/compress/zstd"
	"github.com/pierrec/lz4/v4"
)

// MaxUncompressed is the maximum size of a batch's records after decompression.
const MaxUncompressed = 32 << 20

// Compression codecs, as numbered in a batch's attributes.
const (
	codecNone = iota
	codecGzip
	codecSnappy
	codecLZ4
	codecZstd
)

var errExpansion = fmt.Errorf("%w: its records exceed %d bytes after decompression; lower the producer's batch.size", ErrTooLarge, MaxUncompressed)

// Decoder reads the records of batches, and reuses its buffers. The zero value is ready for use.
type Decoder struct {
	in   bytes.Reader
	out  []byte
	gzip gzip.Reader
	lz4  *lz4.Reader
	zstd *zstd.Decoder
}

// Detach lets the caller keep the keys and values of the latest batch.
func (d *Decoder) Detach() {
	if n := len(d.out); n > 0 {
		d.out = make([]byte, 0, min(n+n/8, MaxUncompressed))
	}
}

func (d *Decoder) decompress(codec uint16, data []byte) (_ []byte, err error) {
	if codec == codecNone {
		return data, nil
	}
	d.in.Reset(data)
	defer d.in.Reset(nil)
	d.out = d.out[:0]
	switch codec {
	case codecGzip:
		if err = d.gzip.Reset(&d.in); err == nil {
			err = d.readAll(&d.gzip)
		}
	case codecSnappy:
		err = d.readSnappy(data)
	case codecLZ4:
		if d.lz4 == nil {
			d.lz4 = lz4.NewReader(nil)
		}
		d.lz4.Reset(&d.in)
		err = d.readAll(d.lz4)
	case codecZstd:
		err = d.readZstd(data)
	default:
		err = fmt.Errorf("unknown codec %d", codec)
	}
	if err != nil && !errors.Is(err, ErrTooLarge) {
		err = fmt.Errorf("%w: decompressing it: %w", ErrInvalid, err)
	}
	return d.out, err
}

// reserve makes room for n more bytes of output. One byte beyond the limit lets readAll detect the end of its input.
func (d *Decoder) reserve(n int) error {
	need := len(d.out) + n
	if need > MaxUncompressed+1 {
		return errExpansion
	}
	if need > cap(d.out) {
		d.out = append(make([]byte, 0, min(max(2*need, 64<<10), MaxUncompressed+1)), d.out...)
	}
	return nil
}

func (d *Decoder) readAll(r io.Reader) error {
	for {
		if err := d.reserve(1); err != nil {
			return err
		}
		n, err := r.Read(d.out[len(d.out):cap(d.out)])
		d.out = d.out[:len(d.out)+n]
		if err == io.EOF {
			return nil
		}
		if err != nil {
			return err
		}
	}
}

func (d *Decoder) readZstd(data []byte) (err error) {
	if d.zstd == nil {
		d.zstd, err = zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxMemory(MaxUncompressed))
		if err != nil {
			return err
		}
	}
	d.out, err = d.zstd.DecodeAll(data, d.out)
	if errors.Is(err, zstd.ErrDecoderSizeExceeded) {
		return errExpansion
	}
	return err
}

// readSnappy accepts one raw block, as librdkafka sends it, or the framing of snappy-java: a header of 16 bytes, and
// then blocks that each begin with their length.
func (d *Decoder) readSnappy(data []byte) error {
	if len(data) < 16 || !bytes.HasPrefix(data, []byte("\x82SNAPPY\x00")) {
		return d.readSnappyBlock(data)
	}
	for data = data[16:]; len(data) > 0; {
		if len(data) < 4 || int64(be.Uint32(data)) > int64(len(data)-4) {
			return io.ErrUnexpectedEOF
		}
		end := 4 + be.Uint32(data)
		if err := d.readSnappyBlock(data[4:end]); err != nil {
			return err
		}
		data = data[end:]
	}
	return nil
}

func (d *Decoder) readSnappyBlock(block []byte) error {
	n, err := snappy.DecodedLen(block)
	if err != nil {
		return err
	}
	if err := d.reserve(n); err != nil {
		return err
	}
	start := len(d.out)
	d.out = d.out[:start+n]
	_, err = snappy.Decode(d.out[start:], block)
	return err
}
