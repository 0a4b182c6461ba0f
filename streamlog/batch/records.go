package batch

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"math"
)

// Record is one record. A nil key or value is null.
type Record struct {
	Offset int64
	// Timestamp is in Unix milliseconds.
	Timestamp  int64
	Key, Value []byte
	Headers    Headers
}

// Size returns the size of the key, the value and the headers.
func (r *Record) Size() int { return len(r.Key) + len(r.Value) + len(r.Headers) }

// Headers holds the encoded headers of a record, without their count.
type Headers []byte

// With appends a header. A nil value is null.
func (h Headers) With(key string, value []byte) Headers {
	return appendBytes(appendBytes(h, []byte(key)), value)
}

// All iterates over the keys and values.
func (h Headers) All(yield func(key, value []byte) bool) {
	for c := (cursor{data: h}); len(c.data) > 0; {
		if key, value := c.take(c.varint()), c.nullable(); c.failed || !yield(key, value) {
			return
		}
	}
}

// Validate checks that data is exactly one batch that a producer may send and that every consumer can decode. It
// returns the greatest timestamp of the records, because some clients leave that field of the header unset. check,
// unless nil, may reject a record.
func (d *Decoder) Validate(data []byte, check func(key, value []byte) error) (b Batch, maxTimestamp int64, err error) {
	b, rest, err := Cut(data)
	if err != nil {
		return nil, 0, err
	}
	var fault string
	switch p := b.Producer(); {
	case len(rest) > 0:
		fault = "a request may contain only one batch for each partition"
	case b.attributes()&^(codecMask|transactionalBit) != 0:
		fault = "it has attributes that only a broker may set"
	case b.Count() < 1 || int32(be.Uint32(b[atLastDelta:])) != b.Count()-1:
		fault = "its record count does not match its last offset"
	case p.ID >= 0 && (p.Epoch < 0 || p.Sequence < 0):
		fault = "it has a producer id, but no epoch or no sequence number"
	case p.ID < 0 && b.Transactional():
		fault = "it is transactional, but has no producer id"
	}
	if fault != "" {
		return nil, 0, fmt.Errorf("%w: %s", ErrInvalid, fault)
	}
	maxTimestamp = math.MinInt64
	next, consecutive := b.Offset(), true
	var rejected error
	err = d.Records(b, func(r Record) {
		if check != nil && rejected == nil {
			if reason := check(r.Key, r.Value); reason != nil {
				rejected = &RecordError{int32(next - b.Offset()), reason}
			}
		}
		consecutive = consecutive && r.Offset == next
		next++
		maxTimestamp = max(maxTimestamp, r.Timestamp)
	})
	if err == nil && !consecutive {
		err = fmt.Errorf("%w: the offsets of its records are not consecutive", ErrInvalid)
	}
	return b, maxTimestamp, cmp.Or(err, rejected)
}

// MaxSparseOffsets is the number of offsets that a batch of a mirror may span.
const MaxSparseOffsets = 1 << 20

// ValidateSparse is like Validate for a batch of a mirror, which has no producer, and may lack some or all of its records.
func (d *Decoder) ValidateSparse(b Batch) (maxTimestamp int64, err error) {
	next := b.Offset()
	ordered := b.Offset() >= 0 && b.End() > b.Offset() && b.End()-b.Offset() <= MaxSparseOffsets && b.Count() >= 0
	if b.attributes()&^codecMask != 0 || b.Producer().ID >= 0 {
		return 0, fmt.Errorf("%w: it has a producer, or attributes that only a broker may set", ErrInvalid)
	}
	maxTimestamp = math.MinInt64
	err = d.Records(b, func(r Record) {
		ordered = ordered && r.Offset >= next && r.Offset < b.End()
		next = r.Offset + 1
		maxTimestamp = max(maxTimestamp, r.Timestamp)
	})
	if err == nil && !ordered {
		err = fmt.Errorf("%w: its offsets are not ascending, or span more than %d", ErrInvalid, MaxSparseOffsets)
	}
	return maxTimestamp, err
}

// RecordError is the first record of a batch that a check has rejected. It wraps [ErrInvalid].
type RecordError struct {
	Index  int32
	Reason error
}

func (e *RecordError) Error() string {
	return fmt.Sprintf("%v: record %d: %v", ErrInvalid, e.Index, e.Reason)
}
func (e *RecordError) Unwrap() error { return ErrInvalid }

// Records calls visit for each record in order. Keys and values are valid until the decoder is used again. A
// transaction marker has no records.
func (d *Decoder) Records(b Batch, visit func(Record)) error {
	data, err := d.decompress(b.attributes()&codecMask, b[headerSize:])
	if err != nil || b.Control() {
		return err
	}
	return b.parseRecords(data, visit)
}

func (b Batch) parseRecords(data []byte, visit func(Record)) error {
	all := cursor{data: data}
	offset, base := b.Offset(), int64(be.Uint64(b[atBaseTimestamp:]))
	appendTime := b.attributes()&appendTimeBit != 0
	for i := range b.Count() {
		c := cursor{data: all.take(all.varint())}
		c.take(1) // unused attributes
		r := Record{Timestamp: base + c.varlong(), Offset: offset + c.varint(), Key: c.nullable(), Value: c.nullable()}
		headers := c.varint()
		if headers > 0 {
			r.Headers = c.data
		}
		for ; headers > 0 && !c.failed; headers-- {
			c.take(c.varint())
			c.nullable()
		}
		if all.failed || c.failed || headers < 0 || len(c.data) > 0 {
			return fmt.Errorf("%w: record %d is malformed", ErrInvalid, i)
		}
		if appendTime {
			r.Timestamp = b.MaxTimestamp()
		}
		visit(r)
	}
	if len(all.data) > 0 {
		return fmt.Errorf("%w: %d bytes follow its last record", ErrInvalid, len(all.data))
	}
	return nil
}

// cursor reads the fields of records. After a malformed field, failed is true and further results are meaningless.
type cursor struct {
	data   []byte
	failed bool
}

func unzigzag(v int64) int64 { return v>>1 ^ -(v & 1) }

func (c *cursor) varlong() int64 {
	if d := c.data; len(d) > 0 && d[0] < 0x80 {
		c.data = d[1:]
		return unzigzag(int64(d[0]))
	}
	v, n := binary.Varint(c.data)
	if n <= 0 {
		c.failed = true
		return 0
	}
	c.data = c.data[n:]
	return v
}

// varint rejects encodings of more than five bytes, as the Java consumer does.
func (c *cursor) varint() int64 {
	switch d := c.data; {
	case len(d) > 0 && d[0] < 0x80:
		c.data = d[1:]
		return unzigzag(int64(d[0]))
	case len(d) > 1 && d[1] < 0x80:
		c.data = d[2:]
		return unzigzag(int64(d[0]&0x7f) | int64(d[1])<<7)
	}
	before := len(c.data)
	v := c.varlong()
	c.failed = c.failed || before-len(c.data) > binary.MaxVarintLen32
	return v
}

func (c *cursor) take(n int64) []byte {
	if n < 0 || n > int64(len(c.data)) {
		c.failed = true
		return nil
	}
	taken := c.data[:n:n]
	c.data = c.data[n:]
	return taken
}

func (c *cursor) nullable() []byte {
	if n := c.varint(); n != -1 {
		return c.take(n)
	}
	return nil
}
