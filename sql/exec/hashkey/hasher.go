package hashkey

import (
	"math"
	"math/rand/v2"
	"slices"

	"github.com/zeebo/xxh3"

	"github.com/weirflow/weir/internal/base/kernel"
	"github.com/weirflow/weir/internal/base/vector"
	"github.com/weirflow/weir/sql/function"
	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/table"
)

// Hasher hashes and compares keys in vectors of any encoding.
type Hasher struct {
	types   []table.Type
	orders  []function.Comparator
	seed    uint64
	entries []entryWords // for each column
	words   []int64
	buf     []byte
}

// entryWords caches the words of a dictionary's entries. 0 means that the word has not been computed.
type entryWords struct {
	id    uint64
	words []int64
}

const (
	commonSeed = 0x9e3779b97f4a7c15
	nullWord   = 0x56e8feb86659fd93
)

var processSeed = rand.Uint64()

// NewHasher returns a hasher for keys of some types. Its hashes are the same in every process.
func NewHasher(types []table.Type) *Hasher {
	h := &Hasher{types: types, seed: commonSeed, entries: make([]entryWords, len(types))}
	for _, t := range types {
		h.orders = append(h.orders, function.ComparatorOf(t))
	}
	return h
}

// NewLocalHasher returns a hasher for a hash table. It is seeded at random in each process, so its collisions depend
// neither on how the input was chosen nor on how it was partitioned.
func NewLocalHasher(types []table.Type) *Hasher {
	h := NewHasher(types)
	h.seed = processSeed
	return h
}

// Hash returns the hashes of some rows, and reuses to.
func (h *Hasher) Hash(key []*table.Vector, rows []int32, to []uint64) []uint64 {
	to = slices.Grow(to[:0], len(rows))[:len(rows)]
	if len(key) == 0 {
		clear(to)
	}
	for column, v := range key {
		if words := h.wordsOf(column, v, rows); column == 0 {
			kernel.Hash(to, words, h.seed)
		} else {
			kernel.HashMore(to, words)
		}
	}
	return to
}

// wordsOf reduces each value to a word, which is the same for equal values.
func (h *Hasher) wordsOf(column int, v *table.Vector, rows []int32) []int64 {
	h.words = slices.Grow(h.words[:0], len(rows))
	words := h.words[:len(rows)]
	switch t := &h.types[column]; {
	case v.Form.Dictionary != nil:
		d := v.Form.Dictionary
		known := h.entries[column].of(d)
		for n, row := range rows {
			code := v.Form.Codes[row]
			if known[code] == 0 {
				known[code] = h.word(t, &d.Values, int(code))
			}
			words[n] = known[code]
		}
	case t.Kind.Store() == table.InIntegers:
		kernel.Gather(words, v.Integers, rows)
	case t.Kind == table.Bool:
		for n, row := range rows {
			words[n] = int64(function.Bit(v.Bools[row]))
		}
	default:
		for n, row := range rows {
			if !v.Null(int(row)) {
				words[n] = h.word(t, v, int(row))
			}
		}
	}
	if v.Nulls != nil {
		for n, row := range rows {
			if v.Nulls[row] {
				words[n] = nullWord
			}
		}
	}
	return words
}

func (e *entryWords) of(d *vector.Dictionary) []int64 {
	if e.id != d.ID {
		e.id = d.ID
		e.words = e.words[:0]
	}
	e.words = append(e.words, make([]int64, max(0, d.Len-len(e.words)))...)
	return e.words
}

// word returns the word of a value in a flat or narrow vector.
func (h *Hasher) word(t *table.Type, v *table.Vector, i int) int64 {
	switch t.Kind.Store() {
	case table.InBools:
		return int64(function.Bit(v.Bools[i]))
	case table.InIntegers:
		return v.Integers[i]
	case table.InIntervals:
		return v.Intervals[i].Order()
	case table.InFloats:
		switch f := v.Floats[i]; {
		case f == 0:
			return 0
		case math.IsNaN(f):
			return -1
		default:
			return int64(math.Float64bits(f))
		}
	case table.InNumbers:
		n := vector.NumberAt(v, i).Plain()
		return int64(n.Low + (uint64(n.High)<<8+uint64(n.Scale))*(h.seed|1))
	}
	if t.Kind == table.Array {
		h.buf = rowenc.AppendKey(h.buf[:0], *t, v, i)
		return int64(xxh3.HashSeed(h.buf, h.seed))
	}
	return int64(xxh3.HashStringSeed(v.Texts[i], h.seed))
}

// Differ sets differs[n] if row rows[n] of a is not equal to row n of b. The vectors are one column of the key, and none
// of these rows is NULL.
func (h *Hasher) Differ(column int, a *table.Vector, rows []int32, b *table.Vector, differs []bool) {
	values := a
	if d := a.Form.Dictionary; d != nil {
		values = &d.Values
	}
	switch {
	case values.Integers != nil && b.Integers != nil && values.Form.Scale == b.Form.Scale:
		markDifferent(values.Integers, a.Form.Codes, rows, b.Integers, differs)
		return
	case values.Bools != nil && b.Bools != nil:
		markDifferent(values.Bools, a.Form.Codes, rows, b.Bools, differs)
		return
	}
	t := h.types[column]
	bytewise := t.Kind.Store() == table.InTexts && !rowenc.Variable(t)
	for n, row := range rows {
		x, i := vector.Entry(a, int(row))
		y, j := vector.Entry(b, n)
		switch {
		case differs[n]:
		case bytewise:
			differs[n] = x.Texts[i] != y.Texts[j]
		case t.Kind == table.Decimal:
			differs[n] = vector.NumberAt(x, i).Compare(vector.NumberAt(y, j)) != 0
		default:
			differs[n] = h.orders[column](x, i, y, j) != 0
		}
	}
}

// markDifferent is [Hasher.Differ] for values with one representation. codes is nil unless a has the entries of a dictionary.
func markDifferent[T int64 | bool](a []T, codes, rows []int32, b []T, differs []bool) {
	for n, row := range rows {
		if codes != nil {
			row = codes[row]
		}
		if a[row] != b[n] {
			differs[n] = true
		}
	}
}
