package exec

import (
	"errors"
	"math"
	"math/bits"
	"slices"

	"github.com/weirflow/weir/sql/internal/eval"
	"github.com/weirflow/weir/table"
)

// ErrTooLarge is returned for rows that are to be held, and take more than there is room for.
var ErrTooLarge = errors.New("exec: the rows of a join's side do not fit into memory")

// HashTable is rows in memory that are found by their key, for all tasks at once: see [plan.Held].
//
// A key has a place in a row of bits. Where it is one integer, and these are not too far apart, that is its value, and else its hash. The bit says whether
// a row may have the key, so that most who find nothing touch nothing else; the number of bits before it leads to the first of these rows.
type HashTable struct {
	Stored
	// Room is how many bytes rows may still take.
	Room int64

	types   []table.Type
	rows    int
	columns []table.Vector // of all rows

	key    []*table.Vector
	hasher *hasher
	exact  bool  // places are values
	least  int64 // of these
	words  []word
	first  []int32
	next   []int32 // of each row, the next with its place, from 1 on; nil where none has one
	unique bool
}

type word struct {
	bits   uint64
	before int32
}

// NewHashTable has no rows yet.
func NewHashTable(columns []table.Column, room int64) *HashTable {
	return &HashTable{Stored: Stored{Of: table.Schema{Columns: columns}}, Room: room, types: typesOf(columns)}
}

// Add takes over a chunk, of which all rows are meant.
func (h *HashTable) Add(c *table.Chunk) error {
	size := 16 * c.Rows // for the index
	for i := range c.Columns {
		v := &c.Columns[i]
		size += len(v.Nulls) + len(v.Bools) + 8*(len(v.Integers)+len(v.Floats)) + 16*(len(v.Texts)+len(v.Intervals)) + 24*len(v.Numbers)
		for _, s := range v.Texts {
			size += len(s)
		}
		table.Own(v.Texts)
	}
	h.Chunks, h.rows = append(h.Chunks, *c), h.rows+c.Rows
	if h.Room -= int64(size); h.Room < 0 || h.rows >= math.MaxInt32 {
		return ErrTooLarge
	}
	return nil
}

// Unique reports whether no two rows have one key.
func (h *HashTable) Unique() bool { return h.unique }

// Index is called once, when all rows are there.
func (h *HashTable) Index(key []int) {
	h.columns = make([]table.Vector, len(h.types))
	for j, t := range h.types {
		h.columns[j] = h.joined(j, t.Kind.Store())
	}
	h.Chunks = h.Chunks[:0]
	for from := 0; from < h.rows; from += eval.RowsPerChunk {
		c := table.Chunk{Rows: min(h.rows-from, eval.RowsPerChunk), Columns: make([]table.Vector, len(h.columns))}
		for j := range c.Columns {
			c.Columns[j] = stretch(&h.columns[j], from, from+c.Rows)
		}
		h.Chunks = append(h.Chunks, c)
	}
	var types []table.Type
	for _, j := range key {
		h.key, types = append(h.key, &h.columns[j]), append(types, h.types[j])
	}
	h.hasher = newHasher(types)
	rows := eval.AllRows(h.rows)
	for _, v := range h.key {
		rows = eval.NonNull(v, rows, rows)
	}
	h.words = make([]word, h.span(rows)/64+1)
	h.enter(rows, h.places(h.hasher, h.key, rows, nil))
}

// joined is a column of all chunks, which lose it.
func (h *HashTable) joined(j int, s table.Store) table.Vector {
	to, at := table.NewVector(s, h.rows), 0
	for _, c := range h.Chunks {
		v := &c.Columns[j]
		if v.Nulls != nil {
			to.Nulls = eval.Sized(to.Nulls, h.rows)
		}
		into := stretch(&to, at, at+c.Rows)
		copy(into.Nulls, v.Nulls)
		copy(into.Bools, v.Bools)
		copy(into.Integers, v.Integers)
		copy(into.Floats, v.Floats)
		copy(into.Texts, v.Texts)
		copy(into.Numbers, v.Numbers)
		copy(into.Intervals, v.Intervals)
		*v, at = table.Vector{}, at+c.Rows
	}
	return to
}

// stretch is a vector of some rows, which shares their memory.
func stretch(v *table.Vector, from, to int) table.Vector {
	return table.Vector{Nulls: some(v.Nulls, from, to), Bools: some(v.Bools, from, to), Integers: some(v.Integers, from, to), Floats: some(v.Floats, from, to),
		Texts: some(v.Texts, from, to), Numbers: some(v.Numbers, from, to), Intervals: some(v.Intervals, from, to)}
}

