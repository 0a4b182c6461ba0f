// Package unpack decodes MessagePack that may be corrupt.
//
// The msgpack library allocates a slice of whatever length the input declares, and recurses without a limit. Five bytes
// can therefore exhaust the memory of the process. This package checks the structure of the input first.
package unpack

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/vmihailenco/msgpack/v5"
)

// Limits restricts the values that [Limits.Check] accepts.
type Limits struct {
	// Depth is the maximum nesting depth. A scalar has depth 1.
	Depth int
	// Values is the maximum number of values, including nested ones. Zero means no limit.
	Values int
	// Extensions allows extension types, such as timestamps.
	Extensions bool
}

var errTruncated = errors.New("the value is truncated")

// Unmarshal is like [msgpack.Unmarshal], but its memory use is proportional to the size of data.
func Unmarshal(data []byte, v any) error {
	if _, err := (Limits{Depth: 1000, Extensions: true}).size(data); err != nil {
		return err
	}
	return msgpack.Unmarshal(data, v)
}

// Unmarshal checks data and decodes it into v.
func (l Limits) Unmarshal(data []byte, v any) error {
	if err := l.Check(data); err != nil {
		return err
	}
	return msgpack.Unmarshal(data, v)
}

// Check returns an error unless data is exactly one complete value within the limits.
func (l Limits) Check(data []byte) error {
	size, err := l.size(data)
	if err == nil && size < len(data) {
		return fmt.Errorf("%d trailing bytes follow the value", len(data)-size)
	}
	return err
}

// size checks the first value in data and returns its size.
func (l Limits) size(data []byte) (int, error) {
	remaining := append(make([]uint64, 0, 32), 1) // the number of values still to come in each open container
	at := 0
	for values := 1; len(remaining) > 0; values++ {
		if l.Values > 0 && values > l.Values {
			return 0, fmt.Errorf("the value contains more than %d values", l.Values)
		}
		size, inner, err := l.head(data[at:])
		switch {
		case err != nil:
			return 0, fmt.Errorf("at byte %d: %w", at, err)
		case inner > uint64(len(data)-at-size): // each value takes at least one byte
			return 0, fmt.Errorf("at byte %d: %w", at, errTruncated)
		case inner > 0 && len(remaining) >= l.Depth:
			return 0, fmt.Errorf("at byte %d: the value is nested deeper than %d levels", at, l.Depth)
		}
		at += size
		remaining[len(remaining)-1]--
		remaining = append(remaining, inner)
		for len(remaining) > 0 && remaining[len(remaining)-1] == 0 {
			remaining = remaining[:len(remaining)-1]
		}
	}
	return at, nil
}

// head returns the size of the first value in data. For a container, it returns the size of the header and the number of
// values in the container.
func (l Limits) head(data []byte) (size int, inner uint64, err error) {
	if len(data) == 0 {
		return 0, 0, errTruncated
	}
	c := data[0]
	// payload bytes, bytes of the length field, values per element
	n := uint64(0)
	width := 0
	per := uint64(0)
	switch {
	case c <= 0x7f || c >= 0xe0 || c == 0xc0 || c == 0xc2 || c == 0xc3:
	case c <= 0x8f:
		return 1, 2 * uint64(c&0x0f), nil
	case c <= 0x9f:
		return 1, uint64(c & 0x0f), nil
	case c <= 0xbf:
		n = uint64(c & 0x1f)
	case c >= 0xc4 && c <= 0xc6:
		width = 1 << (c - 0xc4)
	case c >= 0xc7 && c <= 0xc9 && l.Extensions:
		width = 1 << (c - 0xc7)
		n = 1
	case c == 0xca:
		n = 4
	case c == 0xcb:
		n = 8
	case c >= 0xcc && c <= 0xcf:
		n = 1 << (c - 0xcc)
	case c >= 0xd0 && c <= 0xd3:
		n = 1 << (c - 0xd0)
	case c >= 0xd4 && c <= 0xd8 && l.Extensions:
		n = 1<<(c-0xd4) + 1
	case c >= 0xd9 && c <= 0xdb:
		width = 1 << (c - 0xd9)
	case c == 0xdc || c == 0xdd:
		width = 2 << (c - 0xdc)
		per = 1
	case c == 0xde || c == 0xdf:
		width = 2 << (c - 0xde)
		per = 2
	default:
		return 0, 0, fmt.Errorf("the byte %#x is not a valid type code", c)
	}
	if len(data) < 1+width {
		return 0, 0, errTruncated
	}
	var length uint64
	switch width {
	case 1:
		length = uint64(data[1])
	case 2:
		length = uint64(binary.BigEndian.Uint16(data[1:]))
	case 4:
		length = uint64(binary.BigEndian.Uint32(data[1:]))
	}
	if per > 0 {
		return 1 + width, per * length, nil
	}
	n += length
	if n > uint64(len(data)-1-width) {
		return 0, 0, errTruncated
	}
	return 1 + width + int(n), 0, nil
}
