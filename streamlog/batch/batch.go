// Package batch validates and builds record batches in Kafka's format (magic 2). A stream stores the batches that its
// producers send, and returns the same bytes to consumers, so records are never converted.
//
// franz-go's kmsg also decodes this format, but it allocates the headers of each record. Validation is the only
// per-record work of the write path, and here it allocates nothing (BenchmarkValidate).
//
// Invariants:
//
//  1. Any input results in a value or an error, never in a panic.
//  2. A [Decoder] never holds more than [MaxUncompressed] bytes of records.
//
// A Decoder may be used by one goroutine at a time.
package batch

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
)

// The errors of this package wrap one of these.
var (
	// ErrCorrupt means that the checksum or the length is wrong.
	ErrCorrupt = errors.New("corrupt record batch")
	// ErrInvalid means that the batch arrived intact, but violates the format.
	ErrInvalid = errors.New("invalid record batch")
	// ErrTooLarge means that the batch exceeds a size limit.
	ErrTooLarge = errors.New("record batch too large")
)

// Positions of the header's fields.
const (
	atLength        = 8
	atLeaderEpoch   = 12
	atMagic         = 16
	atChecksum      = 17
	atAttributes    = 21
	atLastDelta     = 23
	atBaseTimestamp = 27
	atMaxTimestamp  = 35
	atProducerID    = 43
	atProducerEpoch = 51
	atSequence      = 53
	atCount         = 57
	headerSize      = 61
)

// Bits of the attributes.
const (
	codecMask        = 0x07
	appendTimeBit    = 0x08
	transactionalBit = 0x10
	controlBit       = 0x20
)

const magic = 2

var be = binary.BigEndian

func checksum(b []byte) uint32 { return crc32.Checksum(b, crc32.MakeTable(crc32.Castagnoli)) }

// Batch is one encoded record batch. Its methods require that it came from [Cut] or [Build].
type Batch []byte

// Producer identifies a batch of an idempotent producer. Other batches have a negative ID.
type Producer struct {
	ID    int64
	Epoch int16
	// Sequence is the sequence number of the batch's first record.
	Sequence int32
}

// NoProducer is the producer of a batch that is not idempotent.
var NoProducer = Producer{ID: -1, Epoch: -1, Sequence: -1}

// Cut returns the first batch of data and the bytes after it. It verifies the batch's checksum.
func Cut(data []byte) (b Batch, rest []byte, err error) {
	if len(data) > atMagic && data[atMagic] != magic {
		return nil, nil, fmt.Errorf("%w: message format %d is not supported; use a client for Kafka 0.11 or later", ErrInvalid, data[atMagic])
	}
	if len(data) < headerSize {
		return nil, nil, fmt.Errorf("%w: %d bytes are too few for its header", ErrCorrupt, len(data))
	}
	size := int64(be.Uint32(data[atLength:])) + atLeaderEpoch
	if size < headerSize || size > int64(len(data)) {
		return nil, nil, fmt.Errorf("%w: its length is %d, and %d bytes are present", ErrCorrupt, size, len(data))
	}
	if checksum(data[atAttributes:size]) != be.Uint32(data[atChecksum:]) {
		return nil, nil, fmt.Errorf("%w: checksum mismatch", ErrCorrupt)
	}
	return data[:size], data[size:], nil
}

// First returns the first of some batches that have been verified.
func First(data []byte) Batch { return data[:be.Uint32(data[atLength:])+atLeaderEpoch] }

func (b Batch) attributes() uint16 { return be.Uint16(b[atAttributes:]) }

// Offset returns the offset of the first record.
func (b Batch) Offset() int64 { return int64(be.Uint64(b)) }

// End returns the offset after the batch. After compaction, not every offset before it has a record.
func (b Batch) End() int64 { return b.Offset() + int64(int32(be.Uint32(b[atLastDelta:]))) + 1 }

// Count returns the number of records.
func (b Batch) Count() int32 { return int32(be.Uint32(b[atCount:])) }

// MaxTimestamp returns that field of the header. [Build] sets it, but some clients do not.
func (b Batch) MaxTimestamp() int64 { return int64(be.Uint64(b[atMaxTimestamp:])) }

// Transactional reports whether the batch belongs to a transaction.
func (b Batch) Transactional() bool { return b.attributes()&transactionalBit != 0 }

// Producer returns the batch's producer and sequence number.
func (b Batch) Producer() Producer {
	return Producer{int64(be.Uint64(b[atProducerID:])), int16(be.Uint16(b[atProducerEpoch:])), int32(be.Uint32(b[atSequence:]))}
}

// PrefixChecksum returns the checksum of the bytes that the batch's own checksum does not cover. They include that
// checksum, so the two together protect every byte.
func (b Batch) PrefixChecksum() uint32 { return checksum(b[:atAttributes]) }

// LeaderEpoch returns the value that [Batch.Assign] has set.
func (b Batch) LeaderEpoch() int32 { return int32(be.Uint32(b[atLeaderEpoch:])) }

// Assign sets the offset of the first record, and the leader epoch.
func (b Batch) Assign(offset int64, leaderEpoch int32) {
	be.PutUint64(b, uint64(offset))
	be.PutUint32(b[atLeaderEpoch:], uint32(leaderEpoch))
}

// SetAppendTime makes t, in Unix milliseconds, the timestamp of all records.
func (b Batch) SetAppendTime(t int64) {
	be.PutUint16(b[atAttributes:], b.attributes()|appendTimeBit)
	be.PutUint64(b[atMaxTimestamp:], uint64(t))
	b.updateChecksum()
}

func (b Batch) updateChecksum() { be.PutUint32(b[atChecksum:], checksum(b[atAttributes:])) }

func appendBytes(dst, value []byte) []byte {
	if value == nil {
		return binary.AppendVarint(dst, -1)
	}
	return append(binary.AppendVarint(dst, int64(len(value))), value...)
}

// ProducerOf returns the producer that data names, without verifying that data is a batch.
func ProducerOf(data []byte) Producer {
	if len(data) < headerSize {
		return NoProducer
	}
	return Batch(data).Producer()
}
