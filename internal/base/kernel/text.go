package kernel

import (
	"encoding/binary"
	"math/bits"
	"unsafe"
)

// The lowest and the highest bit of each byte of a word.
const (
	lowBits  = 0x0101010101010101
	highBits = 0x8080808080808080
)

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

// Delimiters writes the positions of the bytes that equal a, b or c to dst, and returns their number. It may overwrite
// as many elements of dst as the text has bytes.
func Delimiters(dst []int32, text []byte, a, b, c byte) (n int) {
	dst = prefix(dst, len(text))
	i := vectorPart(len(text)) &^ 31
	if i > 0 {
		n = delimitersAVX2(dst, text[:i], a, b, c)
	}
	for ; i+8 <= len(text); i += 8 {
		word := binary.LittleEndian.Uint64(text[i:])
		for found := equalBytes(word, a) | equalBytes(word, b) | equalBytes(word, c); found != 0; found &= found - 1 {
			dst[n] = int32(i + bits.TrailingZeros64(found)/8)
			n++
		}
	}
	for ; i < len(text); i++ {
		dst[n] = int32(i)
		n += count(text[i] == a || text[i] == b || text[i] == c)
	}
	return n
}

// equalBytes sets the highest bit of each byte of a word that equals c.
func equalBytes(word uint64, c byte) uint64 {
	word ^= uint64(c) * lowBits
	return ^(word&^highBits + 0x7f*lowBits | word) & highBits
}

// Unescaped passes over the bytes from b[from] on that a JSON string can contain without an escape. It returns the
// position of the first quote, backslash or control character, or else len(b), and whether it has passed only ASCII.
func Unescaped(b []byte, from int) (end int, ascii bool) {
	if vectors && len(b) >= 32 && uint(from) < uint(len(b)) {
		return unescapedAVX2(b, from)
	}
	var all uint64
	for end = min(from, len(b)); ; end += 8 {
		// The padding is a control character. A borrow can mark further bytes, but only after the first match.
		word := paddedWord(b, end)
		found := (word - ' '*lowBits | (word ^ '"'*lowBits - lowBits) | (word ^ '\\'*lowBits - lowBits)) &^ word & highBits
		if found != 0 {
			all |= word & (found ^ (found - 1))
			return end + bits.TrailingZeros64(found)/8, all&highBits == 0
		}
		all |= word
	}
}
