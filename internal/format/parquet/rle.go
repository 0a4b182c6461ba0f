package parquet

import (
	"encoding/binary"
	"fmt"
	"math/bits"
)

// hybrid reads numbers of some bits that are packed, or repeated: Encodings.md, "Run Length Encoding
// / Bit-Packing Hybrid". Levels, indexes into dictionaries and truth values are written so.
type hybrid struct {
	b     []byte
	at    int
	width uint // bits of a number, 32 at most

	left   int // numbers of the run in hand
	packed bool
	value  uint32 // that is repeated
	bit    int    // of the next packed number, from the begin of b
}

func newHybrid(b []byte, width uint) (hybrid, error) {
	if width > 32 {
		return hybrid{}, fmt.Errorf("%w: numbers of %d bits", ErrDamaged, width)
	}
	return hybrid{b: b, width: width}, nil
}

// run begins the next run.
func (h *hybrid) run() error {
	if h.packed {
		h.at = (h.bit + 7) / 8
	}
	v, n := binary.Uvarint(h.b[h.at:])
	if n <= 0 {
		return fmt.Errorf("%w: numbers are missing at byte %d of a page", ErrDamaged, h.at)
	}
	h.at += n
	if h.packed = v&1 == 1; h.packed {
		bytes := min(v>>1, 1<<31) * uint64(h.width)
		// The last group may be cut off where its numbers are not needed.
		if have := uint64(len(h.b) - h.at); bytes > have && bytes-have >= uint64(h.width) {
			return fmt.Errorf("%w: %d bytes of bit-packed numbers are missing", ErrDamaged, bytes-have)
		}
		h.left, h.bit = int(min(v>>1, 1<<28))*8, h.at*8
		return nil
	}
	h.left = int(min(v>>1, 1<<31))
	h.value = 0
	for i := range int(h.width+7) / 8 {
		if h.at == len(h.b) {
			return fmt.Errorf("%w: an RLE run is truncated", ErrDamaged)
		}
		h.value |= uint32(h.b[h.at]) << (8 * i)
		h.at++
	}
	return nil
}

// same reports whether the next n numbers are all v, and passes over them if so.
func (h *hybrid) same(n int, v uint32) bool {
	if h.packed || h.left < n || h.value != v {
		return false
	}
	h.left -= n
	return true
}

// read fills dst, and tells the greatest of its numbers.
func (h *hybrid) read(dst []uint32) (most uint32, err error) {
	for len(dst) > 0 {
		if h.left == 0 {
			if err := h.run(); err != nil {
				return 0, err
			}
			continue
		}
		n := min(len(dst), h.left)
		if h.packed {
			unpackBits(dst[:n], h.b, h.bit, h.width)
			h.bit += n * int(h.width)
			most = max(most, greatest(dst[:n]))
		} else {
			repeat(dst[:n], h.value)
			most = max(most, h.value)
		}
		h.left -= n
		dst = dst[n:]
	}
	return most, nil
}

// repeat sets all numbers to v. The compiler stores four at once.
func repeat(dst []uint32, v uint32) {
	for four := [4]uint32{v, v, v, v}; len(dst) >= 4; dst = dst[4:] {
		*(*[4]uint32)(dst) = four
	}
	for i := range dst {
		dst[i] = v
	}
}

// greatest is slices.Max in two chains, neither of which waits for the other.
func greatest(s []uint32) uint32 {
	var a, b uint32
	for ; len(s) >= 4; s = s[4:] {
		a, b = max(a, max(s[0], s[1])), max(b, max(s[2], s[3]))
	}
	for _, v := range s {
		a = max(a, v)
	}
	return max(a, b)
}

