package lake

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"

	"github.com/RoaringBitmap/roaring/v2"
	"github.com/RoaringBitmap/roaring/v2/roaring64"
)

// A deletion vector is the set of the positions of a data file's deleted rows. Delta Lake ("Deletion Vector Format" in
// PROTOCOL.md) and Iceberg (the Puffin blob deletion-vector-v1) store it in the same way: a magic number and a 64-bit Roaring
// bitmap. In a file, a length precedes them and a CRC-32 follows.
const (
	vectorMagic = 1681511377
	// VectorFraming is the size of the length and the checksum.
	VectorFraming = 8
	// MaxVectorRows and maxVectorBytes bound a vector. Its positions take 8 bytes each while the data file is read.
	MaxVectorRows, maxVectorBytes = 1 << 26, 1 << 28
)

// ErrVector is wrapped by the error for a deletion vector that is damaged or too large.
var ErrVector = errors.New("the deletion vector cannot be read")

func damagedVector(format string, args ...any) error {
	return fmt.Errorf("%w: %s; restore the file from a backup", ErrVector, fmt.Sprintf(format, args...))
}

// ReadVector reads a deletion vector from a range of a file, which includes the framing. See [DecodeVector].
func ReadVector(ctx context.Context, s Store, path string, offset, size, cardinality int64) ([]int64, error) {
	stat, err := s.Stat(ctx, path)
	if err != nil {
		return nil, err
	}
	if size < VectorFraming || size > maxVectorBytes || offset < 0 || offset > stat.Size-size {
		return nil, damagedVector("the table expects %d bytes at offset %d, in a file of %d bytes", size, offset, stat.Size)
	}
	f, err := s.File(ctx, path, stat.Size)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	framed := make([]byte, size)
	if _, err := io.ReadFull(io.NewSectionReader(f, offset, size), framed); err != nil {
		return nil, err
	}
	data := framed[4 : size-4]
	if int(binary.BigEndian.Uint32(framed)) != len(data) || binary.BigEndian.Uint32(framed[size-4:]) != crc32.ChecksumIEEE(data) {
		return nil, damagedVector("its length or its checksum is wrong")
	}
	return DecodeVector(data, cardinality)
}

// DecodeVector returns the positions in a deletion vector in ascending order. cardinality is their number according to the
// table's metadata.
func DecodeVector(data []byte, cardinality int64) (positions []int64, err error) {
	if cardinality > MaxVectorRows {
		return nil, fmt.Errorf("%w: it has %d rows, and the limit is %d; compact the table", ErrVector, cardinality, MaxVectorRows)
	}
	if len(data) < 12 || binary.LittleEndian.Uint32(data) != vectorMagic {
		return nil, damagedVector("it does not start with the magic number")
	}
	// The library may panic on an inconsistent bitmap. Its own validation also rejects valid bitmaps that are not minimal.
	defer func() {
		if cause := recover(); cause != nil {
			positions = nil
			err = damagedVector("its bitmap is inconsistent (%v)", cause)
		}
	}()
	positions = make([]int64, 0, max(cardinality, 0))
	buckets := binary.LittleEndian.Uint64(data[4:])
	data = data[12:]
	last := int64(-1)
	for range buckets {
		if len(data) < 4 {
			return nil, damagedVector("it is truncated")
		}
		high := int64(binary.LittleEndian.Uint32(data)) << 32
		low := roaring.New()
		n, err := low.ReadFrom(bytes.NewReader(data[4:]))
		if err != nil {
			return nil, damagedVector("%v", err)
		}
		data = data[4+n:]
		for bits := range roaring.Values(low) {
			position := high | int64(bits)
			if position <= last || int64(len(positions)) >= cardinality {
				return nil, damagedVector("its rows are out of order, or more than the %d that the table records", cardinality)
			}
			positions = append(positions, position)
			last = position
		}
	}
	if int64(len(positions)) != cardinality {
		return nil, damagedVector("it has %d rows, but the table records %d", len(positions), cardinality)
	}
	return positions, nil
}

// AppendVector appends a deletion vector with its framing.
func AppendVector(b []byte, positions *roaring64.Bitmap) []byte {
	positions.RunOptimize()
	bitmap, _ := positions.ToBytes() // It writes to memory.
	b = binary.BigEndian.AppendUint32(b, uint32(4+len(bitmap)))
	start := len(b)
	b = append(binary.LittleEndian.AppendUint32(b, vectorMagic), bitmap...)
	return binary.BigEndian.AppendUint32(b, crc32.ChecksumIEEE(b[start:]))
}
