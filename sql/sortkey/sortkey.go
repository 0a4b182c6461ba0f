// Package sortkey encodes SQL values as normalised keys: byte strings whose bytewise order is the order of the values.
//
// Invariants:
//
//  1. Values that SQL compares as equal have equal keys: 1.0 and 1.00, 0 and -0, all NaNs, '1 day' and '24 hours'. A key
//     therefore cannot be decoded into the original value.
//  2. No key is a prefix of another key of the same columns, so more bytes can be appended without changing the order.
//  3. Keys are stored in checkpoints, so the encoding must not change.
//
// NULL is 0x00 if it sorts first and 0xFF otherwise. Other values never start with these bytes, and all of their bytes
// are inverted in descending order:
//
//	boolean             0x01 for false, 0x02 for true
//	integer, date, time 0x80+n and n big-endian bytes; 0x7F-n and the low n bytes if negative
//	interval            its length in microseconds, as an integer
//	float               0x01 and 8 bytes, with NaN after infinity
//	string, bytes       0x01, the bytes with 0x00 and 0x01 escaped as 0x01 0x01 and 0x01 0x02, and 0x00
//	decimal             0x02 for zero; 0x03 and the magnitude if positive; 0x01 and the inverted magnitude if negative
//	array               0x01, the keys of the elements in ascending order with NULL last, and 0x00
//
// The magnitude of a decimal is its decimal exponent as an integer, its first 19 significant digits in 8 bytes, and then
// 0x00 if all further digits are zero, or else 0x01 and the next 19 digits in 8 bytes.
package sortkey

import (
	"encoding/binary"
	"math"
	"math/bits"

	"github.com/weirflow/weir/table"
)

// Column is one item of an ORDER BY clause.
type Column struct {
	// Index is the position of the column in a chunk.
	Index                  int
	Type                   table.Type
	Descending, NullsFirst bool
}

// Append appends the key of a row of a chunk.
func Append(dst []byte, columns []Column, c *table.Chunk, row int) []byte {
	for i := range columns {
		dst = columns[i].Append(dst, &c.Columns[columns[i].Index], row)
	}
	return dst
}

// Append appends the key of one value. It ignores Index.
func (c *Column) Append(dst []byte, v *table.Vector, row int) []byte {
	if v.Null(row) {
		if c.NullsFirst {
			return append(dst, 0x00)
		}
		return append(dst, 0xFF)
	}
	start := len(dst)
	switch c.Type.Kind.Store() {
	case table.InIntegers:
		dst = appendInteger(dst, v.Integers[row])
	case table.InFloats:
		dst = appendFloat(dst, v.Floats[row])
	case table.InNumbers:
		dst = appendDecimal(dst, v.Numbers[row])
	case table.InIntervals:
		dst = appendInteger(dst, v.Intervals[row].Order())
	case table.InBools:
		dst = append(dst, 1)
		if v.Bools[row] {
			dst[start] = 2
		}
	case table.InTexts:
		if c.Type.Kind == table.Array {
			dst = appendArray(dst, *c.Type.Element, v.Texts[row])
		} else {
			dst = appendString(dst, v.Texts[row])
		}
	}
	if c.Descending {
		invert(dst[start:])
	}
	return dst
}

func invert(b []byte) {
	for i := range b {
		b[i] = ^b[i]
	}
}

func appendInteger(dst []byte, v int64) []byte {
	n := (bits.Len64(uint64(v^v>>63)) + 7) / 8
	tag := byte(0x80+n) ^ byte(v>>63)
	dst = binary.BigEndian.AppendUint64(append(dst, tag), uint64(v)<<(64-8*n))
	return dst[:len(dst)-8+n]
}

func appendFloat(dst []byte, v float64) []byte {
	u := math.Float64bits(v)
	switch {
	case math.IsNaN(v):
		u = math.MaxUint64
	case v < 0:
		u = ^u
	default: // also -0, whose sign bit is already set
		u |= 1 << 63
	}
	return binary.BigEndian.AppendUint64(append(dst, 1), u)
}

func appendString(dst []byte, s string) []byte {
	dst = append(dst, 1)
	start := 0
	for i := range len(s) {
		if s[i] <= 1 {
			dst = append(append(dst, s[start:i]...), 1, s[i]+1)
			start = i + 1
		}
	}
	return append(append(dst, s[start:]...), 0)
}

// wordDigits is the number of decimal digits that always fit in a uint64.
const wordDigits = 19

var powersOfTen = func() (p [wordDigits + 1]uint64) {
	p[0] = 1
	for i := 1; i < len(p); i++ {
		p[i] = 10 * p[i-1]
	}
	return p
}()

// digits returns the number of decimal digits of u, which is between 1 and 10^19-1.
func digits(u uint64) int {
	n := bits.Len64(u) * 1233 >> 12 // 1233/4096 is log10(2)
	if u >= powersOfTen[n] {
		n++
	}
	return min(n, wordDigits)
}

func appendDecimal(dst []byte, v table.Number) []byte {
	sign := v.Sign()
	dst = append(dst, byte(2+sign))
	if sign == 0 {
		return dst
	}
	if sign < 0 {
		v = v.Negative()
	}
	var head, tail uint64
	var n int
	if v.High == 0 && v.Low < powersOfTen[wordDigits] {
		n = digits(v.Low)
		head = v.Low * powersOfTen[wordDigits-n]
	} else {
		high, low := bits.Div64(uint64(v.High), v.Low, powersOfTen[wordDigits])
		n = digits(high)
		shift := powersOfTen[wordDigits-n]
		head, tail = high*shift+low/powersOfTen[n], low%powersOfTen[n]*shift
		n += wordDigits
	}
	start := len(dst)
	dst = binary.BigEndian.AppendUint64(appendInteger(dst, int64(n)-int64(v.Scale)), head)
	if tail == 0 {
		dst = append(dst, 0)
	} else {
		dst = binary.BigEndian.AppendUint64(append(dst, 1), tail)
	}
	if sign < 0 {
		invert(dst[start:])
	}
	return dst
}

// appendArray ignores parse errors, because the text of an array was validated when it entered the query.
func appendArray(dst []byte, element table.Type, text string) []byte {
	elements, _ := table.Elements(text)
	column, v := Column{Type: element}, table.NewVector(element.Kind.Store(), 1)
	dst = append(dst, 1)
	for _, e := range elements {
		if e.Null || v.SetText(element, 0, e.Text) != nil {
			dst = append(dst, 0xFF)
		} else {
			dst = column.Append(dst, &v, 0)
		}
	}
	return append(dst, 0)
}
