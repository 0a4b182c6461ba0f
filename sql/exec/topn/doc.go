// Package topn implements row_number, rank and dense_rank in keyed state, with or without a limit.
//
// topN stores the rows that can still enter the result in a table of package rows, whose index has their sort keys
// (ranking.go). A row is written once. It is read to be emitted, to break a tie, or to verify a retraction.
//
// Over a bounded input or a window, topN emits a partition once. Otherwise it emits the net change of the result after
// each batch, at a cost of O(log n) for each input row plus the size of that change (merge.go). deduplicate handles the
// order of arrival, for which a count for each partition is enough. A job without checkpoints ranks by sorting instead:
// see package sort.
//
// [Build] is called while the graph is built. An operator belongs to its task.
package topn
