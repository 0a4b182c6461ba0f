package orc

import (
	"encoding/binary"
	"errors"
	"math/bits"
)

// inflater decodes DEFLATE (RFC 1951) from one buffer into another. ZLIB is Hive's default codec and takes most of the time
// of a scan. With klauspost's flate, which reads byte by byte and copies through a window, a scan takes a third longer.
type inflater struct {
	src                 []byte // with inflatePadding
	at                  int
	bits                uint64
	count               uint // of the bits that are loaded
	literals, distances huffman
}

// inflatePadding is the number of bytes after the input that the inflater loads, and ignores.
const inflatePadding = 16

var errDeflate = errors.New("it is not valid DEFLATE")

// An entry of a decoding table has the length of the code in bits 0 to 3, the number of extra bits in bits 4 to 7, one of
// these flags, and a value in bits 16 to 31. It is 0 if there is no code.
const (
	isLiteral = 1 << (8 + iota)
	isBase    // of a length or a distance
	isEnd

	tableBits = 11
	maxCode   = 15
)

var literalEntries, distanceEntries = func() (literals [288]uint32, distances [32]uint32) {
	for i := range uint32(256) {
		literals[i] = i<<16 | isLiteral
	}
	literals[256], literals[285] = isEnd, 258<<16|isBase
	for i, base := 0, 3; i < 28; i++ {
		extra := max(i/4-1, 0)
		literals[257+i] = uint32(base<<16 | isBase | extra<<4)
		base = base + 1<<extra
	}
	for i, base := 0, 1; i < 30; i++ {
		extra := max(i/2-1, 0)
		distances[i] = uint32(base<<16 | isBase | extra<<4)
		base = base + 1<<extra
	}
	return literals, distances
}()

// huffman is a canonical Huffman code.
type huffman struct {
	table  [1 << tableBits]uint32 // by the next bits of the input; 0 for longer codes
	counts [maxCode + 1]int       // of the codes of each length
	sorted [288]uint32            // the entries in the order of their codes
}

// build reports whether there is a code with the given length for each symbol.
func (h *huffman) build(lengths []byte, entries []uint32) bool {
	clear(h.counts[:])
	clear(h.table[:])
	for _, length := range lengths {
		h.counts[length]++
	}
	var code, index [maxCode + 2]int // the next ones of each length
	for length := 1; length <= maxCode; length++ {
		end := code[length] + h.counts[length]
		if end > 1<<length {
			return false
		}
		code[length+1], index[length+1] = 2*end, index[length]+h.counts[length]
	}
	for symbol, length := range lengths {
		if length == 0 {
			continue
		}
		entry := entries[symbol] | uint32(length)
		h.sorted[index[length]] = entry
		for i := int(bits.Reverse16(uint16(code[length])) >> (16 - length)); length <= tableBits && i < len(h.table); i += 1 << length {
			h.table[i] = entry
		}
		code[length]++
		index[length]++
	}
	return true
}

// search returns the entry of a code of any length.
func (h *huffman) search(input uint64) uint32 {
	for length, code, index := 1, 0, 0; length <= maxCode; length++ {
		// It counts from the first code of this length.
		code = code<<1 | int(input&1)
		input = input >> 1
		if code < h.counts[length] {
			return h.sorted[index+code]
		}
		code, index = code-h.counts[length], index+h.counts[length]
	}
	return 0
}

// take returns the next n bits, at most 16. Beyond the input they are arbitrary.
func (z *inflater) take(n uint) int {
	for ; z.count < n; z.count += 8 {
		z.bits |= uint64(z.src[min(z.at, len(z.src)-1)]) << z.count
		z.at++
	}
	value := int(z.bits & (1<<n - 1))
	z.bits = z.bits >> n
	z.count -= n
	return value
}

// inflate returns the number of bytes in dst. src must have the capacity for inflatePadding.
func (z *inflater) inflate(dst, src []byte) (n int, err error) {
	z.src = src[:len(src)+inflatePadding]
	z.at = 0
	z.bits = 0
	z.count = 0
	for last := false; !last && err == nil; {
		last = z.take(1) == 1
		switch kind := z.take(2); {
		case kind == 0:
			n, err = z.stored(dst, n)
		case kind == 1 && z.fixedCodes(), kind == 2 && z.dynamicCodes():
			n, err = z.block(dst, n)
		default:
			err = errDeflate
		}
		if z.at-int(z.count/8) > len(src) {
			err = errDeflate
		}
	}
	return n, err
}

