// Package aggregate implements GROUP BY. The aggregate functions themselves are in packages accumulator and eval.
//
// Each aggregation has two phases. The first is chained to the input, and merges the rows of a group into partial
// results. The second receives these through a hash exchange:
//
//	input      first phase         second phase     groups are stored in
//	bounded    partialAggregate    hashAggregate    radix partitions that spill, with an input log for recovery
//	unbounded  streamPreaggregate  streamAggregate  keyed state
//
// Both bounded phases use a groupSet: a table of package grouptable with the arrays of package accumulator. A full set
// becomes one block for each key group. That block is a record of the exchange, and is logged, retained and spilled as
// it is, until a blockMerger merges the blocks of its partition.
//
// The first phase has no state: it flushes its groups before each barrier. streamAggregate emits a group once if it
// belongs to a window, and otherwise a retraction and an insertion for each change. For DISTINCT, and for functions from
// which a retracted value cannot be subtracted, it also stores the values (values.go, extremes.go).
//
// Hopping and cumulating windows overlap. Where the plan says so, both phases aggregate slices of time instead, and the
// second phase is sliceAggregate, which merges the slices of a window when that closes.
//
// Two operators may precede an aggregation: expand repeats each row for its grouping sets, and extremumFilter drops rows
// that cannot be the minimum or maximum of their group.
//
// The Build functions are called while the graph is built. An operator belongs to its task.
package aggregate
