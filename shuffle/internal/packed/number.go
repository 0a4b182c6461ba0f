package packed

import (
	"encoding/binary"
	"fmt"
	"math/bits"
	"slices"
	"unsafe"
)

// Number locates an integer, a float or a boolean in a record.
type Number struct {
	Offset, Size uintptr
	Signed       bool
}

// Load reads the number from each of the records at p, which are stride bytes apart.
func (c Number) Load(to []uint64, p unsafe.Pointer, stride uintptr) {
	p = unsafe.Add(p, c.Offset)
	if c.Size == 8 {
		for i := range to {
			to[i] = *(*uint64)(unsafe.Add(p, uintptr(i)*stride))
		}
		return
	}
	for i := range to {
		switch at := unsafe.Add(p, uintptr(i)*stride); c.Size {
		case 4:
			to[i] = uint64(*(*uint32)(at))
		case 2:
			to[i] = uint64(*(*uint16)(at))
		default:
			to[i] = uint64(*(*uint8)(at))
		}
	}
	if c.Signed {
		unused := 64 - 8*int(c.Size)
		for i, v := range to {
			to[i] = uint64(int64(v<<unused) >> unused)
		}
	}
}

// Store is the reverse of Load.
func (c Number) Store(from []uint64, p unsafe.Pointer, stride uintptr) {
	p = unsafe.Add(p, c.Offset)
	if c.Size == 8 {
		for i, v := range from {
			*(*uint64)(unsafe.Add(p, uintptr(i)*stride)) = v
		}
		return
	}
	for i, v := range from {
		switch at := unsafe.Add(p, uintptr(i)*stride); c.Size {
		case 4:
			*(*uint32)(at) = uint32(v)
		case 2:
			*(*uint16)(at) = uint16(v)
		default:
			*(*uint8)(at) = uint8(v)
		}
	}
}

// maxShifted is the largest width at which a value fits into one word at any bit offset. Wider values take 64 bits.
const maxShifted = 56

// appendNumbers appends the minimum of the values, a width in bits, and the difference of each value from the minimum.
func appendNumbers(dst []byte, values []uint64, signed bool) []byte {
	least, width := frame(values, signed)
	dst = append(binary.AppendVarint(dst, int64(least)), byte(width))
	start := len(dst)
	end := start + (len(values)*int(width)+7)/8
	dst = slices.Grow(dst, end-start+8)
	out := dst[start : end+8]
	switch width {
	case 0:
	case 64:
		for i, v := range values {
			binary.LittleEndian.PutUint64(out[8*i:], v-least)
		}
	default:
		putBits(out, values, least, width)
	}
	return dst[:end]
}

// frame returns the minimum of the values, and the width of their differences from it.
func frame(values []uint64, signed bool) (least uint64, width uint) {
	var flip uint64
	if signed {
		flip = 1 << 63
	}
	least = values[0] ^ flip
	most := least
	for _, v := range values {
		least = min(least, v^flip)
		most = max(most, v^flip)
	}
	width = uint(bits.Len64(most - least))
	if width > maxShifted {
		width = 64
	}
	return least ^ flip, width
}

// putBits writes whole words, so out needs eight spare bytes.
func putBits(out []byte, values []uint64, least uint64, width uint) {
	var word uint64
	var used uint
	for _, v := range values {
		v -= least
		word |= v << (used & 63)
		used += width
		if used >= 64 {
			binary.LittleEndian.PutUint64(out, word)
			out = out[8:]
			used -= 64
			word = v >> ((width - used) & 63)
		}
	}
	binary.LittleEndian.PutUint64(out, word)
}

// readNumbers fills values with what appendNumbers wrote.
func readNumbers(src []byte, values []uint64) (rest []byte, err error) {
	first, n := binary.Varint(src)
	if n <= 0 || n == len(src) {
		return nil, errTruncated
	}
	least := uint64(first)
	width := uint(src[n])
	src = src[n+1:]
	size := (len(values)*int(width) + 7) / 8
	switch {
	case width > maxShifted && width != 64:
		return nil, fmt.Errorf("invalid width of %d bits", width)
	case size > len(src):
		return nil, errTruncated
	case width == 0:
		for i := range values {
			values[i] = least
		}
		return src, nil
	}
	mask := uint64(1)<<width - 1
	var bit uint
	i := 0
	for ; i < len(values) && bit/8+8 <= uint(len(src)); i++ {
		word := (*[8]byte)(unsafe.Pointer(&src[bit/8]))
		values[i] = binary.LittleEndian.Uint64(word[:])>>(bit%8)&mask + least
		bit += width
	}
	for ; i < len(values); i++ {
		var word [8]byte
		copy(word[:], src[bit/8:])
		values[i] = binary.LittleEndian.Uint64(word[:])>>(bit%8)&mask + least
		bit += width
	}
	return src[size:], nil
}
