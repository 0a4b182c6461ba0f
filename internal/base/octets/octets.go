// Package octets reads numbers and finds marks in texts, eight bytes at a time.
//
// A word holds eight bytes, the first one lowest. Masks have the highest bit of each byte that is meant. All is pure, and as
// fast as it gets without vector instructions, since texts in files are short.
package octets

import (
	"encoding/binary"
	"math/bits"
)

// Each byte's lowest and highest bit.
const (
	Lows  = 0x0101010101010101
	Highs = 0x8080808080808080
)

// Word is the eight bytes at b[i], which must be there.
func Word(b []byte, i int) uint64 { return binary.LittleEndian.Uint64(b[i:]) }

// Zeros marks the bytes of w that are 0. The first mark is right; behind it there may be one too many.
func Zeros(w uint64) uint64 { return (w - Lows) &^ w & Highs }

// AllZeros marks the bytes of w that are 0, and no other. It takes longer than Zeros.
func AllZeros(w uint64) uint64 { return ^(w&^Highs + ^uint64(Highs) | w) & Highs }

// First is the index of the first byte that mask marks, 8 if there is none.
func First(mask uint64) int { return bits.TrailingZeros64(mask) >> 3 }

// mostDigits is how many Digits reads, so that no number is too large.
const mostDigits = 16

// Digits reads the number at b[i], of at most 16 digits, and returns where it ends: at i where there is none.
func Digits(b []byte, i int) (v uint64, end int) {
	if len(b)-i < 16 {
		for end = i; end < len(b) && b[end]-'0' <= 9 && end-i < mostDigits; end++ {
			v = 10*v + uint64(b[end]-'0')
		}
		return v, end
	}
	v, n := Short(Word(b, i))
	if n < 8 {
		return v, i + n
	}
	more, n := Short(Word(b, i+8))
	return v*tens[n] + more, i + 8 + n
}

// Short reads the number that w begins with, and says how many digits it has: 8 if there may be more behind w.
func Short(w uint64) (v uint64, digits int) {
	w ^= '0' * Lows
	digits = First(others(w))
	return number(w << (64 - 8*digits)), digits
}

// others marks what is above 9, if only the first mark is looked at.
func others(w uint64) uint64 { return (w + (0x80-10)*Lows | w) & Highs }

// number makes one number of eight digits: of neighbours first, then of pairs, then of fours.
func number(w uint64) uint64 {
	w = w*10 + w>>8
	return (w&0x000000ff000000ff*(100+1_000_000<<32) + w>>16&0x000000ff000000ff*(1+10_000<<32)) >> 32
}

var tens = [...]uint64{1, 1e1, 1e2, 1e3, 1e4, 1e5, 1e6, 1e7, 1e8, 1e9, 1e10, 1e11, 1e12, 1e13, 1e14, 1e15, 1e16}

// Decimal reads a number of few digits without a sign, with or without mark and decimals. It returns where it ends, or i if it has
// more digits than are sure to be right, or none on one side of the mark.
func Decimal(b []byte, i int, mark byte) (v float64, end int) {
	n, end := Digits(b, i)
	if end == i || end == len(b) || b[end] != mark {
		if n > exact {
			end = i
		}
		return float64(n), end
	}
	more, last := Digits(b, end+1)
	places := last - end - 1
	if places == 0 || last-i > mostDigits {
		return 0, i
	}
	if n = n*tens[places] + more; n > exact {
		return 0, i
	}
	// Both are exact, so that the quotient is rounded once, as it should be.
	return float64(n) / float64(tens[places]), last
}

// exact is up to where all whole numbers are floats.
const exact = 1 << 53
