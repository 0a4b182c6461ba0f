package kernel

import "unsafe"

// Expand32 sets dst[i] to the next value of src if bit i of present is set, and to absent otherwise. The lowest bit of a
// byte comes first. dst must not overlap src.
func Expand32[T int32 | uint32 | float32](dst, src []T, present []byte, absent T) {
	done, used := 0, 0
	if n := vectorPart(len(dst)); n > 0 {
		done, used = expand32AVX2(view[uint32](dst), view[uint32](src), prefix(present, n/8), *(*uint32)(unsafe.Pointer(&absent)))
	}
	expand(dst[done:], src[used:], present[done/8:], absent)
}

// Expand64 is [Expand32] for 64-bit values. Absent values are zero.
func Expand64[T int64 | float64](dst, src []T, present []byte) {
	done, used := 0, 0
	if n := vectorPart(len(dst)); n > 0 {
		done, used = expand64AVX2(view[uint64](dst), view[uint64](src), prefix(present, n/8))
	}
	expand(dst[done:], src[used:], present[done/8:], 0)
}

func expand[T any](dst, src []T, present []byte, absent T) {
	used := 0
	for i := range dst {
		dst[i] = absent
		if present[i>>3]>>(i&7)&1 != 0 {
			dst[i] = src[used]
			used++
		}
	}
}

// Gather32 is [Gather] for 32-bit values.
func Gather32[T, C int32 | uint32](dst, values []T, codes []C) {
	dst = prefix(dst, len(codes))
	done := 0
	if n := vectorPart(len(codes)); n > 0 && len(values) > 0 {
		done = gather32AVX2(view[uint32](dst), view[uint32](values), view[uint32](codes[:n]), lastIndex(len(values)))
	}
	for i := done; i < len(codes); i++ {
		dst[i] = values[codes[i]]
	}
}
