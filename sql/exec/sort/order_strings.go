package sort

import (
	"slices"
	"strings"

	"github.com/weirflow/weir/internal/base/vector"
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/function"
)

// tiedStrings has one key of some tied rows as strings. While these rows are sorted, their words have indexes into it.
type tiedStrings struct {
	texts []string
	rows  []int32
	arena vector.Arena
	bytes []byte
}

// sortAsStrings sorts all ties by a key. It loads about a chunk of rows at a time, unless one tie is longer.
func (o *ordering) sortAsStrings(k *Key) {
	o.next = o.next[:0]
	mask := o.rowMask()
	for rest := o.ties; len(rest) > 0; {
		var n, rows int
		for ; n < len(rest) && rows < eval.RowsPerChunk; n++ {
			rows += int(rest[n].to - rest[n].from)
		}
		hasNulls := o.loadStrings(k, rest[:n], rows)
		for _, t := range rest[:n] {
			words := o.words[t.from:t.to]
			if hasNulls {
				t = o.separateNulls(t, k.NullsFirst)
			}
			o.sortStrings(t, 0, k.flip())
			for i, w := range words {
				words[i] = uint64(o.strings.rows[w&mask])
			}
		}
		clear(o.strings.texts)
		rest = rest[n:]
	}
	o.ties, o.next = o.next, o.ties
}

// loadStrings sets o.strings for the n rows of some ties. The sign bit of a word then orders NULLs and values.
func (o *ordering) loadStrings(k *Key, ties []tie, n int) (hasNulls bool) {
	s := &o.strings
	s.texts = grown(s.texts, n)
	s.rows = grown(s.rows, n)[:0]
	s.arena.Reset()
	plain := k.isString()
	for positions, rows := range o.batches(ties) {
		v := o.decoded.Decode(o.gather(k.Index, rows), nil, len(rows))
		for i, at := range positions {
			index := len(s.rows) + i
			null := v.Null(i)
			o.words[at] = uint64(function.Bit(null != k.NullsFirst))<<63 | uint64(index)
			switch {
			case null:
				hasNulls = true
			case plain:
				s.texts[index] = v.Texts[i]
			default:
				s.bytes = k.appendBytes(s.bytes[:0], v, i)
				s.texts[index] = s.arena.Clone(vector.String(s.bytes))
			}
		}
		s.rows = append(s.rows, rows...)
	}
	return hasNulls
}

// separateNulls moves the NULLs of a tie to one of its ends, and returns the range of the values.
func (o *ordering) separateNulls(t tie, nullsFirst bool) tie {
	words := o.words[t.from:t.to]
	o.radix.sort(words, o.values, 63)
	n, _ := slices.BinarySearch(words, signBit)
	values := tie{t.from, t.from + int32(n)}
	nulls := tie{values.to, t.to}
	if nullsFirst {
		values, nulls = nulls, values
	}
	o.keepTie(nulls)
	return values
}

// sortStrings sorts rows whose strings are equal before an offset. It skips their common prefix, and sorts by the bytes
// that fit in a word, followed by the number of these bytes.
func (o *ordering) sortStrings(t tie, offset int, flip uint64) {
	if t.to-t.from < 2 {
		return
	}
	const countBits = 3
	words := o.words[t.from:t.to]
	texts := o.strings.texts
	mask := o.rowMask()
	common := texts[words[0]&mask][offset:]
	for i := 1; i < len(words) && common != ""; i++ {
		common = commonPrefix(common, texts[words[i]&mask][offset:])
	}
	offset += len(common)
	width := (o.room() - countBits) / 8
	low := (64 - 8*width - countBits) & 63
	for i, w := range words {
		rest := texts[w&mask][offset:]
		digit := stringDigit(rest)>>low&^(1<<countBits-1) | uint64(min(len(rest), width))
		words[i] = (digit^flip)<<low | w&mask
	}
	o.radix.sort(words, o.values, low)
	for at := 0; at < len(words); {
		from := at
		digit := words[at] >> low
		for at < len(words) && words[at]>>low == digit {
			at++
		}
		equal := tie{t.from + int32(from), t.from + int32(at)}
		if int((digit^flip)&(1<<countBits-1)) < width {
			o.keepTie(equal)
		} else {
			o.sortStrings(equal, offset+width, flip)
		}
	}
}

func commonPrefix(a, b string) string {
	if strings.HasPrefix(b, a) {
		return a
	}
	n := 0
	for n < len(b) && a[n] == b[n] {
		n++
	}
	return a[:n]
}
