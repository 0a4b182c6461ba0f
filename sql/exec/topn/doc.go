// Package topn implements row_number, rank and dense_rank in keyed state, with or without a limit.
//
// topN stores each partition in sort order, in a multiset of package ordered (ranking). It stores only the rows that can
// still enter the result. Over a bounded input or a window it emits a partition once. Otherwise it emits the net change
// of the result after each batch, at a cost of O(log n) for each input row plus the size of that change (changes.go).
// deduplicate handles the order of arrival, for which a count for each partition is enough. A job without checkpoints
// ranks by sorting instead: see package sort.
//
// [Build] is called while the graph is built. An operator belongs to its task.
package topn