func some[V any](s []V, from, to int) []V {
	if s == nil {
		return nil
	}
	return s[from:to:to]
}

// span is the greatest place of a key.
func (h *HashTable) span(rows []int32) uint64 {
	if len(h.key) == 1 && h.hasher.types[0].Kind.Store() == table.InIntegers && len(rows) > 0 {
		least, most := int64(math.MaxInt64), int64(math.MinInt64)
		for _, i := range rows {
			least, most = min(least, h.key[0].Integers[i]), max(most, h.key[0].Integers[i])
		}
		if span := uint64(most - least); span < max(1<<23, 64*uint64(len(rows))) {
			h.exact, h.least = true, least
			return span
		}
	}
	return 16 * uint64(len(rows))
}

// places are those of the keys of some rows, none of which has a NULL. They may lie behind the last word.
func (h *HashTable) places(by *hasher, key []*table.Vector, rows []int32, to []uint64) []uint64 {
	if h.exact {
		to = eval.Sized(to, len(rows))
		for n, i := range rows {
			to[n] = uint64(key[0].Integers[i] - h.least)
		}
		return to
	}
	to = by.hash(key, rows, to)
	for n, hash := range to {
		to[n], _ = bits.Mul64(hash, 64*uint64(len(h.words)))
	}
	return to
}

func (h *HashTable) has(place uint64) int {
	if place/64 >= uint64(len(h.words)) {
		return 0
	}
	return int(h.words[place/64].bits >> (place % 64) & 1)
}

// rank is the number of a place whose bit is set.
func (h *HashTable) rank(place uint64) int32 {
	w := &h.words[place/64]
	return w.before + int32(bits.OnesCount64(w.bits&(1<<(place%64)-1)))
}

// enter makes rows those of their places.
func (h *HashTable) enter(rows []int32, places []uint64) {
	for _, p := range places {
		h.words[p/64].bits |= 1 << (p % 64)
	}
	n := int32(0)
	for i := range h.words {
		h.words[i].before = n
		n += int32(bits.OnesCount64(h.words[i].bits))
	}
	h.first, h.unique = make([]int32, n), true
	if int(n) < len(rows) {
		h.next = make([]int32, h.rows)
	}
	for at, row := range slices.Backward(rows) {
		first := &h.first[h.rank(places[at])]
		if *first != 0 {
			h.next[row] = *first
			h.unique = h.unique && h.partner(h.key, row, *first) == 0
		}
		*first = row + 1
	}
}

// partner is the first row from at on that has the key of row i. Both count from 1; 0 is none.
func (h *HashTable) partner(key []*table.Vector, i, at int32) int32 {
	for at != 0 && !h.exact && !h.hasher.equal(key, int(i), h.key, int(at-1)) {
		at = h.behind(at)
	}
	return at
}

func (h *HashTable) behind(at int32) int32 {
	if h.next == nil {
		return 0
	}
	return h.next[at-1]
}

// finder looks for keys, for one task.
type finder struct {
	*HashTable
	by       *hasher
	programs []eval.Program
	keys     []*table.Vector
	at       []uint64
	found    []int32
	partners []int32
}

func (h *HashTable) finder(keys []eval.Program) *finder {
	return &finder{HashTable: h, by: newHasher(h.hasher.types), programs: keys}
}

// find gives those of some rows that have a partner, and if it is wanted the first one of each, from 1 on. Both are good until the next call.
func (f *finder) find(c *table.Chunk, rows []int32, wanted bool) (found, partners []int32, err error) {
	f.keys, f.found = f.keys[:0], eval.Sized(f.found, len(rows))
	for _, p := range f.programs {
		v, err := p(c, rows)
		if err != nil {
			return nil, nil, err
		}
		f.keys = append(f.keys, v)
	}
	for _, v := range f.keys {
		rows = eval.NonNull(v, rows, f.found)
	}
	f.at = f.places(f.by, f.keys, rows, f.at)
	found, places, n := f.found, f.at, 0
	for i, p := range places {
		found[n], places[n] = rows[i], p
		n += f.has(p)
	}
	if found = found[:n]; f.exact && !wanted {
		return found, nil, nil
	}
	f.partners = eval.Sized(f.partners, n)
	partners = f.partners
	for i, p := range places[:n] { // in a loop of its own, so that none waits for the memory of another
		partners[i] = f.first[f.rank(p)]
	}
	if f.exact {
		return found, partners, nil
	}
	n = 0
	for i, row := range found {
		at := f.partner(f.keys, row, partners[i])
		found[n], partners[n] = row, at
		n += eval.Bit(at != 0)
	}
	return found[:n], partners[:n], nil
}
