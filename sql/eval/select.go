package eval

import (
	"cmp"
	"math/bits"
	"slices"
)

// SortRows sorts a selection vector that is in ascending order, and keeps the order of equal rows.
func SortRows(rows []int32, compare func(a, b int32) int) {
	slices.SortFunc(rows, func(a, b int32) int {
		if c := compare(a, b); c != 0 {
			return c
		}
		return cmp.Compare(a, b)
	})
}

// selectNth moves the nth smallest row to position n, with no greater row before it and no smaller row after it. It is
// quickselect, and sorts instead if its pivots are poor.
func selectNth(rows []int32, n int, compare func(a, b int32) int) {
	for budget := 2 * bits.Len(uint(len(rows))); len(rows) > 12 && budget > 0; budget-- {
		samples := [3]int32{rows[0], rows[len(rows)/2], rows[len(rows)-1]}
		slices.SortFunc(samples[:], compare)
		pivot := samples[1]
		low := 0
		high := len(rows) - 1
		for low <= high {
			for compare(rows[low], pivot) < 0 {
				low++
			}
			for compare(rows[high], pivot) > 0 {
				high--
			}
			if low <= high {
				rows[low], rows[high] = rows[high], rows[low]
				low, high = low+1, high-1
			}
		}
		switch {
		case n <= high:
			rows = rows[:high+1]
		case n >= low:
			rows = rows[low:]
			n -= low
		default: // The rows between the two parts equal the pivot.
			return
		}
	}
	slices.SortFunc(rows, compare)
}
