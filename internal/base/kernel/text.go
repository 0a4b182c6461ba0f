package kernel

import (
	"encoding/binary"
	"unsafe"
)

// highBits has the highest bit of each byte of a word.
const highBits = 0x8080808080808080

// ASCII reports whether all bytes of s are below 128.
func ASCII(s string) bool {
	b := unsafe.Slice(unsafe.StringData(s), len(s))
	if len(b) < 8 {
		return paddedWord(b, 0)&highBits == 0
	}
	if vectors && len(b) >= 64 {
		return asciiAVX2(b)
	}
	order := binary.LittleEndian
	all := order.Uint64(b[len(b)-8:])
	for ; len(b) > 32 && all&highBits == 0; b = b[32:] {
		all |= order.Uint64(b) | order.Uint64(b[8:]) | order.Uint64(b[16:]) | order.Uint64(b[24:])
	}
	for ; len(b) > 8 && all&highBits == 0; b = b[8:] {
		all |= order.Uint64(b)
	}
	return all&highBits == 0
}
