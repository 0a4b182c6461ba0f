package grouptable

import (
	"math"
	"math/bits"

	"github.com/zeebo/xxh3"

	"github.com/weirflow/weir/internal/base/kernel"
	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/table"
)

const (
	hashSeed = 0x243f6a8885a308d3
	// nullWord stands for NULL in a hash.
	nullWord = 0x13198a2e03707344
	nanWord  = 0x7ff8000000000001
	// inverseOfFive is the inverse of 5 modulo 2⁶⁴.
	inverseOfFive = 0xcccccccccccccccd
	goldenRatio   = 0x9e3779b97f4a7c15
)

// Hasher computes the hashes of keys.
type Hasher struct {
	keys   Columns
	hashes []uint64
	words  []int64
}

// NewHasher returns a hasher for keys of some types.
func NewHasher(types []table.Type) *Hasher { return &Hasher{keys: NewViews(types)} }

// Hash returns the hashes of some rows, which are ascending. The result is valid until the next call.
func (h *Hasher) Hash(keys []*table.Vector, rows []int32) []uint64 {
	h.keys.Reset()
	h.keys.Append(keys, rows)
	for j, c := range h.keys.All {
		if c.store == table.InTexts {
			c.memo.use(keys[j].Form.Dictionary, len(rows))
		}
	}
	h.hashRange(resize(&h.hashes, len(rows)), &h.keys, 0)
	return h.hashes
}

// hashRange fills hashes with those of the rows that start at from.
func (h *Hasher) hashRange(hashes []uint64, keys *Columns, from int) {
	if len(keys.All) == 0 {
		fill(hashes, hashSeed)
	}
	for j, c := range keys.All {
		if words := h.wordsOf(c, from, len(hashes)); j == 0 {
			kernel.Hash(hashes, words, hashSeed)
		} else {
			kernel.HashMore(hashes, words)
		}
	}
}

// wordsOf returns an integer for each of n values, which is the same for equal values.
func (h *Hasher) wordsOf(c *Column, from, n int) []int64 {
	values := c.Integers()[from:][:n]
	if c.isPlain() {
		return values
	}
	words := resize(&h.words, n)
	switch {
	case c.isVariableArray():
		for k := range words {
			words[k] = int64(xxh3.HashString(c.arrayKey(from + k)))
		}
	case c.store == table.InTexts:
		c.textWords(words, from)
	case c.store == table.InFloats:
		for k, x := range values {
			words[k] = floatWord(x)
		}
	case c.store == table.InNumbers:
		c.decimalWords(words, from)
	case c.store == table.InIntervals:
		for k := range words {
			words[k] = c.interval(from + k).Order()
		}
	default:
		copy(words, values)
	}
	if nulls := &c.planes[nullPlane]; !nulls.isZero() {
		for k, word := range words {
			words[k] = word ^ (word^nullWord)&-nulls.at(from+k)
		}
	}
	return words
}

// isPlain reports whether the column has only integers, and no NULL.
func (c *Column) isPlain() bool { return c.store == table.InIntegers && c.planes[nullPlane].isZero() }

// isVariableArray reports whether the column has arrays that can be equal although their texts differ.
func (c *Column) isVariableArray() bool {
	return c.dataType.Kind == table.Array && rowenc.Variable(c.dataType)
}

func (c *Column) arrayKey(i int) string {
	if c.null(i) {
		return ""
	}
	return rowenc.Lent(rowenc.AppendKey(nil, c.dataType, &table.Vector{Texts: []string{c.text(i)}}, 0))
}

func floatWord(word int64) int64 {
	switch f := math.Float64frombits(uint64(word)); {
	case f == 0:
		return 0
	case math.IsNaN(f):
		return nanWord
	}
	return word
}

// decimalWords computes words that do not depend on the scale. Removing trailing zeros would take divisions. Instead, a
// decimal is taken as m·2ᵉ, where m is an odd number divided by a power of 5. Modulo 2⁶⁴, that division is a
// multiplication.
func (c *Column) decimalWords(words []int64, from int) {
	scale := int32(0)
	factor := uint64(1)
	for k := range words {
		x := c.number(from + k)
		if x.Low == 0 && x.High == 0 {
			words[k] = 0
			continue
		}
		for ; scale < x.Scale; scale++ {
			factor *= inverseOfFive
		}
		for ; scale > x.Scale; scale-- {
			factor *= 5
		}
		zeros := bits.TrailingZeros64(x.Low)
		odd := x.Low>>zeros | uint64(x.High)<<(64-zeros)
		if x.Low == 0 {
			zeros += bits.TrailingZeros64(uint64(x.High))
			odd = uint64(x.High >> (zeros - 64))
		}
		words[k] = int64(odd*factor + uint64(zeros-int(scale))*goldenRatio)
	}
}

// matches reports whether each row k of a view is identical to row ids[k] of c, which is stricter than equality.
func (c *Column) matches(probe *Column, ids []int32) bool {
	for i := range c.planes {
		if !c.planes[i].matches(&probe.planes[i], ids) {
			return false
		}
	}
	return c.arena == nil || c.arena.matches(probe, ids)
}

// equal reports whether row i is not distinct from row k of another column.
func (c *Column) equal(i int, other *Column, k int) bool {
	switch {
	case c.null(i) || other.null(k):
		return c.null(i) == other.null(k)
	case c.store == table.InTexts:
		return c.text(i) == other.text(k) || c.isVariableArray() && c.arrayKey(i) == other.arrayKey(k)
	case c.store == table.InFloats:
		return floatWord(c.Integers()[i]) == floatWord(other.Integers()[k])
	case c.store == table.InNumbers:
		return c.number(i).Compare(other.number(k)) == 0
	case c.store == table.InIntervals:
		return c.interval(i).Order() == other.interval(k).Order()
	}
	return c.Integers()[i] == other.Integers()[k]
}
