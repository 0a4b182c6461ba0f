package rows

import (
	"encoding/binary"
	"math/bits"
	"slices"
)

// A leaf is a zero byte, followed by entries in the order of their keys:
//
//	entry    shared (uvarint) · size of the rest (uvarint) · suffix · value
//	value    [counts (varints) · their size (1)] · row or position · code (1)
//
// The key is the first shared bytes of the previous key, followed by the suffix. shared is as large as possible. A value
// is decoded from its end, so that a search skips an entry without looking at it.
const (
	leafHeader = 1

	// hasCounts is set in a code unless the counts are [Once]. The other bits are the length of a row up to maxInline, or
	// else the size class of a record and the width of its position.
	hasCounts = 0x80
	maxInline = 16
)

// Counts are the numbers that an entry has beside its row. The first is the number of copies of the row. The meaning of
// the others is up to the operator. They can change without the row being written again.
type Counts [3]int64

// Once returns the counts of a single copy, which take no space.
func Once() Counts { return Counts{1} }

// position locates a record.
type position struct {
	slot   int
	offset int64
	class  byte
}

// classOf returns the least size class whose weight is at least size.
func classOf(size int) byte {
	last := uint(max(size, 32) - 1)
	top := bits.Len(last)
	return byte(2*(top-5) - 1 + int(last>>(top-2)&1))
}

// weight is an upper bound of the record's size: 32, 48, 64, 96 and so on.
func (p position) weight() int64 { return int64(2+p.class&1) << (p.class/2 + 4) }

// value is the encoded value of an entry.
type value []byte

// referenceSize returns the size of a code together with its row or position.
func referenceSize(code byte) int {
	code &^= hasCounts
	if code <= maxInline {
		return int(code) + 1
	}
	return 5 + int(code-maxInline-1)&1
}

// valueStart returns the offset of the value of the entry that ends at end.
func valueStart(leaf []byte, end int) int {
	start := end - referenceSize(leaf[end-1])
	if leaf[end-1]&hasCounts != 0 {
		start -= 1 + int(leaf[start-1])
	}
	return start
}

// reference returns the value without its counts.
func (v value) reference() []byte { return v[len(v)-referenceSize(v[len(v)-1]):] }

// position returns false if the row is in the value.
func (v value) position() (p position, ok bool) {
	code := v[len(v)-1] &^ hasCounts
	if code <= maxInline {
		return p, false
	}
	r := v.reference()
	p = position{slot: int(r[3]), offset: int64(le.Uint32(r)&(1<<24-1)) * alignment, class: (code - maxInline - 1) / 2}
	if len(r) > 5 {
		p.slot |= int(r[4]) << 8
	}
	return p, true
}

func (v value) counts() (c Counts) {
	if v[len(v)-1]&hasCounts == 0 {
		return Once()
	}
	rest := v[:len(v)-len(v.reference())-1]
	for i := 0; len(rest) > 0; i++ {
		count, n := binary.Varint(rest)
		c[i] = count
		rest = rest[n:]
	}
	return c
}

// appendPosition appends a reference to a record.
func appendPosition(dst []byte, p position) []byte {
	dst = le.AppendUint32(dst, uint32(p.offset/alignment)|uint32(p.slot)<<24)
	code := maxInline + 1 + 2*p.class
	if p.slot > 0xff {
		return append(dst, byte(p.slot>>8), code+1)
	}
	return append(dst, code)
}

// makeValue encodes a value in the memory of dst.
func makeValue(dst value, reference []byte, c Counts) value {
	dst = dst[:0]
	code := reference[len(reference)-1] &^ hasCounts
	if c != Once() {
		n := len(c)
		for n > 0 && c[n-1] == 0 {
			n--
		}
		for _, count := range c[:n] {
			dst = binary.AppendVarint(dst, count)
		}
		dst = append(dst, byte(len(dst)))
		code |= hasCounts
	}
	dst = append(dst, reference...)
	dst[len(dst)-1] = code
	return dst
}

// entryAt decodes the header of an entry, and returns the offsets of its suffix and of its end.
func entryAt(leaf []byte, at int) (shared, suffix, end int) {
	if leaf[at]|leaf[at+1] < 0x80 {
		return int(leaf[at]), at + 2, at + 2 + int(leaf[at+1])
	}
	length, n := binary.Uvarint(leaf[at:])
	size, m := binary.Uvarint(leaf[at+n:])
	return int(length), at + n + m, at + n + m + int(size)
}

func appendHeader(dst []byte, shared, size int) []byte {
	return binary.AppendUvarint(binary.AppendUvarint(dst, uint64(shared)), uint64(size))
}

func appendEntry(dst, key []byte, shared int, v value) []byte {
	return append(append(appendHeader(dst, shared, len(key)-shared+len(v)), key[shared:]...), v...)
}

// searchLeaf advances from the entry at an offset to the first one that is not less than target. matched is the length
// of the prefix that target shares with the entry before the offset, both in the arguments and in the result.
func searchLeaf(leaf, target []byte, at, matched int) (int, int) {
	for matched < len(target) {
		at = skipSmaller(leaf, at, matched, target[matched])
		if at == len(leaf) {
			break
		}
		shared, start, end := entryAt(leaf, at)
		if shared < matched {
			break
		}
		if shared == matched {
			suffix := leaf[start:valueStart(leaf, end)]
			rest := target[matched:]
			n := commonPrefix(suffix, rest)
			if n == len(rest) || n < len(suffix) && suffix[n] > rest[n] {
				break
			}
			matched += n
		}
		at = end
	}
	return at, matched
}

// skipSmaller passes the entries with short headers that share more than matched bytes with their predecessors, or
// exactly as many and continue with a byte below next. One comparison decides both, so that the branch is predictable.
func skipSmaller(leaf []byte, at, matched int, next byte) int {
	bound := matched<<8 - int(next)
	for at+2 < len(leaf) {
		shared := int(leaf[at])
		size := int(leaf[at+1])
		if shared|size >= 0x80 || shared<<8-int(leaf[at+2]) <= bound {
			break
		}
		at += 2 + size
	}
	return at
}

// divideLeaf splits a leaf before the entry that contains an offset, but after its first entry. It returns a nil
// separator if there is only one entry.
func divideLeaf(leaf []byte, offset int) (left, right, separator []byte) {
	for at := leafHeader; at < len(leaf); {
		shared, suffix, end := entryAt(leaf, at)
		start := valueStart(leaf, end)
		separator = append(separator[:shared], leaf[suffix:start]...)
		if end > offset && at > leafHeader {
			header := appendHeader(make([]byte, leafHeader, 16), 0, len(separator)+end-start)
			return slices.Clone(leaf[:at]), slices.Concat(header, separator, leaf[start:]), separator
		}
		at = end
	}
	return nil, nil, nil
}

// splice replaces page[from:to], in place if the capacity fits. Spare capacity counts towards the memory budget, so a
// page grows only to the allocator's next size.
func splice(page []byte, from, to int, with []byte) []byte {
	return spliceWithSpare(page, from, to, with, 0)
}

// spliceWithSpare is splice for a page that is likely to grow again soon. If it allocates, it adds spare bytes, but at
// most half of the size.
func spliceWithSpare(page []byte, from, to int, with []byte, spare int) []byte {
	const least = 64
	size := len(page) - (to - from) + len(with)
	out := page
	if size > cap(page) || 2*(size+least) < cap(page) {
		out = append(slices.Grow([]byte(nil), (size+min(spare, size/2)+least-1)&^(least-1)), page[:from]...)
	}
	out = out[:size]
	copy(out[from+len(with):], page[to:])
	copy(out[from:], with)
	return out
}
