package kernel

import (
	"encoding/binary"
	"math"

	"github.com/klauspost/compress/s2"
)

// snappyMargin is the distance that the assembly keeps from the ends of its slices. It copies whole registers, whatever
// the length of an element.
const snappyMargin = 96

// Snappy decompresses a block into dst, and returns the number of bytes. It fails if they do not fit.
//
// The library's decoder branches on the kind and the length of each element, which a CPU cannot predict in columns of
// short values: the assembly decodes the pages of DuckDB's Parquet files 1.2 to 2.5 times as fast. The library remains the
// fallback, and also decides about each block that the assembly does not accept.
func Snappy(dst, src []byte) (int, error) {
	size, err := s2.DecodedLen(src)
	if err != nil {
		return 0, err
	}
	if size > len(dst) {
		return 0, s2.ErrTooLarge
	}
	_, header := binary.Uvarint(src)
	if !vectors || !decodeSnappy(dst[:size], src[header:]) {
		_, err = s2.Decode(dst[:size:size], src)
	}
	return size, err
}

// Accelerated reports whether the assembly runs. Without it, [SnappyElements] is much slower than [Snappy].
func Accelerated() bool { return vectors }

// decodeSnappy reports whether the elements in src are valid and fill dst.
func decodeSnappy(dst, src []byte) bool {
	written, read, literal := SnappyElements(dst, src, 0)
	return written == len(dst) && read == len(src) && literal == 0
}

// SnappyElements decodes a part of a block to dst[written:], and returns the new value of written and the bytes that it
// has read. It stops before an element that is cut off, does not fit, or refers to bytes before dst. Of such a literal it
// copies as much as it can, and returns the length of the rest.
//
// The loop decodes the elements that the assembly leaves: the last ones, long literals, and copies with an offset of four
// bytes.
func SnappyElements(dst, src []byte, written int) (_, _ int, literal uint64) {
	size := len(src)
	wordTag := noWordTag
	sampleAt := len(src) - snappySpan/8 // the first values have nothing to refer to
	for len(src) > 0 && literal == 0 {
		if vectors && len(src) > snappyMargin && len(dst)-written > snappyMargin {
			if len(src) <= sampleAt+snappyMargin {
				wordTag = sampleWords(src)
				sampleAt = len(src) - snappySpan
			}
			var read int
			written, read = snappyAVX2(dst, src[:len(src)-max(sampleAt, 0)], written, wordTag)
			src = src[read:]
		}
		header, length, offset := snappyElement(paddedWord(src, 0))
		if header > len(src) {
			break
		}
		if src[0]&3 == 0 {
			src = src[header:]
			n := copy(dst[written:], src[:min(length, uint64(len(src)))])
			src = src[n:]
			written += n
			literal = length - uint64(n)
			continue
		}
		if length > uint64(len(dst)-written) || offset == 0 || offset > uint64(written) {
			break
		}
		src = src[header:]
		end := written + int(length)
		for from := written - int(offset); written < end; {
			written += copy(dst[written:end], dst[from:written])
		}
	}
	return written, size - len(src), literal
}

const (
	// snappySpan is the number of compressed bytes between two samples.
	snappySpan = 8 << 10
	// noWordTag equals no tag.
	noWordTag = 256
)

// sampleWords recognises a column of 64-bit numbers, in which nearly every value is a literal with its low bytes and a
// copy of the others. It returns the tag of these literals, or noWordTag.
func sampleWords(src []byte) int {
	const elements = 24
	var words [5]int // by the length of the literal
	var literal uint64
	for range elements {
		header, length, offset := snappyElement(paddedWord(src, 0))
		if length > 16 {
			break
		}
		if offset >= 8 && literal+length == 8 && 0 < literal && literal < uint64(len(words)) {
			words[literal]++
			if words[literal] == elements/2-2 {
				return int(literal-1) << 2
			}
		}
		literal = length * uint64(count(offset == 0))
		src = src[min(header+int(literal), len(src)):]
	}
	return noWordTag
}

// snappyElement parses the header that a word begins with (format_description.txt of Snappy). A literal has the offset 0.
func snappyElement(word uint64) (header int, length, offset uint64) {
	upper := word >> 2 & 63
	switch word & 3 {
	case 1:
		return 2, upper&7 + 4, upper>>3<<8 | word>>8&math.MaxUint8
	case 2:
		return 3, upper + 1, word >> 8 & math.MaxUint16
	case 3:
		return 5, upper + 1, word >> 8 & math.MaxUint32
	}
	if upper < 60 {
		return 1, upper + 1, 0
	}
	return int(upper - 58), word>>8&(1<<(8*(upper-59))-1) + 1, 0
}
