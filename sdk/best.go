package sdk

import "slices"

// fewBest is how many records are kept in order one by one; beyond, moving those behind each costs more than to sort
// many at a time.
const fewBest = 64

// topMany is TopNAggregator for a large n. The accumulator has the best n records of those that came until they were last
// put in order, sorted, and behind them what is better than the last of these and came since, up to n more. While it has
// less than n it is in any order. So a record costs what sorting costs for each, and not a move of all behind it.
//
// What is stored of an accumulator that was kept in order is one of these, too.
func topMany[T any](n int, less func(a, b T) bool) Aggregator[T, []T, []T] {
	add := func(acc *[]T, v T) {
		if len(*acc) >= n && !less(v, (*acc)[n-1]) {
			return
		}
		if *acc = append(*acc, v); len(*acc) == n || len(*acc) >= 2*n {
			*acc = best(*acc, n, less)
		}
	}
	return Aggregator[T, []T, []T]{Name: "top " + orderOf(less), Add: add,
		Merge: func(into, from *[]T) {
			for _, v := range *from {
				add(into, v)
			}
		},
		Result: func(acc *[]T) []T { return best(slices.Clone(*acc), n, less) },
	}
}

// best sorts records and returns the first n. Those that are sorted already, at the beginning, cost next to nothing.
func best[T any](all []T, n int, less func(a, b T) bool) []T {
	sorted := min(len(all), 1)
	for sorted < len(all) && !less(all[sorted], all[sorted-1]) {
		sorted++
	}
	rest := slices.Clone(all[sorted:])
	slices.SortFunc(rest, func(a, b T) int {
		switch {
		case less(a, b):
			return -1
		case less(b, a):
			return 1
		}
		return 0
	})
	// From behind, as there is room for the rest behind those that are sorted.
	for i := len(all) - 1; len(rest) > 0; i-- {
		last := rest[len(rest)-1]
		if sorted > 0 && less(last, all[sorted-1]) {
			sorted--
			all[i] = all[sorted]
			continue
		}
		all[i] = last
		rest = rest[:len(rest)-1]
	}
	clear(all[min(n, len(all)):])
	return all[:min(n, len(all))]
}
