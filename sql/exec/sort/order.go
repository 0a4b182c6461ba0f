package sort

import (
	"cmp"
	"iter"
	"math"
	"math/bits"
	"slices"
	"strings"

	"github.com/weirflow/weir/internal/base/kernel"
	"github.com/weirflow/weir/internal/base/vector"
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/function"
	"github.com/weirflow/weir/table"
)

// gatherFunc returns the values of a column in some rows. The bytes of its strings stay valid during the sort.
type gatherFunc func(column int, rows []int32) *table.Vector

// tie is a range of positions whose rows are equal in all bits by which they have been sorted.
type tie struct{ from, to int32 }

// ordering sorts the indexes of rows.
//
// Whole normalised keys would be long, although their first bits nearly always decide. Instead each row has one word:
//
//	| key 1: NULL, value - minimum | key 2 … | unused | index of the row |
//
// A key takes only as many bits as its values span. When the words are full they are sorted, and only the rows that are
// still tied load further bits. Values of more than 64 bits are sorted as strings (order_strings.go).
type ordering struct {
	gather  gatherFunc
	words   []uint64
	values  []uint64 // the current key at each tied position, or scratch space of the radix sort
	rowBits int
	used    int // bits of keys by which the words have not been sorted yet
	// next collects the ties that remain while ties are sorted.
	ties, next []tie
	radix      radixSorter
	strings    tiedStrings

	// ranks has the rank of each entry of the dictionary whose ID is ranked.
	ranks  []uint64
	ranked uint64

	positions, rows []int32
	digits          []uint64
	decoded         vector.Buffer
}

// orderingBytes estimates the memory for sorting one row.
func orderingBytes(keys []Key) int64 {
	size := int64(20)
	for i := range keys {
		if k := &keys[i]; k.isString() {
			size = max(size, 40)
		} else if k.encoded || k.Type.Kind == table.Decimal || k.Type.Kind == table.Array {
			size = 52
		}
	}
	return size
}

// sort orders the rows [0, n). See [ordering.sorted] for the result.
func (o *ordering) sort(keys []Key, n int, gather gatherFunc) {
	o.gather = gather
	o.rowBits = bits.Len(uint(n))
	o.words = grown(o.words, n)
	for i := range o.words {
		o.words[i] = uint64(i)
	}
	if n < 2 || len(keys) == 0 {
		return
	}
	o.values = grown(o.values, n)
	o.ties = append(o.ties[:0], tie{0, int32(n)})
	for i := range keys {
		o.addKey(&keys[i])
	}
	for _, t := range o.ties {
		o.radix.sort(o.words[t.from:t.to], o.values, 64-o.used)
	}
	o.used = 0
}

// sorted returns the rows at the positions [from, to) of the order. They are valid until the next call.
func (o *ordering) sorted(from, to int) []int32 {
	o.rows = grown(o.rows, to-from)
	mask := o.rowMask()
	for i, w := range o.words[from:to] {
		o.rows[i] = int32(w & mask)
	}
	return o.rows
}

func (o *ordering) rowMask() uint64 { return 1<<o.rowBits - 1 }

// room returns the number of unused bits in a word.
func (o *ordering) room() int { return 64 - o.rowBits - o.used }

func (o *ordering) addKey(k *Key) {
	const leastRoom = 4 // Fewer bits are not worth loading a key.
	if o.room() < leastRoom {
		o.settle()
	}
	for len(o.ties) > 0 {
		nullBit, ok := o.load(k)
		if !ok {
			o.settle()
			o.sortAsStrings(k)
			return
		}
		if o.pack(k, nullBit) {
			return
		}
		o.settle() // The values of each new tie then span fewer bits.
	}
}

// batches yields the positions in some ties with their rows, a chunk at a time.
func (o *ordering) batches(ties []tie) iter.Seq2[[]int32, []int32] {
	return func(yield func(positions, rows []int32) bool) {
		o.positions = grown(o.positions, min(len(o.words), eval.RowsPerChunk))
		o.rows = grown(o.rows, len(o.positions))
		positions := o.positions
		rows := o.rows
		mask := o.rowMask()
		n := 0
		for _, t := range ties {
			for i, w := range o.words[t.from:t.to] {
				positions[n] = t.from + int32(i)
				rows[n] = int32(w & mask)
				n++
				if n < len(rows) {
					continue
				}
				if !yield(positions, rows) {
					return
				}
				n = 0
			}
		}
		if n > 0 {
			yield(positions[:n], rows[:n])
		}
	}
}

