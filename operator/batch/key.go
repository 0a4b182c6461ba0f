package batch

import (
	"encoding/binary"
	"math"
)

// AppendUint appends a number to a key.
func AppendUint(dst []byte, v uint64) []byte { return binary.BigEndian.AppendUint64(dst, v) }

// AppendInt appends a number to a key.
func AppendInt(dst []byte, v int64) []byte {
	return binary.BigEndian.AppendUint64(dst, uint64(v)^1<<63)
}

// AppendFloat appends a number to a key. Positive and negative zero are equal, and NaN sorts last.
func AppendFloat(dst []byte, v float64) []byte {
	if v == 0 {
		v = 0 // without its sign
	}
	bits := math.Float64bits(v)
	switch {
	case v != v:
		bits = math.MaxUint64
	case bits>>63 == 1:
		bits = ^bits
	default:
		bits |= 1 << 63
	}
	return binary.BigEndian.AppendUint64(dst, bits)
}

// AppendBool appends a bool to a key, false before true.
func AppendBool(dst []byte, v bool) []byte {
	if v {
		return append(dst, 1)
	}
	return append(dst, 0)
}

// AppendString appends a string or bytes to a key. Its terminator sorts before any byte, so that more fields can
// follow. A key that consists of a single string can use the raw bytes instead.
func AppendString[S ~string | ~[]byte](dst []byte, s S) []byte {
	for i := range len(s) {
		if s[i] <= 1 { // 0 and 1 are 1 1 and 1 2, as 0 is the end
			dst = append(dst, 1, s[i]+1)
			continue
		}
		dst = append(dst, s[i])
	}
	return append(dst, 0)
}

// Descend reverses the sort order of the part of key that starts at byte from.
func Descend(key []byte, from int) []byte {
	for i := from; i < len(key); i++ {
		key[i] = ^key[i]
	}
	return key
}
