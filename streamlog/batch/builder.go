package batch

import (
	"encoding/binary"
	"math/bits"
)

// Overhead is the most by which a batch with one record exceeds [Record.Size].
const Overhead = headerSize + 1 + binary.MaxVarintLen64 + 5*binary.MaxVarintLen32

// Builder builds uncompressed batches, and reuses its memory. The zero value is empty.
type Builder struct {
	data         []byte
	base, latest int64
	// offsets is the number of offsets so far, which exceeds count after Skip.
	count, offsets int64
}

// Size returns the size of the batch so far, or 0 if it has no records.
func (b *Builder) Size() int { return len(b.data) }

// Fits reports whether the batch would stay within a size with one more record. The first record always fits.
func (b *Builder) Fits(r *Record, size int) bool {
	return b.count == 0 || len(b.data)+Overhead-headerSize+r.Size() <= size
}

// Skip leaves n offsets without a record. The batch must already have a record.
func (b *Builder) Skip(n int32) { b.offsets += int64(n) }

// Add copies a record, and ignores its offset.
func (b *Builder) Add(r *Record) {
	if b.count == 0 {
		b.data = append(b.data, make([]byte, headerSize)...)
		b.base = r.Timestamp
		b.latest = r.Timestamp
	}
	var headers int64
	for range r.Headers.All {
		headers++
	}
	delta := r.Timestamp - b.base
	size := 1 + varintSize(delta) + varintSize(b.offsets) + varintSize(int64(len(r.Key))) + varintSize(int64(len(r.Value))) + varintSize(headers) + r.Size()
	data := append(binary.AppendVarint(b.data, int64(size)), 0) // no attributes
	data = binary.AppendVarint(binary.AppendVarint(data, delta), b.offsets)
	data = appendBytes(appendBytes(data, r.Key), r.Value)
	b.data = append(binary.AppendVarint(data, headers), r.Headers...)
	b.latest = max(b.latest, r.Timestamp)
	b.count, b.offsets = b.count+1, b.offsets+1
}

func varintSize(v int64) int { return (bits.Len64(uint64(v<<1^v>>63)|1) + 6) / 7 }

// Finish returns the batch, which must have a record, and empties the builder. The batch is valid until the next Add.
func (b *Builder) Finish(p Producer) Batch {
	out := Batch(b.data)
	be.PutUint32(out[atLength:], uint32(len(out)-atLeaderEpoch))
	out[atMagic] = magic
	be.PutUint32(out[atLastDelta:], uint32(b.offsets-1))
	be.PutUint64(out[atBaseTimestamp:], uint64(b.base))
	be.PutUint64(out[atMaxTimestamp:], uint64(b.latest))
	be.PutUint64(out[atProducerID:], uint64(p.ID))
	be.PutUint16(out[atProducerEpoch:], uint16(p.Epoch))
	be.PutUint32(out[atSequence:], uint32(p.Sequence))
	be.PutUint32(out[atCount:], uint32(b.count))
	out.updateChecksum()
	b.data = b.data[:0]
	b.count = 0
	b.offsets = 0
	return out
}

// Build returns a batch of one or more records.
func Build(p Producer, records ...Record) Batch {
	var b Builder
	for i := range records {
		b.Add(&records[i])
	}
	return b.Finish(p)
}

// Pack builds batches without a producer. A batch is larger than size only if it has a single record.
func Pack(records []Record, size int) (batches []Batch) {
	for len(records) > 0 {
		var b Builder
		for ; len(records) > 0 && b.Fits(&records[0], size); records = records[1:] {
			b.Add(&records[0])
		}
		batches = append(batches, b.Finish(NoProducer))
	}
	return batches
}
