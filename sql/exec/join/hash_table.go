package join

import (
	"iter"
	"math"
	"math/bits"

	"github.com/weirflow/weir/internal/base/prefetch"
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/exec/block"
	"github.com/weirflow/weir/table"
)

// hashTable is the build side of a hash join: a block of rows with an index on their key, which is never NULL. It is
// immutable once it is indexed, so all tasks of a process can probe it at the same time.
//
// Each key has a position in a bitmap: its value if the key is a single integer from a dense range, and otherwise its
// hash. Most probes without a match touch only the bitmap. The number of set bits before a position leads to the first
// row with that position. Rows are numbered from 1 in the index, where 0 means none.
type hashTable struct {
	*block.Block
	layout block.Layout

	keyBitmap
	before []int32 // for each word of the bitmap, the number of set bits in earlier words
	first  []int32
	// runs has the further rows of each key, numbered from 0 and preceded by their count. A linked list would cost a cache
	// miss for each match, and none could overlap. runOf has the start of the run for the first row of each key, where 0 is
	// an empty run. Both are nil if the keys are unique.
	runs, runOf []int32
	// collides has, for the first row of each key, that of another key with the same position. It may be nil.
	collides []int32
}

// keyBitmap has a bit for each position.
type keyBitmap struct {
	words []uint64
	// dense reports that positions are values minus minimum. The last position is then never set.
	dense   bool
	minimum int64
}

const (
	maxHashTableRows = math.MaxInt32 / 2
	// indexBytesPerRow is reserved for the index before it is built.
	indexBytesPerRow = 20
	// A key is dense if its range has at most densePositionsPerRow values for each row. Otherwise the bitmap has
	// hashedPositionsPerRow.
	densePositionsPerRow  = 64
	hashedPositionsPerRow = 16
	// The bitmap of a stage, which is built once and probed often, may have stagePositions however few rows it has.
	stagePositions = 1 << 23
)

func newHashTable(layout block.Layout) *hashTable {
	return &hashTable{Block: block.New(layout.Types), layout: layout}
}

// size returns the memory of an indexed table.
func (h *hashTable) size() int64 {
	return h.Bytes() + 8*int64(len(h.words)) + 4*int64(len(h.before)+len(h.first)+len(h.runs)+len(h.runOf)+len(h.collides))
}

// release lets other tables reuse the memory. It does nothing if h is nil.
func (h *hashTable) release() {
	if h != nil {
		h.Reset()
		*h = hashTable{Block: h.Block, layout: h.layout}
	}
}

// chunks yields some columns of all rows in lent chunks, each with the number of rows before it.
func (h *hashTable) chunks(columns []int) iter.Seq2[int32, *table.Chunk] {
	return func(yield func(int32, *table.Chunk) bool) {
		buffers := make([]block.Buffer, len(columns))
		c := table.Chunk{Columns: make([]table.Vector, len(h.Columns)), Lent: true}
		rows := make([]int32, min(h.Len(), rowsPerScan))
		for from := 0; from < h.Len(); from += c.Rows {
			c.Rows = min(h.Len()-from, len(rows))
			for i := range rows {
				rows[i] = int32(from + i)
			}
			for i, column := range columns {
				c.Columns[column] = h.Columns[column].Gather(&buffers[i], rows[:c.Rows])
			}
			if !yield(int32(from), &c) {
				return
			}
		}
	}
}

// rowsPerScan keeps the buffers small with which a table reads its own rows.
const rowsPerScan = 1024

// markDense builds the bitmap if the key is dense. It may have so many positions in any case.
func (h *hashTable) markDense(positions uint64) {
	key := h.layout.Key
	if len(key) != 1 || h.layout.Types[key[0]].Kind.Store() != table.InIntegers || h.Len() == 0 {
		return
	}
	least, greatest := h.Columns[key[0]].Bounds()
	span := uint64(greatest - least)
	if span >= max(positions, densePositionsPerRow*uint64(h.Len())) {
		return
	}
	words := prefetch.Table[uint64](int((span+1)/64 + 1))
	for _, c := range h.chunks(key) {
		for _, x := range c.Columns[key[0]].Integers {
			p := uint64(x - least)
			words[p/64] |= 1 << (p % 64)
		}
	}
	h.keyBitmap = keyBitmap{words: words, dense: true, minimum: least}
}