func (z *inflater) stored(dst []byte, n int) (int, error) {
	z.at = z.at - int(z.count/8)
	z.bits = 0
	z.count = 0
	size := z.take(16)
	switch {
	case size^z.take(16) != 0xffff || z.at+size > len(z.src):
		return n, errDeflate
	case size > len(dst)-n:
		return n, errBlockSize
	}
	z.at += copy(dst[n:], z.src[z.at:z.at+size])
	return n + size, nil
}

func (z *inflater) fixedCodes() bool {
	var lengths [288 + 32]byte
	fill(lengths[:288], 8)
	fill(lengths[144:256], 9)
	fill(lengths[256:280], 7)
	fill(lengths[288:], 5)
	return z.literals.build(lengths[:288], literalEntries[:]) && z.distances.build(lengths[288:], distanceEntries[:])
}

func (z *inflater) dynamicCodes() bool {
	var memory [288 + 32]byte
	literals := z.take(5) + 257
	lengths := memory[:literals+z.take(5)+1]
	var ofLengths [19]byte
	for _, symbol := range []int{16, 17, 18, 0, 8, 7, 9, 6, 10, 5, 11, 4, 12, 3, 13, 2, 14, 1, 15}[:z.take(4)+4] {
		ofLengths[symbol] = byte(z.take(3))
	}
	h := &z.distances
	if !h.build(ofLengths[:], literalEntries[:]) {
		return false
	}
	for i := 0; i < len(lengths); {
		ahead := uint64(z.take(7))
		entry := h.table[ahead]
		unused := 7 - uint(entry&15)
		z.bits = z.bits<<unused | ahead>>(entry&15)
		z.count += unused
		length, repeat := byte(entry>>16), 1
		switch {
		case entry == 0, length == 16 && i == 0:
			return false
		case length == 16:
			length = lengths[i-1]
			repeat = 3 + z.take(2)
		case length == 17:
			length = 0
			repeat = 3 + z.take(3)
		case length == 18:
			length = 0
			repeat = 11 + z.take(7)
		}
		if repeat > len(lengths)-i {
			return false
		}
		fill(lengths[i:i+repeat], length)
		i += repeat
	}
	return z.literals.build(lengths[:literals], literalEntries[:]) && z.distances.build(lengths[literals:], distanceEntries[:])
}

// block decodes a compressed block behind the first n bytes of dst.
func (z *inflater) block(dst []byte, n int) (int, error) {
	const mask = 1<<tableBits - 1
	src := z.src
	at := z.at
	input := z.bits
	count := z.count
	for at+8 <= len(src) && n < len(dst)-2 {
		// At least 56 bits are loaded, and a match takes at most 48. Those above count are loaded again unchanged.
		input |= binary.LittleEndian.Uint64(src[at:at+8]) << (count & 63)
		at = at + int(63-count)>>3
		count = count | 56
		entry := z.literals.table[input&mask]
		if entry == 0 {
			entry = z.literals.search(input)
		}
		input = input >> (entry & 15)
		count = count - uint(entry&15)
		if entry&isLiteral != 0 {
			dst[n] = byte(entry >> 16)
			n++
			for range 2 {
				if entry = z.literals.table[input&mask]; entry&isLiteral == 0 {
					break
				}
				dst[n] = byte(entry >> 16)
				input = input >> (entry & 15)
				count = count - uint(entry&15)
				n++
			}
			continue
		}
		if entry&isBase == 0 {
			z.at = at
			z.bits = input & (1<<count - 1)
			z.count = count
			if entry&isEnd == 0 {
				return n, errDeflate
			}
			return n, nil
		}
		extra := entry >> 4 & 15
		end := n + int(entry>>16) + int(input&(1<<extra-1))
		input = input >> extra
		count -= uint(extra)
		if entry = z.distances.table[input&mask]; entry == 0 {
			entry = z.distances.search(input)
		}
		input = input >> (entry & 15)
		extra = entry >> 4 & 15
		from := n - int(entry>>16) - int(input&(1<<extra-1))
		input = input >> extra
		count = count - uint(entry&15+extra)
		switch {
		case entry&isBase == 0 || from < 0:
			return n, errDeflate
		case end+8 > len(dst):
			return n, errBlockSize
		case n-from >= 8:
			for ; n < end; n, from = n+8, from+8 {
				*(*[8]byte)(dst[n:]) = *(*[8]byte)(dst[from:])
			}
		default: // The match overlaps its own output.
			for n < end {
				n += copy(dst[n:end], dst[from:n])
			}
		}
		n = end
	}
	if at+8 > len(src) {
		return n, errDeflate
	}
	return n, errBlockSize
}
