package accumulator

import (
	"math"

	"github.com/weirflow/weir/internal/base/vector"
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/table"
)

// wordColumns has values as words, with their groups, in the order of their arrival.
type wordColumns struct {
	store table.Store
	// flip inverts the words of a descending order.
	flip uint64
	// scale is that of all decimals.
	scale int32
	// zeros has the sign of each group's first floating-point zero, which stands for all of them, or 0 if it has none.
	zeros []int8

	pages []wordPage
	n     int
	// grouped has the words by group, and ends the end of each group in it.
	grouped []uint64
	ends    []int
}

type wordPage struct {
	words *[wordsPerPage]uint64
	// ids is nil as long as all words of the page have been in group 0.
	ids *[wordsPerPage]int32
}

const (
	wordsPerPage = eval.RowsPerChunk
	// wordPageBytes includes the space of the words in grouped.
	wordPageBytes = wordsPerPage * (8 + 4 + 8)
)

var firstGroup [wordsPerPage]int32

func (w *wordColumns) usable() bool {
	return w.store == table.InIntegers || w.store == table.InFloats || w.store == table.InNumbers
}

func (w *wordColumns) resize(groups int) {
	w.zeros = resized(w.zeros, groups)
	if groups == 0 {
		w.n = 0
	}
}

func (w *wordColumns) bytes() int64 { return int64(len(w.pages)) * wordPageBytes }

// bytesWith returns the size after more words have been added.
func (w *wordColumns) bytesWith(more int) int64 {
	return max(w.bytes(), int64((w.n+more+wordsPerPage-1)/wordsPerPage)*wordPageBytes)
}

// accepts reports whether some values, at least one, fit in words.
func (w *wordColumns) accepts(v *table.Vector, rows []int32) bool {
	if w.store != table.InNumbers {
		return true
	}
	if w.n == 0 {
		w.scale = v.Numbers[rows[0]].Scale
	}
	for _, row := range rows {
		if !isNarrow(&v.Numbers[row], w.scale) {
			return false
		}
	}
	return true
}

func (w *wordColumns) add(v *table.Vector, s *selection) {
	for done := 0; done < len(s.rows); {
		if w.n == len(w.pages)*wordsPerPage {
			w.pages = append(w.pages, wordPage{words: new([wordsPerPage]uint64)})
		}
		page := &w.pages[w.n/wordsPerPage]
		at := w.n % wordsPerPage
		n := min(len(s.rows)-done, wordsPerPage-at)
		ids := s.ids[done : done+n]
		if page.ids == nil && !s.single {
			page.ids = new([wordsPerPage]int32)
		}
		if page.ids != nil {
			copy(page.ids[at:], ids)
		}
		w.encode(page.words[at:], v, s.rows[done:done+n], ids)
		w.n += n
		done += n
	}
}

func (w *wordColumns) encode(to []uint64, v *table.Vector, rows, ids []int32) {
	switch w.store {
	case table.InIntegers:
		for i, row := range rows {
			to[i] = integerWord(v.Integers[row]) ^ w.flip
		}
	case table.InNumbers:
		for i, row := range rows {
			to[i] = integerWord(int64(v.Numbers[row].Low)) ^ w.flip
		}
	default:
		for i, row := range rows {
			x := v.Floats[row]
			if x == 0 && w.zeros[ids[i]] == 0 {
				w.zeros[ids[i]] = int8(math.Copysign(1, x))
			}
			to[i] = floatWord(x) ^ w.flip
		}
	}
}

// decode sets row i to a word of a group.
func (w *wordColumns) decode(word uint64, id int, to *table.Vector, i int) {
	word ^= w.flip
	switch {
	case w.store == table.InIntegers:
		to.Integers[i] = wordInteger(word)
	case w.store == table.InNumbers:
		to.Numbers[i] = vector.Number(wordInteger(word), w.scale)
	case word == signBit:
		to.Floats[i] = math.Copysign(0, float64(w.zeros[id]))
	default:
		to.Floats[i] = wordFloat(word)
	}
}

// page returns the contents of a page.
func (w *wordColumns) page(index int) (words []uint64, ids []int32) {
	n := min(max(w.n-index*wordsPerPage, 0), wordsPerPage)
	p := w.pages[index]
	if p.ids == nil {
		return p.words[:n], firstGroup[:n]
	}
	return p.words[:n], p.ids[:n]
}

// drain passes all values to a function, and releases their memory as it goes.
func (w *wordColumns) drain(to func(v *table.Vector, ids []int32) error) error {
	w.grouped = nil
	var values output
	for len(w.pages) > 0 {
		words, ids := w.page(0)
		v := values.flat(w.store, len(words))
		for i, word := range words {
			w.decode(word, int(ids[i]), v, i)
		}
		w.pages[0] = wordPage{}
		w.pages = w.pages[1:]
		w.n -= len(words)
		if err := to(v, ids); err != nil {
			return err
		}
	}
	return nil
}

// group fills grouped and ends, given the number of words in each group.
func (w *wordColumns) group(counts []int64) {
	if cap(w.grouped) < w.n {
		w.grouped = make([]uint64, len(w.pages)*wordsPerPage)
	}
	grouped := w.grouped
	ends := reuse(&w.ends, len(counts))
	start := 0
	for id, n := range counts {
		ends[id] = start
		start += int(n)
	}
	for index, page := range w.pages {
		words, ids := w.page(index)
		if page.ids == nil {
			ends[0] += copy(grouped[ends[0]:], words)
			continue
		}
		for i, id := range ids {
			grouped[ends[id]] = words[i]
			ends[id]++
		}
	}
}

func (c *collection) finishWords(from, n int) {
	w := &c.words
	if from == 0 {
		w.group(c.counts.rows)
	}
	for i, count := range c.counts.rows[from : from+n] {
		id := from + i
		values := selector{words: w.grouped[w.ends[id]-int(count) : w.ends[id]]}
		for j := range c.results {
			switch r := &c.results[j]; {
			case count == 0 || r.alwaysNull():
			case r.function.Name == "mode":
				w.decode(values.mode(), id, &r.Vector, i)
			default:
				at := eval.PercentileOf(r.function.AggregateCall, int(count))
				word := values.nth(at.Low)
				w.decode(word, id, &r.Vector, i)
				if at.High > at.Low {
					word = values.nth(at.High)
				}
				if at.Continuous {
					r.Floats[i] = at.Interpolate(r.Floats[i], wordFloat(word^w.flip))
				}
			}
		}
	}
}
