// Package stream reads and writes the streams that Weir stores. It transfers whole record batches over the HTTP API.
// docs/guide/stream-connector.md is the guide.
//
// Invariants:
//
//  1. Each record of a split is returned once, in offset order. A position that the stream no longer has is an error,
//     and so is a stream that has been deleted and created again.
//  2. A bounded source reads one version of its stream, which has all of a job's checkpoint or none of it.
//  3. The sinks of a job that use the same connection commit each checkpoint in one transaction, with their commit
//     markers. Nothing is appended to a stream before its checkpoint has completed.
//  4. The records that a reader has fetched, and those that a writer has not staged, are bounded in bytes.
//  5. Tasks exchange batches with the leaders of their partitions if they can. Whatever fails there is repeated at the
//     address that the user has given, so only that address is needed for correctness.
//
// A reader fetches, and a writer uploads, with a goroutine for each leader. Close ends them.
package stream

import (
	"encoding/json"
	"errors"
	"slices"

	"github.com/weirflow/weir/connector/internal/jsonpool"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/streamlog/batch"
)

// Record is the input of a decoder. Its memory may be retained, but must not be modified.
type Record struct {
	Partition int32
	Offset    int64
	Key       []byte // nil if the record has no key
	Value     []byte // nil for a tombstone
	Headers   Headers
	// Time is the record's timestamp, or flow.MinTime if it has none.
	Time flow.Time
}

// Message is the output of an encoder. The sink copies it, so the encoder may reuse its memory.
type Message struct {
	// Key determines the partition, as in Kafka's Java client. Records without a key are spread across the partitions.
	Key     []byte
	Value   []byte
	Headers Headers
	// Time is the record's timestamp. If it is 0, the event time is used or, without one, the time of writing.
	Time flow.Time
}

// Headers are the headers of a record. The zero value has none.
type Headers struct{ encoded batch.Headers }

// With returns the headers with one more.
func (h Headers) With(key string, value []byte) Headers {
	return Headers{slices.Clip(h.encoded).With(key, value)}
}

// All iterates over the keys and values.
func (h Headers) All(yield func(key, value []byte) bool) { h.encoded.All(yield) }

// Decoder deserializes a record. If it returns an error, the source's bad-record policy applies.
type Decoder[T any] func(Record) (T, error)

// Encoder serializes a value. If it returns an error, the sink's bad-record policy applies.
type Encoder[T any] func(T) (Message, error)

var errTombstone = errors.New("the record has no value (a tombstone)")

// JSON decodes the record's value as JSON. A tombstone is a bad record.
func JSON[T any]() Decoder[T] {
	decode := jsonpool.For[T]()
	return func(r Record) (v T, err error) {
		if r.Value == nil {
			return v, errTombstone
		}
		return decode(r.Value)
	}
}

// String returns the record's value as a string.
func String() Decoder[string] { return func(r Record) (string, error) { return string(r.Value), nil } }

// ToJSON encodes a value as JSON. key may be nil.
func ToJSON[T any](key func(T) []byte) Encoder[T] {
	return func(v T) (m Message, err error) {
		m.Value, err = json.Marshal(v)
		if key != nil {
			m.Key = key(v)
		}
		return m, err
	}
}

// ToString writes a string as the record's value.
func ToString() Encoder[string] {
	return func(s string) (Message, error) { return Message{Value: []byte(s)}, nil }
}
