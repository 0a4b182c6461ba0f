package extsort

import (
	"bytes"
	"cmp"
	"math"
	"slices"
	"unsafe"

	"github.com/weirflow/weir/internal/base/prefetch"
)

// Buffer sorts entries in memory. Its memory has no pointers per entry, so it adds no work for the garbage collector.
// The zero value is empty.
type Buffer struct {
	chunks [][]byte
	free   [][]byte // emptied chunks, in reverse order of allocation
	bytes  int64    // capacity of chunks and free
	refs   []Ref    // At is chunk<<32 | offset, and so increases in the order of Add
	spare  []Ref
	keyLen int // of all keys, or -1 if they differ
}

// Chunks start small and grow with the buffer, so that neither a small sort nor a small budget pays for a large chunk.
const minChunk, maxChunk = 2 << 10, 1 << 20

// Len returns the number of entries.
func (b *Buffer) Len() int { return len(b.refs) }

// Size returns the memory of the buffer in bytes, including what Sort needs.
func (b *Buffer) Size() int64 { return b.bytes + 2*RefSize*int64(cap(b.refs)) }

// Growth returns by how many bytes Size increases if an entry is added whose key and value have n bytes. It is mostly 0.
func (b *Buffer) Growth(n int) (growth int64) {
	if len(b.refs) == cap(b.refs) {
		if len(b.refs) >= math.MaxInt32 {
			return math.MaxInt64 / 2 // The counters of SortRefs would soon overflow.
		}
		growth = 2 * RefSize * int64(b.nextCapacity()-cap(b.refs))
	}
	if !fits(b.chunks, n) && !fits(b.free, n) {
		growth += int64(b.nextChunk(n))
	}
	return growth
}

// fits reports whether the last of some chunks has space for an entry whose key and value have n bytes.
func fits(chunks [][]byte, n int) bool {
	last := len(chunks) - 1
	return last >= 0 && cap(chunks[last])-len(chunks[last]) >= n+maxHeader
}

func (b *Buffer) nextChunk(n int) int {
	return max(n+maxHeader, int(min(max(b.bytes/8, minChunk), maxChunk)))
}
func (b *Buffer) nextCapacity() int { return max(64, cap(b.refs)+cap(b.refs)/3) }

// Add copies an entry into the buffer.
func (b *Buffer) Add(key, value []byte) {
	if n := len(key) + len(value); !fits(b.chunks, n) {
		if last := len(b.free) - 1; fits(b.free, n) {
			b.chunks, b.free = append(b.chunks, b.free[last]), b.free[:last]
		} else {
			size := b.nextChunk(n)
			b.chunks = append(b.chunks, make([]byte, 0, size))
			b.bytes += int64(size)
		}
	}
	if len(b.refs) == cap(b.refs) {
		b.spare = nil // Its memory is accounted for, and covers the old array during the copy.
		b.refs = append(make([]Ref, 0, b.nextCapacity()), b.refs...)
	}
	if len(b.refs) == 0 {
		b.keyLen = len(key)
	} else if b.keyLen != len(key) {
		b.keyLen = -1
	}
	last := len(b.chunks) - 1
	b.refs = append(b.refs, Ref{prefixOf(key), uint64(last)<<32 | uint64(len(b.chunks[last]))})
	b.chunks[last] = appendEntry(b.chunks[last], key, value)
}

func (b *Buffer) at(r Ref) []byte { return b.chunks[r.At>>32][uint32(r.At):] }

// Reset removes the entries, and retains the memory for new ones. Assign the zero value to release it.
func (b *Buffer) Reset() {
	for _, c := range b.free { // These were not needed, or were too small for the next entry.
		b.bytes -= int64(cap(c))
	}
	clear(b.free)
	b.free = b.free[:0]
	for _, c := range slices.Backward(b.chunks) {
		b.free = append(b.free, c[:0])
	}
	clear(b.chunks)
	b.chunks = b.chunks[:0]
	b.refs = b.refs[:0]
}

// Sort returns the entries in order. The buffer must not be modified while they are read, and must be reset before it
// is used again.
func (b *Buffer) Sort() *Iterator { return newIterator([]source{b.sorted()}) }

func (b *Buffer) sorted() source {
	b.sort(b.refs, 0)
	return &bufferSource{buffer: b, refs: b.refs}
}

const (
	// minRadix is the number of references below which a comparison sort is faster than a radix sort.
	minRadix = 96
	// maxRadixDepth bounds the recursion for keys with a long common prefix, in bytes.
	maxRadixDepth = 256
)

// sort sorts references whose keys are equal in their first depth bytes, and whose prefixes hold the next eight.
// References with equal prefixes are then sorted by the following eight bytes, so that each level reads a key only once.
func (b *Buffer) sort(refs []Ref, depth int) {
	if len(refs) < minRadix || depth >= maxRadixDepth {
		slices.SortFunc(refs, b.compare)
		return
	}
	if len(b.spare) < len(refs) {
		b.spare = make([]Ref, cap(b.refs))
	}
	SortRefs(refs, b.spare)
	depth += 8
	if 0 <= b.keyLen && b.keyLen <= depth {
		return
	}
	for len(refs) > 0 {
		n := 1
		for n < len(refs) && refs[n].Prefix == refs[0].Prefix {
			n++
		}
		if n > 1 {
			b.sortTies(refs[:n], depth)
		}
		refs = refs[n:]
	}
}

// sortTies sorts references whose keys are equal in their first depth bytes when they are padded with zeroes.
func (b *Buffer) sortTies(refs []Ref, depth int) {
	shortest, longest := math.MaxInt, 0
	for i := range refs {
		if i%prefetched == 0 {
			b.prefetch(refs[i:])
		}
		key := keyOf(b.at(refs[i]))
		shortest, longest = min(shortest, len(key)), max(longest, len(key))
		refs[i].Prefix = prefixOf(key[min(depth, len(key)):])
	}
	switch {
	case longest > depth:
		b.sort(refs, depth)
	case shortest < longest: // The keys differ in their number of trailing zeroes.
		slices.SortFunc(refs, b.compare)
	}
}

func (b *Buffer) compare(x, y Ref) int {
	if x.Prefix != y.Prefix {
		return cmp.Compare(x.Prefix, y.Prefix)
	}
	if order := bytes.Compare(keyOf(b.at(x)), keyOf(b.at(y))); order != 0 {
		return order
	}
	return cmp.Compare(x.At, y.At)
}

// prefetched is the number of entries that are prefetched together. Sorted entries are scattered in memory, and the
// processor can wait for many cache misses at once.
const prefetched = 32

func (b *Buffer) prefetch(refs []Ref) {
	var lines [2 * prefetched]unsafe.Pointer
	refs = refs[:min(len(refs), prefetched)]
	for i, r := range refs {
		entry := b.at(r)
		lines[2*i], lines[2*i+1] = unsafe.Pointer(&entry[0]), unsafe.Pointer(&entry[min(64, len(entry)-1)])
	}
	prefetch.Lines(&lines[0], 2*len(refs))
}

// bufferSource reads a sorted Buffer.
type bufferSource struct {
	buffer *Buffer
	refs   []Ref
	at     int
}

func (s *bufferSource) next(e *Entry) (bool, error) {
	if s.at == len(s.refs) {
		return false, nil
	}
	if s.at%prefetched == 0 {
		s.buffer.prefetch(s.refs[s.at:])
	}
	s.at++
	return true, e.parse(s.buffer.at(s.refs[s.at-1]))
}
