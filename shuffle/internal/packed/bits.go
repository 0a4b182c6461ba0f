package packed

import (
	"encoding/binary"
	"fmt"
	"math/bits"
	"slices"
	"unsafe"
)

// vector is a non-empty sequence of 64-bit words at equal distances: a slice, or one field of an array of records.
type vector struct {
	first  unsafe.Pointer
	stride uintptr
	len    int
}

func vectorOf[V ~int64 | ~uint64](values []V) vector {
	return vector{first: unsafe.Pointer(&values[0]), stride: 8, len: len(values)}
}

func (v vector) at(i int) *uint64 { return (*uint64)(unsafe.Add(v.first, uintptr(i)*v.stride)) }

// maxShifted is the largest width at which a value fits into one word at any bit offset. Wider values take 64 bits.
const maxShifted = 56

// appendNumbers appends the minimum of the values, a width in bits, and the difference of each value from the minimum.
func appendNumbers(dst []byte, values vector) []byte {
	least, most := values.bounds()
	width := uint(bits.Len64(uint64(most - least)))
	if width > maxShifted {
		width = 64
	}
	dst = append(binary.AppendVarint(dst, least), byte(width))
	start := len(dst)
	end := start + (values.len*int(width)+7)/8
	dst = slices.Grow(dst, end-start+8)
	out := dst[start : end+8]
	switch width {
	case 0:
	case 64:
		for i := range values.len {
			binary.LittleEndian.PutUint64(out[8*i:], *values.at(i)-uint64(least))
		}
	default:
		values.putBits(out, uint64(least), width)
	}
	return dst[:end]
}

// bounds compares all values as signed. Differences wrap around, so unsigned values are restored as well.
func (v vector) bounds() (least, most int64) {
	least = int64(*v.at(0))
	most = least
	for i := range v.len {
		x := int64(*v.at(i))
		least = min(least, x)
		most = max(most, x)
	}
	return least, most
}

// putBits writes whole words, so out needs eight spare bytes.
func (v vector) putBits(out []byte, least uint64, width uint) {
	var word uint64
	var used uint
	for i := range v.len {
		x := *v.at(i) - least
		word |= x << (used & 63)
		used += width
		if used >= 64 {
			binary.LittleEndian.PutUint64(out, word)
			out = out[8:]
			used -= 64
			word = x >> ((width - used) & 63)
		}
	}
	binary.LittleEndian.PutUint64(out, word)
}

// getBits is the reverse of putBits.
func (v vector) getBits(src []byte, least uint64, width uint) {
	mask := uint64(1)<<width - 1
	whole := 0 // the number of values from whose first byte a whole word can be read
	if len(src) >= 8 {
		whole = min(v.len, (len(src)-8)*8/int(width))
	}
	first := unsafe.Pointer(unsafe.SliceData(src))
	var bit uint
	for i := range whole {
		word := (*[8]byte)(unsafe.Add(first, bit/8))
		*v.at(i) = binary.LittleEndian.Uint64(word[:])>>(bit%8)&mask + least
		bit += width
	}
	for i := whole; i < v.len; i++ {
		var word [8]byte
		copy(word[:], src[bit/8:])
		*v.at(i) = binary.LittleEndian.Uint64(word[:])>>(bit%8)&mask + least
		bit += width
	}
}

// readNumbers fills values with what appendNumbers wrote.
func readNumbers(src []byte, values vector) (rest []byte, err error) {
	least, n := binary.Varint(src)
	if n <= 0 || n == len(src) {
		return nil, errTruncated
	}
	width := uint(src[n])
	src = src[n+1:]
	size := (values.len*int(width) + 7) / 8
	switch {
	case width > maxShifted && width != 64:
		return nil, fmt.Errorf("invalid width of %d bits", width)
	case size > len(src):
		return nil, errTruncated
	case width == 0:
		for i := range values.len {
			*values.at(i) = uint64(least)
		}
	default:
		values.getBits(src, uint64(least), width)
	}
	return src[size:], nil
}
