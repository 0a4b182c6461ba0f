package kernel

import (
	"encoding/binary"
	"unsafe"
)

// maxVectorWidth is the greatest width of a number that lies within four bytes at every bit offset.
const maxVectorWidth = 25

// Unpack fills dst with numbers of up to 32 bits, which are packed from a bit offset of src on with the lowest bit
// first. Bytes beyond the end of src count as zero. It returns the greatest number.
func Unpack(dst []uint32, src []byte, bit int, width uint) (greatest uint32) {
	// Eight numbers take width bytes, and the assembly loads up to 32 bytes for them.
	if room := len(src) - bit/8 - 32; vectors && room >= 0 && len(dst) >= 8 && width <= maxVectorWidth {
		groups := len(dst) / 8
		if (groups-1)*int(width) > room {
			groups = room/int(width) + 1
		}
		greatest = unpackAVX2(dst[:8*groups], src[bit/8:], uint(bit&7), width)
		dst = dst[8*groups:]
		bit += 8 * groups * int(width)
	}
	mask := uint64(1)<<width - 1
	// Four numbers of up to 14 bits lie within one word.
	for ; width <= 14 && len(dst) >= 4 && bit>>3+8 <= len(src); dst = dst[4:] {
		word := binary.LittleEndian.Uint64(src[bit>>3:]) >> (bit & 7)
		dst[0] = uint32(word & mask)
		dst[1] = uint32(word >> width & mask)
		dst[2] = uint32(word >> (2 * width) & mask)
		dst[3] = uint32(word >> (3 * width) & mask)
		greatest = max(greatest, max(dst[0], dst[1], dst[2], dst[3]))
		bit += 4 * int(width)
	}
	for i := range dst {
		dst[i] = uint32(paddedWord(src, bit>>3) >> (bit & 7) & mask)
		greatest = max(greatest, dst[i])
		bit += int(width)
	}
	return greatest
}

// paddedWord returns the eight bytes at an offset, with zeros for those beyond the end of b.
func paddedWord(b []byte, at int) (word uint64) {
	if at+8 <= len(b) {
		return binary.LittleEndian.Uint64(b[at:])
	}
	for i := len(b) - 1; i >= at; i-- {
		word = word<<8 | uint64(b[i])
	}
	return word
}

// Widen copies src to dst.
func Widen(dst []int64, src []int32) {
	dst = prefix(dst, len(src))
	done := vectorPart(len(src))
	if done > 0 {
		widenAVX2(dst, src[:done])
	}
	for i := done; i < len(src); i++ {
		dst[i] = int64(src[i])
	}
}

// Gather sets dst[i] to values[codes[i]]. It panics if a code is out of range.
func Gather[T int64 | uint64 | float64, C int32 | uint32](dst, values []T, codes []C) {
	dst = prefix(dst, len(codes))
	done := 0
	if n := vectorPart(len(codes)); n > 0 && len(values) > 0 {
		done = gatherAVX2(view[uint64](dst), view[uint64](values), view[uint32](codes[:n]), lastIndex(len(values)))
	}
	for i := done; i < len(codes); i++ {
		dst[i] = values[codes[i]]
	}
}

// lastIndex returns the greatest index of n > 0 elements that a gather instruction can address.
func lastIndex(n int) uint32 { return uint32(min(n-1, 1<<31-1)) }

// vectorPart returns how many of n values the assembly processes: a multiple of eight.
func vectorPart(n int) int {
	if !vectors {
		return 0
	}
	return n &^ 7
}

// prefix returns s[:n], but panics if n exceeds the length of s rather than its capacity.
func prefix[T any](s []T, n int) []T { return s[:len(s):len(s)][:n] }

// view reinterprets the elements of a slice as another type of the same size.
func view[To, From any](s []From) []To {
	return unsafe.Slice((*To)(unsafe.Pointer(unsafe.SliceData(s))), len(s))
}
