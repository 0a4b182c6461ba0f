package batch

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/snappy"
	"github.com/klauspost/compress/zstd"
	"github.com/pierrec/lz4/v4"
)

// Rewriter removes records from batches and compresses them, and reuses its buffers. The zero value is ready for use.
type Rewriter struct {
	Decoder
	group   []Record
	kept    []byte
	result  bytes.Buffer
	writers [codecZstd + 1]compressor
}

type compressor interface {
	io.WriteCloser
	Reset(io.Writer)
}

// FilterWidth is the number of records that [Rewriter.Filter] passes at once, at most.
const FilterWidth = 64

// Filter returns a batch with the records whose bits keep sets, or nil if there is none, and their greatest timestamp. The
// batch has the same range of offsets and the same codec, and is valid until the rewriter is used again.
func (w *Rewriter) Filter(b Batch, keep func([]Record) uint64) (_ Batch, maxTimestamp int64, err error) {
	data, err := w.decompress(b.attributes()&codecMask, b[headerSize:])
	if err != nil {
		return nil, 0, err
	}
	rest, count := cursor{data: data}, int32(0)
	w.kept = w.kept[:0]
	maxTimestamp = math.MinInt64
	filterGroup := func() {
		bits := keep(w.group)
		for i := range w.group {
			from := rest.data
			rest.take(rest.varint())
			if bits&(1<<i) != 0 {
				w.kept = append(w.kept, from[:len(from)-len(rest.data)]...)
				count++
				maxTimestamp = max(maxTimestamp, w.group[i].Timestamp)
			}
		}
		w.group = w.group[:0]
	}
	err = b.parseRecords(data, func(r Record) {
		if w.group = append(w.group, r); len(w.group) == FilterWidth {
			filterGroup()
		}
	})
	filterGroup()
	if err != nil || count == 0 {
		return nil, 0, err
	} else if count == b.Count() {
		return b, maxTimestamp, nil
	}
	header := [headerSize]byte(b)
	be.PutUint32(header[atCount:], uint32(count))
	be.PutUint64(header[atMaxTimestamp:], uint64(maxTimestamp))
	b, err = w.assemble(header[:], b.attributes()&codecMask, w.kept)
	return b, maxTimestamp, err
}

// Compress returns an uncompressed batch in a codec, as Kafka numbers them. It is valid until the rewriter is used again.
func (w *Rewriter) Compress(b Batch, codec uint8) (Batch, error) {
	return w.assemble(b[:headerSize], uint16(codec), b[headerSize:])
}

func (w *Rewriter) assemble(header []byte, codec uint16, records []byte) (Batch, error) {
	w.result.Reset()
	w.result.Write(header)
	if err := w.compress(codec, records); err != nil {
		return nil, fmt.Errorf("compressing a record batch: %w", err)
	}
	b := Batch(w.result.Bytes())
	be.PutUint32(b[atLength:], uint32(len(b)-atLeaderEpoch))
	return b.with(codec), nil
}

func (w *Rewriter) compress(codec uint16, records []byte) (err error) {
	switch {
	case codec > codecZstd:
		return fmt.Errorf("unknown codec %d", codec)
	case codec == codecNone:
		w.result.Write(records)
		return nil
	case codec == codecSnappy:
		w.result.Grow(snappy.MaxEncodedLen(len(records)))
		w.result.Write(snappy.Encode(w.result.AvailableBuffer()[:w.result.Available()], records))
		return nil
	case w.writers[codec] == nil:
		if w.writers[codec], err = newCompressor(codec); err != nil {
			return err
		}
	}
	if e, ok := w.writers[codec].(*zstd.Encoder); ok { // Some clients need the size in the frame's header.
		w.result.Write(e.EncodeAll(records, w.result.AvailableBuffer()))
		return nil
	}
	w.writers[codec].Reset(&w.result)
	_, err = w.writers[codec].Write(records)
	return errors.Join(err, w.writers[codec].Close())
}

func newCompressor(codec uint16) (compressor, error) {
	switch codec {
	case codecGzip:
		return gzip.NewWriter(nil), nil
	case codecLZ4:
		w := lz4.NewWriter(nil)
		return w, w.Apply(lz4.BlockSizeOption(lz4.Block64Kb), lz4.ChecksumOption(false))
	}
	return zstd.NewWriter(nil, zstd.WithEncoderConcurrency(1), zstd.WithWindowSize(1<<20))
}