// load sets the values of the tied rows. If there are NULLs, it marks their words with the bit that it returns. It
// reports false, and leaves the words unchanged, unless the values fit in 64 bits.
func (o *ordering) load(k *Key) (nullBit uint64, ok bool) {
	if k.encoded {
		return 0, false
	}
	var firstUnit uint64
	for positions, rows := range o.batches(o.ties) {
		v := o.gather(k.Index, rows)
		unit := o.findDigits(k, v, len(rows))
		firstUnit = cmp.Or(firstUnit, unit)
		if unit == 0 || unit != firstUnit {
			o.clearBit(nullBit)
			return 0, false
		}
		scatter(o.values, positions, o.digits, k.flip())
		for i, null := range v.Nulls[:min(len(v.Nulls), len(rows))] {
			if null {
				nullBit = signBit >> o.used
				o.words[positions[i]] |= nullBit
			}
		}
	}
	return nullBit, true
}

func scatter(to []uint64, positions []int32, digits []uint64, flip uint64) {
	for i, at := range positions {
		to[at] = digits[i] ^ flip
	}
}

func (o *ordering) clearBit(bit uint64) {
	for i := 0; bit != 0 && i < len(o.words); i++ {
		o.words[i] &^= bit
	}
}

// findDigits sets o.digits for n values. Digits are comparable if they have the same unit, which stands for a scale or
// a dictionary. The unit is 0 if the values have no digits.
func (o *ordering) findDigits(k *Key, v *table.Vector, n int) (unit uint64) {
	o.digits = grown(o.digits, n)
	if d := v.Form.Dictionary; d != nil && k.isString() {
		const leastRowsPerEntry = 4
		if d.Len > len(o.words)/leastRowsPerEntry {
			return 0
		}
		o.rankEntries(d)
		kernel.Gather(o.digits, o.ranks, v.Form.Codes[:n])
		return d.ID
	}
	v = o.decoded.Decode(v, nil, n)
	if !fixedDigits(o.digits, v, k.Type.Kind.Store()) {
		return 0
	}
	return 1 + uint64(v.Form.Scale)
}

func (o *ordering) rankEntries(d *vector.Dictionary) {
	if o.ranked == d.ID && len(o.ranks) == d.Len {
		return
	}
	o.ranked = d.ID
	o.ranks = grown(o.ranks, d.Len)
	texts := d.Values.Texts
	entries := eval.AllRows(d.Len)
	slices.SortFunc(entries, func(a, b int32) int { return strings.Compare(texts[a], texts[b]) })
	var rank uint64
	for i, entry := range entries {
		if i > 0 && texts[entry] != texts[entries[i-1]] {
			rank++
		}
		o.ranks[entry] = rank
	}
}

// pack adds the leading bits of the values to the words, and reports whether all of them have fitted.
func (o *ordering) pack(k *Key, nullBit uint64) bool {
	var spanned uint64
	for _, t := range o.ties {
		spanned |= subtractMinimum(o.values[t.from:t.to], o.words[t.from:t.to], nullBit)
	}
	o.used += function.Bit(nullBit != 0)
	if !k.NullsFirst {
		nullBit = 0
	}
	width := min(bits.Len64(spanned), o.room())
	dropped := bits.Len64(spanned) - width
	o.used += width
	shift := 64 - o.used
	for _, t := range o.ties {
		words := o.words[t.from:t.to]
		for i, x := range o.values[t.from:t.to] {
			words[i] ^= nullBit | x>>(dropped&63)<<(shift&63)
		}
	}
	return dropped == 0
}

// subtractMinimum also sets the values of NULLs to 0. It returns the union of the remaining bits.
func subtractMinimum(values, words []uint64, nullBit uint64) (spanned uint64) {
	least := uint64(math.MaxUint64)
	for i, x := range values {
		if nullBit == 0 || words[i]&nullBit == 0 {
			least = min(least, x)
		}
	}
	for i, x := range values {
		if nullBit != 0 && words[i]&nullBit != 0 {
			x = least
		}
		values[i] = x - least
		spanned |= x - least
	}
	return spanned
}

// settle sorts the ties by the bits of their keys, finds the remaining ties, and clears those bits.
func (o *ordering) settle() {
	if o.used == 0 {
		return
	}
	o.next = o.next[:0]
	mask := o.rowMask()
	for _, t := range o.ties {
		words := o.words[:t.to]
		o.radix.sort(words[t.from:], o.values, 64-o.used)
		for at := t.from; at < t.to; {
			from := at
			for key := words[at] | mask; at < t.to && words[at]|mask == key; at++ {
				words[at] &= mask
			}
			o.keepTie(tie{from, at})
		}
	}
	o.ties, o.next = o.next, o.ties
	o.used = 0
}

func (o *ordering) keepTie(t tie) {
	if t.to-t.from > 1 {
		o.next = append(o.next, t)
	}
}
