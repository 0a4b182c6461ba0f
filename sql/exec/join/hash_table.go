package join

import (
	"math"
	"math/bits"
	"slices"

	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/exec/hashkey"
	"github.com/weirflow/weir/sql/function"
	"github.com/weirflow/weir/table"
)

// hashTable is the build side of a hash join: columnar rows with an index on their key. It is immutable once it is
// indexed, so all tasks of a process can probe it at the same time.
//
// Each key has a position in a bitmap: its value if the key is a single integer from a dense range, and otherwise its
// hash. Most probes without a match touch only the bitmap. The number of set bits before a position leads to the first
// row with that position. Rows are numbered from 1 in the index, where 0 means none.
type hashTable struct {
	types  []table.Type
	chunks []table.Chunk // until the table is indexed
	rows   int
	bytes  int64

	columns  []table.Vector
	key      []*table.Vector
	keyTypes []table.Type
	hasher   *hashkey.Hasher
	dense    bool  // positions are values minus minimum
	minimum  int64 // of the key, if it is dense
	bitmap   []bitmapWord
	first    []int32
	next     []int32 // for each row, the next one with its position; nil if no position has two rows
	unique   bool
}

type bitmapWord struct {
	bits   uint64
	before int32 // the number of set bits in earlier words
}

const (
	maxHashTableRows = math.MaxInt32 - 1
	indexBytesPerRow = 16
)

// add appends a chunk without a selection vector, and does not modify it.
func (h *hashTable) add(c *table.Chunk) {
	size := indexBytesPerRow * c.Rows
	for i := range c.Columns {
		v := &c.Columns[i]
		size += len(v.Nulls) + len(v.Bools) + 8*(len(v.Integers)+len(v.Floats)) + 16*(len(v.Texts)+len(v.Intervals)) + 24*len(v.Numbers)
		for _, s := range v.Texts {
			size += len(s)
		}
	}
	h.chunks = append(h.chunks, table.Chunk{Rows: c.Rows, Columns: slices.Clone(c.Columns)})
	h.rows += c.Rows
	h.bytes += int64(size)
}

// index builds the index after the last call of add. Rows with NULL in their key are never found.
func (h *hashTable) index(key []int) {
	h.columns = make([]table.Vector, len(h.types))
	for j, t := range h.types {
		h.columns[j] = h.concatenate(j, t.Kind.Store())
	}
	h.chunks = nil
	var types []table.Type
	for _, j := range key {
		h.key, types = append(h.key, &h.columns[j]), append(types, h.types[j])
	}
	h.keyTypes, h.hasher = types, hashkey.NewHasher(types)
	rows := eval.AllRows(h.rows)
	for _, v := range h.key {
		rows = eval.NonNull(v, rows, rows)
	}
	h.bitmap = make([]bitmapWord, h.choosePositions(rows)/64+1)
	h.insert(rows, h.positions(h.hasher, h.key, rows, nil))
}

// concatenate moves a column of all chunks into one vector.
func (h *hashTable) concatenate(j int, s table.Store) table.Vector {
	to, at := table.NewVector(s, h.rows), 0
	for _, c := range h.chunks {
		v := &c.Columns[j]
		if v.Nulls != nil {
			to.Nulls = eval.Sized(to.Nulls, h.rows)
		}
		copyAt(to.Nulls, at, v.Nulls, c.Rows)
		copyAt(to.Bools, at, v.Bools, c.Rows)
		copyAt(to.Integers, at, v.Integers, c.Rows)
		copyAt(to.Floats, at, v.Floats, c.Rows)
		copyAt(to.Texts, at, v.Texts, c.Rows)
		copyAt(to.Numbers, at, v.Numbers, c.Rows)
		copyAt(to.Intervals, at, v.Intervals, c.Rows)
		*v, at = table.Vector{}, at+c.Rows
	}
	return to
}

func copyAt[V any](to []V, at int, from []V, n int) {
	if to != nil {
		copy(to[at:at+n], from)
	}
}

