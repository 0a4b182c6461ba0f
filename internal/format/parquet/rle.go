package parquet

import (
	"encoding/binary"
	"fmt"
	"math/bits"
	"unsafe"

	"github.com/weirflow/weir/internal/base/kernel"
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
		h.at = min((h.bit+7)/8, len(h.b))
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
			if !h.packed {
				dst, most = h.shortRuns(dst, most)
			}
			if err := h.run(); err != nil {
				return 0, err
			}
			continue
		}
		n := min(len(dst), h.left)
		if h.packed {
			most = max(most, kernel.Unpack(dst[:n], h.b, h.bit, h.width))
			h.bit += n * int(h.width)
		} else {
			repeat(dst[:n], h.value)
			most = max(most, h.value)
		}
		h.left -= n
		dst = dst[n:]
	}
	return most, nil
}

// shortRuns decodes consecutive RLE runs of up to 16 numbers, and returns the rest of dst, which is not empty. It stores
// 16 numbers for each run, because a branch on its length would be mispredicted.
func (h *hybrid) shortRuns(dst []uint32, most uint32) ([]uint32, uint32) {
	size := int(h.width+7) / 8
	mask := uint64(1)<<(8*size) - 1
	b := h.b[h.at:]
	order := binary.NativeEndian
	for len(dst) > 16 && len(b) >= 8 {
		word := binary.LittleEndian.Uint64(b)
		if word&1 != 0 || byte(word) > 16<<1 {
			break
		}
		value := word >> 8 & mask
		pair := value<<32 | value
		to := (*[64]byte)(unsafe.Pointer(&dst[0]))
		order.PutUint64(to[0:], pair)
		order.PutUint64(to[8:], pair)
		order.PutUint64(to[16:], pair)
		order.PutUint64(to[24:], pair)
		order.PutUint64(to[32:], pair)
		order.PutUint64(to[40:], pair)
		order.PutUint64(to[48:], pair)
		order.PutUint64(to[56:], pair)
		most = max(most, uint32(value))
		dst = dst[byte(word)>>1:]
		b = b[1+size:]
	}
	h.at = len(h.b) - len(b)
	return dst, most
}

// repeat sets all numbers to v.
func repeat(dst []uint32, v uint32) {
	done := min(len(dst), 16)
	for i := range dst[:done] {
		dst[i] = v
	}
	for done < len(dst) {
		done += copy(dst[done:], dst[:done])
	}
}

// bitmap writes the next n numbers, of one bit each, to dst, which has n/8+8 bytes. It returns how many are 1.
func (h *hybrid) bitmap(dst []byte, n int) (ones int, err error) {
	pending, filled := uint64(0), uint(0) // the bits of the incomplete byte, and their number
	for n > 0 {
		if h.left == 0 {
			if err := h.run(); err != nil {
				return 0, err
			}
			continue
		}
		count := min(n, h.left, 56)
		word := -uint64(h.value & 1)
		if h.packed {
			if at := h.bit >> 3; at+8 <= len(h.b) {
				word = binary.LittleEndian.Uint64(h.b[at:])
			} else {
				word = tail(h.b, at)
			}
			word >>= h.bit & 7
			h.bit += count
		}
		word &= 1<<(count&63) - 1
		ones += bits.OnesCount64(word)
		pending |= word << (filled & 7)
		binary.LittleEndian.PutUint64(dst, pending)
		filled += uint(count)
		dst = dst[filled>>3:]
		pending >>= filled & 56
		filled &= 7
		h.left -= count
		n -= count
	}
	return ones, nil
}

// zeros sets dst[i] if bit i of a bitmap is 0.
func zeros(dst []bool, bitmap []byte) {
	whole := len(dst) / 8
	for i, b := range bitmap[:whole] {
		*(*[8]bool)(dst[8*i : 8*i+8]) = zeroBits[b]
	}
	copy(dst[8*whole:], zeroBits[bitmap[whole]][:])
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

// tail is the 8 bytes from at on, 0 where b has ended.
func tail(b []byte, at int) (v uint64) {
	for i := 0; i < 8 && at+i < len(b); i++ {
		v |= uint64(b[at+i]) << (8 * i)
	}
	return v
}
