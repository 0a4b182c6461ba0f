package kafka

import (
	"encoding/json"
	"errors"

	"github.com/weirflow/weir/connector/internal/jsonpool"
)

// Decoder deserializes a record into a value. If it returns an error, the record is handled by the source's bad-record
// policy.
type Decoder[T any] func(r Record) (T, error)

// Encoder serializes a value into a message.
type Encoder[T any] func(v T) (Message, error)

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
func String() Decoder[string] {
	return func(r Record) (string, error) { return string(r.Value), nil }
}

// Bytes returns the record's value unchanged.
func Bytes() Decoder[[]byte] {
	return func(r Record) ([]byte, error) { return r.Value, nil }
}

// Records returns the whole record.
func Records() Decoder[Record] {
	return func(r Record) (Record, error) { return r, nil }
}

// ToJSON encodes a value as JSON; key may be nil.
func ToJSON[T any](key func(T) []byte) Encoder[T] {
	return func(v T) (Message, error) {
		data, err := json.Marshal(v)
		m := Message{Value: data}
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
