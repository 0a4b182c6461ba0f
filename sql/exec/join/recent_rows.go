package join

import (
	"strings"
	"unsafe"

	"github.com/weirflow/weir/flow"
)

const (
	recentBlockBytes = 32 << 10
	minRecentRows    = 64
)

// recentRows is a queue of rows with a hash index. Rows are numbered from 1, and each refers to the previous row of its
// bucket. A chain ends at the first number that has left the queue, so a removal does not touch the index.
type recentRows struct {
	ring    []recentRow // by number, modulo a power of two
	buckets []int64     // the number of the last row of each bucket
	// removed and added are the numbers of the last rows that have left and entered the queue.
	removed, added int64
	block          strings.Builder
	textBytes      int64
}

type recentRow struct {
	// text is the key followed by the row. It never changes, so the output may refer to it.
	text     string
	keySize  int
	tag      uint64 // see tagOf
	at       flow.Time
	previous int64
}

func (r *recentRow) key() string { return r.text[:r.keySize] }
func (r *recentRow) row() string { return r.text[r.keySize:] }

// tagOf hashes a key together with a slice. Neighbouring slices of a key have different tags.
func tagOf(h flow.Hash, slice int64) uint64 {
	return (uint64(h) + uint64(slice)) * 0x9e3779b97f4a7c15 >> 32
}

func (q *recentRows) empty() bool { return q.removed == q.added }

func (q *recentRows) bytes() int64 {
	return q.textBytes + int64(len(q.ring))*int64(unsafe.Sizeof(recentRow{})+8)
}

// at returns the row with a number, or nil if that row is not in the queue.
func (q *recentRows) at(number int64) *recentRow {
	if number <= q.removed || number > q.added {
		return nil
	}
	return &q.ring[number&int64(len(q.ring)-1)]
}

// oldest returns the row that remove would remove, or nil.
func (q *recentRows) oldest() *recentRow { return q.at(q.removed + 1) }

// latest returns the start of the chain that has the rows with a tag, or nil.
func (q *recentRows) latest(tag uint64) *recentRow {
	if q.empty() {
		return nil
	}
	return q.at(q.buckets[tag&uint64(len(q.buckets)-1)])
}

// add copies a row into the queue, and reports whether that has allocated memory.
func (q *recentRows) add(tag uint64, key, row string, at flow.Time) (allocated bool) {
	if q.added-q.removed == int64(len(q.ring)) {
		q.grow()
		allocated = true
	}
	size := len(key) + len(row)
	if q.block.Cap()-q.block.Len() < size {
		q.block.Reset()
		q.block.Grow(max(size, recentBlockBytes))
		allocated = true
	}
	start := q.block.Len()
	q.block.WriteString(key)
	q.block.WriteString(row)
	q.textBytes += int64(size)
	q.added++
	q.link(q.added, recentRow{text: q.block.String()[start:], keySize: len(key), tag: tag, at: at})
	return allocated
}

func (q *recentRows) link(number int64, r recentRow) {
	bucket := &q.buckets[r.tag&uint64(len(q.buckets)-1)]
	r.previous = *bucket
	*bucket = number
	*q.at(number) = r
}

func (q *recentRows) grow() {
	old := q.ring
	q.ring = make([]recentRow, max(2*len(old), minRecentRows))
	q.buckets = make([]int64, len(q.ring))
	for number := q.removed + 1; number <= q.added; number++ {
		q.link(number, old[number&int64(len(old)-1)])
	}
}

// remove removes the oldest row.
func (q *recentRows) remove() {
	r := q.oldest()
	q.textBytes -= int64(len(r.text))
	r.text = ""
	q.removed++
}

// free releases the memory of an empty queue.
func (q *recentRows) free() { *q = recentRows{removed: q.removed, added: q.added} }
