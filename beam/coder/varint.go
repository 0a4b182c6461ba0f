package coder

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
)

// ErrMalformed is wrapped by the errors of everything that reads.
var ErrMalformed = errors.New("coder: malformed bytes")

// The errors of the hot path are made once: hostile input shall not cost more than good.
var (
	errShort     = fmt.Errorf("%w: an element is truncated", ErrMalformed)
	errVarint    = fmt.Errorf("%w: a number has more than 64 bits", ErrMalformed)
	errLong      = fmt.Errorf("%w: a length exceeds the remaining data", ErrMalformed)
	errCount     = fmt.Errorf("%w: a count is negative or too large", ErrMalformed)
	errNull      = fmt.Errorf("%w: a null marker is neither 0 nor 1", ErrMalformed)
	errBool      = fmt.Errorf("%w: a boolean is neither 0 nor 1", ErrMalformed)
	errRow       = fmt.Errorf("%w: a row's fields do not match its schema", ErrMalformed)
	errUnsure    = fmt.Errorf("%w: a row has nulls and its fields are not in schema order, which SDKs encode in two different ways", ErrMalformed)
	errPane      = fmt.Errorf("%w: unknown pane encoding", ErrMalformed)
	errRest      = fmt.Errorf("%w: trailing bytes after the element", ErrMalformed)
	errNoWindow  = fmt.Errorf("%w: a timer has no window", ErrMalformed)
	errOpaque    = errors.New("coder: only the SDK can decode this coder; use the runner's length-prefixed equivalent")
	errWrongKind = errors.New("coder: the coder is of a different kind")
)

// Varint reads a number of Beam's variable form.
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

// AppendVarint is the other way of [Varint].
func AppendVarint(dst []byte, v int64) []byte { return binary.AppendUvarint(dst, uint64(v)) }

// Bytes reads bytes that have their length in front.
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

// AppendBytes is the other way of [Bytes].
func AppendBytes(dst, content []byte) []byte {
	return append(binary.AppendUvarint(dst, uint64(len(content))), content...)
}

// skipBytes is the length of bytes that have their length in front.
func skipBytes(b []byte) (int, error) {
	if len(b) > 0 && b[0] < 0x80 { // most are short
		if n := 1 + int(b[0]); n <= len(b) {
			return n, nil
		}
		return 0, errLong
	}
	_, n, err := Bytes(b)
	return n, err
}

// unknownCount says that the elements of an iterable come in chunks.
const unknownCount = -1

// count reads how many elements an iterable has, or unknownCount.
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

// AppendCount begins an iterable of n elements, which follow. n fits 31 bits.
func AppendCount(dst []byte, n int) []byte {
	if n < 0 || n > math.MaxInt32 {
		panic("coder: the count of an iterable does not fit")
	}
	return binary.BigEndian.AppendUint32(dst, uint32(n))
}

// AppendUnknownCount begins an iterable whose elements come in chunks: each is a varint of
// how many, and these elements; a 0 ends it, or [AppendToken].
func AppendUnknownCount(dst []byte) []byte {
	return append(dst, 0xff, 0xff, 0xff, 0xff)
}

// AppendToken ends an iterable whose further elements the worker gets by asking the state
// service for token.
func AppendToken(dst, token []byte) []byte {
	return AppendBytes(AppendVarint(dst, -1), token)
}