// zeros tells which of the next numbers, of one bit each, are 0, and how many are not.
func (h *hybrid) zeros(dst []bool) (ones int, err error) {
	for len(dst) > 0 {
		if h.left == 0 {
			if err := h.run(); err != nil {
				return 0, err
			}
			continue
		}
		n := min(len(dst), h.left)
		if h.packed {
			i := 0
			for ; h.bit&7 == 0 && i+8 <= n && h.bit>>3 < len(h.b); i, h.bit = i+8, h.bit+8 {
				*(*[8]bool)(dst[i:]) = zeroBits[h.b[h.bit>>3]]
				ones += bits.OnesCount8(h.b[h.bit>>3])
			}
			for ; i < n; i++ {
				one := 0
				if at := h.bit >> 3; at < len(h.b) {
					one = int(h.b[at]>>(h.bit&7)) & 1
				}
				dst[i] = one == 0
				ones += one
				h.bit++
			}
		} else {
			one := int(h.value & 1)
			for i := range dst[:n] {
				dst[i] = one == 0
			}
			ones += one * n
		}
		h.left -= n
		dst = dst[n:]
	}
	return ones, nil
}

// zeroBits has, for each byte, which of its bits are zero, beginning with the lowest.
var zeroBits = func() (all [256][8]bool) {
	for b := range all {
		for i := range all[b] {
			all[b][i] = b>>i&1 == 0
		}
	}
	return all
}()

// unpackBits reads numbers of width bits from bit at of b on, the lowest bit first. What is behind
// the end of b is 0.
func unpackBits(dst []uint32, b []byte, at int, width uint) {
	mask := uint64(1)<<width - 1
	i := 0
	if width <= 14 { // four of them are in 8 bytes, wherever in a byte they begin
		for ; i+4 <= len(dst) && at/8+8 <= len(b); i += 4 {
			x := binary.LittleEndian.Uint64(b[at/8:]) >> (at & 7)
			d := dst[i : i+4 : i+4]
			d[0], d[1], d[2], d[3] = uint32(x&mask), uint32(x>>width&mask), uint32(x>>(2*width)&mask), uint32(x>>(3*width)&mask)
			at += 4 * int(width)
		}
	}
	// A number of 32 bits that begins within a byte ends in the fifth.
	for ; i < len(dst) && at/8+8 <= len(b); i++ {
		dst[i] = uint32(binary.LittleEndian.Uint64(b[at/8:]) >> (at & 7) & mask)
		at += int(width)
	}
	for ; i < len(dst); i++ {
		dst[i] = uint32(tail(b, at/8) >> (at & 7) & mask)
		at += int(width)
	}
}

// tail is the 8 bytes from at on, 0 where b has ended.
func tail(b []byte, at int) (v uint64) {
	for i := 0; i < 8 && at+i < len(b); i++ {
		v |= uint64(b[at+i]) << (8 * i)
	}
	return v
}

// appendHybrid writes numbers of width bits: runs of eight and more that are the same as such, others
// packed.
func appendHybrid(b []byte, v []uint32, width uint) []byte {
	for len(v) > 0 {
		same := 1
		for same < len(v) && v[same] == v[0] {
			same++
		}
		if same >= 8 || same == len(v) {
			b = binary.AppendUvarint(b, uint64(same)<<1)
			for i := range int(width+7) / 8 {
				b = append(b, byte(v[0]>>(8*i)))
			}
			v = v[same:]
			continue
		}
		// Groups of eight, until a run begins at the border of one.
		n := 8
		for n < len(v) && !repeats(v[n:]) {
			n += 8
		}
		b = binary.AppendUvarint(b, uint64(n/8)<<1|1)
		b = packBits(b, v[:min(n, len(v))], n, width)
		v = v[min(n, len(v)):]
	}
	return b
}

// repeats reports whether v begins with a run that is worth its own header.
func repeats(v []uint32) bool {
	if len(v) < 16 {
		return false
	}
	for _, x := range v[1:16] {
		if x != v[0] {
			return false
		}
	}
	return true
}

// packBits writes v as n numbers; those behind its end are 0.
func packBits(b []byte, v []uint32, n int, width uint) []byte {
	acc, bits := uint64(0), uint(0)
	for i := range n {
		if i < len(v) {
			acc |= uint64(v[i]) << bits
		}
		for bits += width; bits >= 8; bits -= 8 {
			b = append(b, byte(acc))
			acc >>= 8
		}
	}
	return b
}