// choosePositions decides whether the key is dense, and returns the largest position.
func (h *hashTable) choosePositions(rows []int32) uint64 {
	if len(h.key) == 1 && h.keyTypes[0].Kind.Store() == table.InIntegers && len(rows) > 0 {
		low, high := int64(math.MaxInt64), int64(math.MinInt64)
		for _, i := range rows {
			low, high = min(low, h.key[0].Integers[i]), max(high, h.key[0].Integers[i])
		}
		if span := uint64(high - low); span < max(1<<23, 64*uint64(len(rows))) {
			h.dense = true
			h.minimum = low
			return span
		}
	}
	return 16 * uint64(len(rows))
}

// positions computes the positions of keys that contain no NULL. A position may lie beyond the bitmap.
func (h *hashTable) positions(by *hashkey.Hasher, key []*table.Vector, rows []int32, to []uint64) []uint64 {
	if h.dense {
		to = eval.Sized(to, len(rows))
		for n, i := range rows {
			to[n] = uint64(key[0].Integers[i] - h.minimum)
		}
		return to
	}
	to = by.Hash(key, rows, to)
	for n, hash := range to {
		to[n], _ = bits.Mul64(hash, 64*uint64(len(h.bitmap)))
	}
	return to
}

func (h *hashTable) bit(position uint64) int {
	if position/64 >= uint64(len(h.bitmap)) {
		return 0
	}
	return int(h.bitmap[position/64].bits >> (position % 64) & 1)
}

// rank returns the number of set bits before a position.
func (h *hashTable) rank(position uint64) int32 {
	w := &h.bitmap[position/64]
	return w.before + int32(bits.OnesCount64(w.bits&(1<<(position%64)-1)))
}

func (h *hashTable) insert(rows []int32, positions []uint64) {
	for _, p := range positions {
		h.bitmap[p/64].bits |= 1 << (p % 64)
	}
	n := int32(0)
	for i := range h.bitmap {
		h.bitmap[i].before = n
		n += int32(bits.OnesCount64(h.bitmap[i].bits))
	}
	h.first = make([]int32, n)
	h.unique = true
	if int(n) < len(rows) {
		h.next = make([]int32, h.rows)
	}
	for at, row := range slices.Backward(rows) {
		first := &h.first[h.rank(positions[at])]
		if *first != 0 {
			h.next[row] = *first
			h.unique = h.unique && h.match(h.key, row, *first) == 0
		}
		*first = row + 1
	}
}

// match returns the first row, in the chain that starts at row from, whose key equals row i of key.
func (h *hashTable) match(key []*table.Vector, i, from int32) int32 {
	for from != 0 && !h.dense && !h.hasher.Equal(key, int(i), h.key, int(from-1)) {
		from = h.after(from)
	}
	return from
}

func (h *hashTable) after(row int32) int32 {
	if h.next == nil {
		return 0
	}
	return h.next[row-1]
}

// tableCursor probes a hash table for one task.
type tableCursor struct {
	*hashTable
	keyHasher      *hashkey.Hasher
	probePositions []uint64
	found, matches []int32
}

// attach directs the cursor to an indexed table, or to none.
func (f *tableCursor) attach(h *hashTable) {
	f.hashTable = h
	if h != nil && f.keyHasher == nil {
		f.keyHasher = hashkey.NewHasher(h.keyTypes)
	}
}

// find returns the rows that have a match and, if wantMatches is true, the first match of each. Both slices are valid
// until the next call.
func (f *tableCursor) find(key []*table.Vector, rows []int32, wantMatches bool) (found, matches []int32) {
	f.found = eval.Sized(f.found, len(rows))
	for _, v := range key {
		rows = eval.NonNull(v, rows, f.found)
	}
	f.probePositions = f.positions(f.keyHasher, key, rows, f.probePositions)
	found = f.found
	positions := f.probePositions
	n := 0
	for i, p := range positions {
		found[n] = rows[i]
		positions[n] = p
		n += f.bit(p)
	}
	found = found[:n]
	if f.dense && !wantMatches {
		return found, nil
	}
	f.matches = eval.Sized(f.matches, n)
	matches = f.matches
	for i, p := range positions[:n] { // A loop of its own lets the cache misses overlap.
		matches[i] = f.first[f.rank(p)]
	}
	if f.dense {
		return found, matches
	}
	n = 0
	for i, row := range found {
		at := f.match(key, row, matches[i])
		found[n], matches[n] = row, at
		n += function.Bit(at != 0)
	}
	return found[:n], matches[:n]
}
