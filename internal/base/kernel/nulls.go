package kernel

import (
	"encoding/binary"
	"math/bits"
	"unsafe"
)

// ZeroBits sets each flag to whether its bit is zero, beginning at a bit offset of src, and returns the number of bits
// that are one. Bytes beyond the end of src count as zero.
func ZeroBits(dst []bool, src []byte, bit int) (ones int) {
	for len(dst) > 0 {
		word := paddedWord(src, bit>>3) >> (bit & 7)
		n := min(len(dst), 56)
		ones += bits.OnesCount64(word & (1<<n - 1))
		bit += n
		for ; n >= 8; n -= 8 {
			// Each byte of the product keeps one bit, which the addition carries to the top of the byte.
			spread := (^word&0xff*lowBits)&0x8040201008040201 + 0x7f*lowBits
			binary.LittleEndian.PutUint64(view[byte](dst), spread>>7&lowBits)
			dst = dst[8:]
			word >>= 8
		}
		for i := range dst[:n] {
			dst[i] = word>>i&1 == 0
		}
		dst = dst[n:]
	}
	return ones
}

// Spread moves the first values to the rows that are not NULL, of which there must be present, and sets the other rows
// to zero.
func Spread[T int32 | uint32 | float32 | int64 | uint64 | float64](values []T, nulls []bool, present int) {
	values = prefix(values, len(nulls))
	part := vectorPart(len(nulls))
	for i := len(nulls) - 1; i >= part; i-- {
		if nulls[i] {
			values[i] = 0
		} else {
			present--
			values[i] = values[present]
		}
	}
	switch {
	case part == 0:
	case unsafe.Sizeof(values[0]) == 4:
		present = spread32AVX2(view[uint32](values), nulls[:part], present)
	default:
		present = spread64AVX2(view[uint64](values), nulls[:part], present)
	}
	if present != 0 {
		panic("kernel: the number of values differs from that of the rows that are not NULL")
	}
}
