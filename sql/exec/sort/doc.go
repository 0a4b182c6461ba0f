// Package sort implements ORDER BY and the ranking functions over bounded input, and sorts the input of package window.
//
// Rows stay in columns. A buffer retains them in a block, sorts one word for each row, which has some bits of its keys
// and its index (order.go), and gathers each column once. Sorted runs are sequences of frames, which a [Spool] spills
// when the memory pool refuses them. They are merged by sorting their leading rows together (runs.go).
//
// For a global order, each task sorts runs (partialSort), and one task merges them (mergeSort). With a limit, a task
// rejects the rows beyond a [Threshold], and so does its scan. For an order within partitions, the rows are exchanged by
// their partition, and each task passes its share through some stages (partitioned.go). With a limit on the rank,
// rankPruner drops most rows before that exchange.
//
// Invariants:
//
//  1. Sorts are stable.
//  2. row_number breaks ties by the encoded row, as package topn does, so that a subquery which is evaluated twice
//     selects the same rows both times.
//  3. All chunks are lent, in both directions, and may have encoded vectors.
//
// The Build functions are called while the graph is built. Everything else but a Threshold belongs to one task.
package sort
