package sort

import (
	"math/bits"
	"slices"

	"github.com/weirflow/weir/sql/function"
)

const (
	// maxInserted is the greatest number of words that are sorted by insertion.
	maxInserted = 24
	// maxRadixBits keeps the buckets that a pass writes to in the CPU's cache.
	maxRadixBits = 11
)

// radixSorter sorts words by their most significant differing bits first.
type radixSorter struct {
	counts []int32 // a stack with the buckets of each active pass
}

// sort sorts words, which must already ascend wherever they differ only below bit low. scratch is at least as long.
func (r *radixSorter) sort(words, scratch []uint64, low int) {
	if len(words) <= maxInserted {
		insertionSort(words)
		return
	}
	var differing uint64
	descents := 0
	previous := words[0]
	for _, w := range words {
		differing |= w ^ previous
		descents += function.Bit(w < previous)
		previous = w
	}
	switch descents {
	case 0:
		return
	case len(words) - 1:
		slices.Reverse(words)
		return
	}
	top := bits.Len64(differing)
	width := min(maxRadixBits, bits.Len(uint(len(words))), top-low)
	depth := len(r.counts)
	r.counts = append(r.counts, make([]int32, 1<<width)...)
	ends := r.counts[depth:]
	distribute(words, scratch, ends, uint(top-width))
	if top-width > low {
		var start, unsorted int32
		for _, end := range ends {
			if end-start > maxInserted {
				insertionSort(words[unsorted:start])
				r.sort(words[start:end], scratch, low)
				unsorted = end
			}
			start = end
		}
		insertionSort(words[unsorted:])
	}
	r.counts = r.counts[:depth]
}

// distribute is a counting sort by the bits from shift on. ends has a zero for each bucket, and receives its end.
func distribute(words, scratch []uint64, ends []int32, shift uint) {
	mask := uint64(len(ends) - 1)
	shift &= 63
	for _, w := range words {
		ends[w>>shift&mask]++
	}
	var start int32
	for i, n := range ends {
		ends[i] = start
		start += n
	}
	for _, w := range words {
		end := &ends[w>>shift&mask]
		scratch[*end] = w
		*end++
	}
	copy(words, scratch)
}

func insertionSort(words []uint64) {
	for i, w := range words {
		for ; i > 0 && words[i-1] > w; i-- {
			words[i] = words[i-1]
		}
		words[i] = w
	}
}