// index builds the index after the last row has been appended. positions is as for markDense.
func (h *hashTable) index(positions uint64) {
	var f tableCursor
	f.attach(h)
	var key []*table.Vector
	h.markDense(positions)
	if !h.dense {
		h.words = prefetch.Table[uint64](hashedPositionsPerRow*h.Len()/64 + 1)
		for _, c := range h.chunks(h.layout.Key) {
			key = h.layout.KeyOf(c, key)
			for _, p := range f.hashPositions(key, eval.Selection(c)) {
				h.words[p/64] |= 1 << (p % 64)
			}
		}
	}
	h.before = prefetch.Table[int32](len(h.words))
	n := 0
	for i, word := range h.words {
		h.before[i] = int32(n)
		n += bits.OnesCount64(word)
	}
	h.first = prefetch.Table[int32](n)
	for from, c := range h.chunks(h.layout.Key) {
		key = h.layout.KeyOf(c, key)
		if h.dense {
			h.insertDense(key[0].Integers, from)
		} else {
			f.insertHashed(key, eval.Selection(c), from)
		}
	}
	if !h.unique() {
		h.fillRuns()
	}
}

// addDuplicate notes that a row has the key of an earlier one. Until fillRuns, runOf has the negative of that head for
// the row, and the number of its duplicates for the head.
func (h *hashTable) addDuplicate(row, head int32) {
	if h.runOf == nil {
		h.runOf = prefetch.Table[int32](h.Len())
	}
	h.runOf[row-1] = -head
	h.runOf[head-1]++
}

func (h *hashTable) fillRuns() {
	size := int32(1)
	for row, count := range h.runOf {
		if count > 0 {
			h.runOf[row] = size
			size += count + 1
		}
	}
	h.runs = prefetch.Table[int32](int(size))
	for row, negative := range h.runOf {
		if negative < 0 {
			run := h.runs[h.runOf[-negative-1]:]
			run[0]++
			run[run[0]] = int32(row)
		}
	}
}

// duplicates returns the further rows with the key of a first row, in the order of the input.
func (h *hashTable) duplicates(head int32) []int32 {
	if h.unique() {
		return nil
	}
	start := h.runOf[head-1]
	return h.runs[start+1:][:h.runs[start]]
}

func (h *hashTable) insertDense(values []int64, from int32) {
	for i, x := range values {
		row := from + int32(i) + 1
		if first := &h.first[h.rank(uint64(x-h.minimum))]; *first == 0 {
			*first = row
		} else {
			h.addDuplicate(row, *first)
		}
	}
}

// insertHashed indexes a chunk of the table. In each round, the rows whose slot is taken are compared with its owner.
func (f *tableCursor) insertHashed(key []*table.Vector, rows []int32, from int32) {
	f.pending = eval.Sized(f.pending, len(rows))
	f.candidates = eval.Sized(f.candidates, len(rows))
	n := 0
	claim := func(slot *int32, row int32) {
		if *slot == 0 {
			*slot = from + row + 1
			return
		}
		f.pending[n] = row
		f.candidates[n] = *slot - 1
		n++
	}
	ranks := f.hashPositions(key, rows)
	for i, p := range ranks { // A loop of its own lets the cache misses overlap.
		ranks[i] = uint64(f.rank(p))
	}
	for i, rank := range ranks {
		claim(&f.first[rank], rows[i])
	}
	for n > 0 {
		differs := f.compare(key, f.pending[:n], f.candidates[:n])
		n = 0
		for i, differ := range differs {
			if !differ {
				f.addDuplicate(from+f.pending[i]+1, f.candidates[i]+1)
				continue
			}
			if f.collides == nil {
				f.collides = prefetch.Table[int32](f.Len())
			}
			claim(&f.collides[f.candidates[i]], f.pending[i])
		}
	}
}

// rank returns the number of set bits before a position.
func (h *hashTable) rank(position uint64) int32 {
	return h.before[position/64] + int32(bits.OnesCount64(h.words[position/64]&(1<<(position%64)-1)))
}

func (h *hashTable) unique() bool { return h.runOf == nil }

// collision returns the first row of the next key with the position of a first row, or 0.
func (h *hashTable) collision(head int32) int32 {
	if h.collides == nil {
		return 0
	}
	return h.collides[head-1]
}

// heads yields the first row of each key.
func (h *hashTable) heads(yield func(int32) bool) {
	for _, head := range h.first {
		for ; head != 0; head = h.collision(head) {
			if !yield(head) {
				return
			}
		}
	}
}

// selectDense returns the rows whose values are in a dense bitmap. It writes them to to, which may be rows.
func (b *keyBitmap) selectDense(values []int64, rows, to []int32) []int32 {
	words := b.words
	minimum := b.minimum
	last := 64*uint64(len(words)) - 1
	n := 0
	for _, row := range rows {
		p := uint64(values[row] - minimum)
		_, outside := bits.Sub64(last, p, 0)
		p ^= (p ^ last) & -outside // The compiler would use a branch for min, which is often mispredicted.
		to[n] = row
		n += int(words[p/64] >> (p % 64) & 1)
	}
	return to[:n]
}

// withoutNulls returns the rows whose key has no NULL. It may write them to to, which may be rows.
func withoutNulls(key []*table.Vector, rows, to []int32) []int32 {
	for _, v := range key {
		rows = eval.NonNull(v, rows, to)
	}
	return rows
}
