package coder

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
)

// ErrMalformed is wrapped by every error about malformed input.
var ErrMalformed = errors.New("coder: malformed bytes")

// These errors are preallocated, so that malformed input costs no more than valid input.
var (
	errShort          = fmt.Errorf("%w: an element is truncated", ErrMalformed)
	errVarint         = fmt.Errorf("%w: a number has more than 64 bits", ErrMalformed)
	errLong           = fmt.Errorf("%w: a length exceeds the remaining data", ErrMalformed)
	errCount          = fmt.Errorf("%w: a count is negative or too large", ErrMalformed)
	errNull           = fmt.Errorf("%w: a null marker is neither 0 nor 1", ErrMalformed)
	errBool           = fmt.Errorf("%w: a boolean is neither 0 nor 1", ErrMalformed)
	errRow            = fmt.Errorf("%w: a row's fields do not match its schema", ErrMalformed)
	errAmbiguousNulls = fmt.Errorf("%w: a row has nulls and its fields are not in schema order, which SDKs encode in two different ways", ErrMalformed)
	errPane           = fmt.Errorf("%w: unknown pane encoding", ErrMalformed)
	errTrailing       = fmt.Errorf("%w: trailing bytes after the element", ErrMalformed)
	errNoWindow       = fmt.Errorf("%w: a timer has no window", ErrMalformed)
	errOpaque         = errors.New("coder: only the SDK can decode this coder; use the runner's length-prefixed equivalent")
	errWrongKind      = errors.New("coder: the coder is of a different kind")
)

// Varint reads a Beam varint.
func Varint(b []byte) (v int64, n int, err error) {
	u, n := binary.Uvarint(b)
	switch {
	case n > 0:
		return int64(u), n, nil
	case n == 0:
		return 0, 0, errShort
	}
	return 0, 0, errVarint
}

// AppendVarint is the inverse of [Varint].
func AppendVarint(dst []byte, v int64) []byte { return binary.AppendUvarint(dst, uint64(v)) }

// Bytes reads length-prefixed bytes.
func Bytes(b []byte) (content []byte, n int, err error) {
	l, n := binary.Uvarint(b)
	switch {
	case n == 0:
		return nil, 0, errShort
	case n < 0:
		return nil, 0, errVarint
	case l > uint64(len(b)-n):
		return nil, 0, errLong
	}
	end := n + int(l)
	return b[n:end:end], end, nil
}

// AppendBytes is the inverse of [Bytes].
func AppendBytes(dst, content []byte) []byte {
	return append(binary.AppendUvarint(dst, uint64(len(content))), content...)
}

// skipBytes returns the length of length-prefixed bytes, including the prefix.
func skipBytes(b []byte) (int, error) {
	if len(b) > 0 && b[0] < 0x80 { // fast path for a one-byte prefix
		if n := 1 + int(b[0]); n <= len(b) {
			return n, nil
		}
		return 0, errLong
	}
	_, n, err := Bytes(b)
	return n, err
}

// unknownCount marks an iterable whose elements come in chunks.
const unknownCount = -1

// count reads the element count of an iterable, which may be unknownCount.
func count(b []byte) (int, error) {
	if len(b) < 4 {
		return 0, errShort
	}
	n := int32(binary.BigEndian.Uint32(b))
	if n < unknownCount {
		return 0, errCount
	}
	return int(n), nil
}

// AppendCount starts an iterable of n elements, which the caller appends. n must fit in 31 bits.
func AppendCount(dst []byte, n int) []byte {
	if n < 0 || n > math.MaxInt32 {
		panic("coder: the count of an iterable does not fit")
	}
	return binary.BigEndian.AppendUint32(dst, uint32(n))
}

// AppendUnknownCount starts a chunked iterable. Each chunk is a varint count followed by that many elements. A count of
// 0, or [AppendToken], ends the iterable.
func AppendUnknownCount(dst []byte) []byte {
	return append(dst, 0xff, 0xff, 0xff, 0xff)
}

// AppendToken ends an iterable with a continuation token, with which the worker reads the remaining elements over the
// state channel.
func AppendToken(dst, token []byte) []byte {
	return AppendBytes(AppendVarint(dst, -1), token)
}
