package ordered

import (
	"encoding/binary"
	"slices"
	"strings"
	"unsafe"
)

// page is a node of a B+ tree. It contains no pointers, and is stored as it is. Integers are little-endian.
//
//	header   entries (2 bytes) · level (1) · last page number used (5, only in the root)
//	data     the entries' bytes, in ascending order
//	slots    for each entry: the offset at which its bytes end (4) · its count (8)
//
// In a leaf (level 0), the bytes of an entry are a value. In an internal page they are a child's page number (8 bytes)
// followed by its separator, and the count is the sum of the counts below that child.
type page []byte

const (
	headerSize = 8
	slotSize   = 12
	childSize  = 8

	// A page is split when it exceeds its target size, provided that it has enough entries for a useful fan-out. Leaves
	// are small because a checkpoint rewrites a whole page for one modified entry.
	leafSize     = 2 << 10
	internalSize = 4 << 10
	minEntries   = 16
	// Above maxSize, a page with large values is split at minLargeEntries.
	maxSize         = 32 << 10
	minLargeEntries = 4
)

var le = binary.LittleEndian

// emptyLeaf stands for a page that does not exist. It has no spare capacity, so an insertion copies it.
var emptyLeaf = make(page, headerSize)

// newPage returns an empty page with capacity for size more bytes.
func newPage(level, size int) page {
	p := slices.Grow(page(nil), headerSize+size)[:headerSize]
	p[2] = byte(level)
	return p
}

func (p page) len() int   { return int(le.Uint16(p)) }
func (p page) level() int { return int(p[2]) }

func (p page) lastNumber() int64     { return int64(le.Uint64(p) >> 24) }
func (p page) setLastNumber(n int64) { le.PutUint64(p, le.Uint64(p)&(1<<24-1)|uint64(n)<<24) }

// slot returns the offset of slot i.
func (p page) slot(i int) int { return len(p) - slotSize*(p.len()-i) }

// start returns the offset of the bytes of entry i. For i = len it returns the end of the data.
func (p page) start(i int) int {
	if i == 0 {
		return headerSize
	}
	return int(le.Uint32(p[p.slot(i-1):]))
}

// value returns the bytes of entry i without copying them.
func (p page) value(i int) string { return view(p[p.start(i):le.Uint32(p[p.slot(i):])]) }

func (p page) count(i int) int64 { return int64(le.Uint64(p[p.slot(i)+4:])) }

func (p page) addCount(i int, n int64) {
	count := p[p.slot(i)+4:]
	le.PutUint64(count, le.Uint64(count)+uint64(n))
}

// sum returns the total count of the entries in [from, to).
func (p page) sum(from, to int) (n int64) {
	for slots := p[p.slot(from):p.slot(to)]; len(slots) >= slotSize; slots = slots[slotSize:] {
		n += int64(le.Uint64(slots[4:]))
	}
	return n
}

func (p page) total() int64 { return p.sum(0, p.len()) }

func (p page) child(i int) int64      { return int64(le.Uint64(p[p.start(i):])) }
func (p page) separator(i int) string { return p.value(i)[childSize:] }

// search returns the index of the first value of a leaf that is not less than value, and whether it is equal.
func (p page) search(value string) (i int, found bool) {
	for end := p.len(); i < end; {
		if middle := (i + end) / 2; p.value(middle) < value {
			i = middle + 1
		} else {
			end = middle
		}
	}
	return i, i < p.len() && p.value(i) == value
}

// route returns the index of the child of an internal page whose range contains value.
func (p page) route(value string) int {
	i := 1
	for end := p.len(); i < end; {
		if middle := (i + end) / 2; p.separator(middle) <= value {
			i = middle + 1
		} else {
			end = middle
		}
	}
	return i - 1
}

// grow returns the page with capacity for n more bytes. Spare capacity counts towards the memory budget, so a page
// grows more slowly than with append.
func (p page) grow(n int) page {
	if len(p)+n <= cap(p) {
		return p
	}
	return append(slices.Grow(page(nil), len(p)+max(n, (len(p)-headerSize)/2)), p...)
}

// insert adds an entry at index i. The value must not point into p.
func (p page) insert(i int, value string, count int64) page {
	n, at, slot, size := p.len(), p.start(i), p.slot(i), len(p)
	p = p.grow(len(value) + slotSize)[:size+len(value)+slotSize]
	copy(p[slot+len(value)+slotSize:], p[slot:size])
	copy(p[at+len(value):], p[at:slot])
	copy(p[at:], value)
	slot += len(value)
	le.PutUint32(p[slot:], uint32(at))
	le.PutUint64(p[slot+4:], uint64(count))
	le.PutUint16(p, uint16(n+1))
	p.shiftOffsets(slot, len(value))
	return p
}

// insertChild adds a child to an internal page at index i.
func (p page) insertChild(i int, number int64, separator string, count int64) page {
	entry := append(le.AppendUint64(make([]byte, 0, childSize+len(separator)), uint64(number)), separator...)
	return p.insert(i, view(entry), count)
}

// remove deletes the entries in [from, to).
func (p page) remove(from, to int) page {
	n, start, end, first, rest := p.len(), p.start(from), p.start(to), p.slot(from), p.slot(to)
	slot := start + copy(p[start:], p[end:first])
	p = p[:slot+copy(p[slot:], p[rest:])]
	le.PutUint16(p, uint16(n-(to-from)))
	p.shiftOffsets(slot, start-end)
	if len(p) < cap(p)/4 && p.len() > 0 {
		return slices.Clone(p)
	}
	return p
}

// shiftOffsets adds n to the offsets in all slots from the one at the given offset.
func (p page) shiftOffsets(slot, n int) {
	for slots := p[slot:]; len(slots) >= slotSize; slots = slots[slotSize:] {
		le.PutUint32(slots, le.Uint32(slots)+uint32(n))
	}
}

// overfull reports whether the page must be split.
func (p page) overfull() bool {
	if len(p) <= leafSize || p.level() > 0 && len(p) <= internalSize {
		return false
	}
	return p.len() >= minEntries || len(p) > maxSize && p.len() >= minLargeEntries
}

// slice returns a new page with the entries in [from, to).
func (p page) slice(from, to int) page {
	data, slots := p[p.start(from):p.start(to)], p[p.slot(from):p.slot(to)]
	out := append(append(newPage(p.level(), len(data)+len(slots)), data...), slots...)
	le.PutUint16(out, uint16(to-from))
	out.shiftOffsets(out.slot(0), headerSize-p.start(from))
	return out
}

// divide returns the entries before and from an index as two pages, and the separator between them. The right page of
// an appending split is expected to grow as large as the left one, so it takes over the memory of p.
func (p page) divide(at int, appending bool) (left, right page, separator string) {
	left = p.slice(0, at)
	right = p.slice(at, p.len())
	separator = p.separatorAt(at)
	if appending {
		separator = strings.Clone(separator)
		right = append(p[:0], right...)
	}
	return left, right, separator
}

// separatorAt returns the separator between the entries i-1 and i. For a leaf it is the shortest one possible.
func (p page) separatorAt(i int) string {
	if p.level() > 0 {
		return p.separator(i)
	}
	left := p.value(i - 1)
	right := p.value(i)
	n := 0
	for n < len(left) && left[n] == right[n] {
		n++
	}
	return right[:n+1]
}

// view returns bytes as a string without copying them.
func view(b []byte) string { return unsafe.String(unsafe.SliceData(b), len(b)) }
