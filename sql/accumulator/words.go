package accumulator

import (
	"math"
	"math/bits"
	"slices"

	"github.com/weirflow/weir/sql/function"
)

// A word is a value as an unsigned integer with the same order.

const signBit = 1 << 63

func integerWord(x int64) uint64 { return uint64(x) ^ signBit }
func wordInteger(w uint64) int64 { return int64(w ^ signBit) }

// floatWord gives both zeros one word, and all NaNs the greatest.
func floatWord(x float64) uint64 {
	switch {
	case x == 0:
		return signBit
	case math.IsNaN(x):
		return math.MaxUint64
	}
	w := math.Float64bits(x)
	return w ^ (uint64(int64(w)>>63) | signBit)
}

func wordFloat(w uint64) float64 {
	if w == math.MaxUint64 {
		return math.NaN()
	}
	return math.Float64frombits(w ^ (uint64(int64(^w)>>63) | signBit))
}

// selector finds the words of some ranks without sorting. Each search leaves the words partitioned, which shortens the next.
type selector struct {
	words []uint64
	// No word before split is greater than one from split on.
	split int
}

func (s *selector) nth(n int) uint64 {
	switch {
	case n == s.split:
		return slices.Min(s.words[n:])
	case n > s.split:
		selectWord(s.words[s.split:], n-s.split)
	default:
		selectWord(s.words[:s.split], n)
	}
	s.split = n + 1
	return s.words[n]
}

// selectWord moves the nth smallest word to position n, with no greater word before it and no smaller word after it. It is
// quickselect, and sorts instead if its pivots are poor.
func selectWord(words []uint64, n int) {
	for budget := 3 * bits.Len(uint(len(words))); len(words) > 8 && budget > 0; budget-- {
		a, b, c := words[len(words)/4], words[len(words)/2], words[len(words)/4*3]
		pivot := max(min(a, b), min(max(a, b), c))
		split := partition(words, pivot)
		if split == 0 { // The pivot is the minimum, so its duplicates are set aside.
			split = partition(words, pivot+1)
			if n < split || pivot == math.MaxUint64 {
				return
			}
		}
		if n < split {
			words = words[:split]
		} else {
			words = words[split:]
			n -= split
		}
	}
	slices.Sort(words)
}

// partition moves the words below a limit to the front, and returns their number. It has no branch to mispredict.
func partition(words []uint64, limit uint64) (below int) {
	for i, w := range words {
		words[i] = words[below]
		words[below] = w
		below += function.Bit(w < limit)
	}
	return below
}

// mostFrequent finds the least of the most frequent words.
type mostFrequent struct {
	word  uint64
	count int
}

// search partitions words as quicksort does, but skips the parts that are too short to have a more frequent word.
func (m *mostFrequent) search(words []uint64, budget int) {
	for ; len(words) > max(m.count, 8) && budget > 0; budget-- {
		a, b, c := words[len(words)/4], words[len(words)/2], words[len(words)/4*3]
		pivot := max(min(a, b), min(max(a, b), c))
		split := partition(words, pivot)
		switch {
		case split > 0:
			m.search(words[:split], budget-1)
		case pivot == math.MaxUint64:
			split = len(words)
			m.offer(pivot, split)
		default:
			split = partition(words, pivot+1)
			m.offer(pivot, split)
		}
		words = words[split:]
	}
	if len(words) <= m.count {
		return
	}
	slices.Sort(words)
	start := 0
	for i, w := range words {
		if w != words[start] {
			start = i
		}
		m.offer(w, i+1-start)
	}
}

func (m *mostFrequent) offer(word uint64, count int) {
	if count > m.count {
		*m = mostFrequent{word, count}
	}
}

// mode returns the least of the most frequent words.
func (s *selector) mode() uint64 {
	var m mostFrequent
	m.search(s.words, 3*bits.Len(uint(len(s.words))))
	s.split = 0
	return m.word
}
