package streams

import (
	"errors"
	"unicode/utf8"
)

// Limits of one request.
const (
	// MaxProduceBytes is the size of the JSON of a Produce request.
	MaxProduceBytes = 8 << 20
	// MaxRecords is the number of records, counting each header as one more.
	MaxRecords = 10_000
	// MaxWaitMillis is how long a Fetch may wait.
	MaxWaitMillis = 20_000
)

// Record is a record of a stream. A key or value is a string if it is valid UTF-8, and otherwise is in the base64 field.
// It is null if both fields are absent.
type Record struct {
	// Partition is optional for a producer. By default, the key chooses it as in Kafka's Java client.
	Partition *int32 `json:"partition,omitempty"`
	// Offset is ignored in a request.
	Offset *int64 `json:"offset,omitempty"`
	// Timestamp is optional for a producer, and defaults to the server's time.
	Timestamp   *int64   `json:"timestamp_ms,omitempty"`
	Key         *string  `json:"key,omitempty"`
	KeyBase64   []byte   `json:"key_base64,omitzero"`
	Value       *string  `json:"value,omitempty"`
	ValueBase64 []byte   `json:"value_base64,omitzero"`
	Headers     []Header `json:"headers,omitempty"`
}

// Validate checks a record that is to be produced.
func (r *Record) Validate() error {
	twice := r.Key != nil && r.KeyBase64 != nil || r.Value != nil && r.ValueBase64 != nil
	for _, h := range r.Headers {
		twice = twice || h.Value != nil && h.ValueBase64 != nil
	}
	if twice {
		return errors.New("a key or value is given both as a string and in base64; remove one")
	}
	if r.Timestamp != nil && *r.Timestamp < -1 { // in Kafka, -1 means that there is no timestamp
		return errors.New("timestamp_ms must not be before 1970")
	}
	return nil
}

// Header is a header of a record. Its value has the same two forms as that of the record.
type Header struct {
	Key         string  `json:"key"`
	Value       *string `json:"value,omitempty"`
	ValueBase64 []byte  `json:"value_base64,omitzero"`
}

// Encode copies a key or value into its two fields. Nil is null.
func Encode(data []byte) (text *string, binary []byte) {
	if data != nil && utf8.Valid(data) {
		return new(string(data)), nil
	}
	return nil, append(binary, data...)
}

// Decode returns the bytes of a key or value, or nil if it is null.
func Decode(text *string, binary []byte) []byte {
	if text != nil {
		return []byte(*text)
	}
	return binary
}

// Produce is a request to append records. Either all of them are stored, or none.
type Produce struct {
	// ID is the ID of the stream. If it is set, the request fails for a later stream with the same name.
	ID      string   `json:"id,omitempty"`
	Records []Record `json:"records"`
}

// Fetch is a request to read records.
type Fetch struct {
	// ID is the ID of the stream. If it is set, the request fails for a later stream with the same name.
	ID string `json:"id,omitempty"`
	// From names the partitions, which are read in this order, and their first offsets.
	From []Position `json:"from"`
	// Limit is the maximum number of records, up to 10000; default 100. A response also ends after about 1 MiB.
	Limit int `json:"limit,omitempty"`
	// WaitMillis is how long to wait if there is no record, up to 20000.
	WaitMillis int `json:"wait_ms,omitempty"`
}

// Fetched holds records, in offset order within each partition.
type Fetched struct {
	Records []Record `json:"records"`
	// Next is the from field of the next request. The partitions that were not reached come first, so that none starves.
	Next []Position `json:"next"`
}

// BackupErrorTrailer is the HTTP trailer that gives the reason why a backup ended early.
const BackupErrorTrailer = "Weir-Error"
