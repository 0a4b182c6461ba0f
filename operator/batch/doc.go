// Package batch sorts and groups inputs that end, within a budget of memory: what
// keyed operators are made of when results are final and state need not be kept.
//
// Words. A run is a sorted part of the input on disk. A prefix is the first eight
// bytes of a record's key, as a number. A group is a key with its accumulator.
//
//   - [Sorter]: external merge sort. Keys are bytes whose order is that of the
//     records, made with the Append functions of this package.
//   - [Grouper]: hash aggregation; what does not fit is divided by hash, written to
//     disk and grouped part by part.
//   - [Partial]: aggregation before an exchange, in a table as large as pays; it gets out of
//     the way where it does not make less of the records.
//
// Input from an exchange on disk may come in steps (see spill.IsStep): what is known of the keys of a
// step leaves at its end, and the memory serves the next.
//
// Invariants:
//
//  1. Memory is bounded by the budget, and one record. What is counted is what the
//     types here hold; what the garbage collector has not freed yet comes on top.
//  2. Files are in a directory of their own, which Close removes, whatever has
//     happened before. Blocks have sums: what was written is what is read, or an error.
//  3. Records with equal keys leave a Sorter in the order in which they came.
//  4. A Grouper and a Partial make the same groups as a map would, in no order.
//  5. Nothing here starts a goroutine. What may take long looks at its context.
//
// Each of the types belongs to one goroutine.
//
// Sorting is an external merge sort over normalised keys (Graefe, "Implementing sorting in
// database systems", 2006). Grouping is hybrid hashing (Shapiro, "Join processing in database
// systems with large main memories", 1986), and in front of an exchange partial preaggregation
// (Larson, "Data reduction by partial preaggregation", 2002).
//
// # What operators become
//
//   - Aggregates with Merge, distinct and top n are combined before the exchange, and give each key's result once.
//   - The same of tumbling, sliding, cumulative and global windows are combined by key and pane; the operator of streaming
//     mode merges what comes.
//   - A reduce, and an aggregate without Merge, are folded in order: nobody has promised that their function is
//     associative.
//   - Process functions, other windows and joins get their records key by key, in the order of arrival; then the watermark
//     jumps to the end and timers fire. What needs time has windows and timers, which give the same for any order, so
//     nothing is sorted by time.
//
// # Keeping to the processor's caches
//
// Most of the work is waiting for memory.
//
//   - A Partial grows beyond 4 MB only where it makes less of the records, or will once it has all keys. How many there are
//     is estimated from how often one comes again.
//   - Its groups lie in the slots of its table, which are loaded ahead by the hashes of the next records.
//   - A task with one input from disk reads it in 32 steps. Sorting then mostly needs no runs.
//   - A Grouper has 32 partitions. When memory is full the one worth most is written to disk, and goes on collecting there.
//     One group must fit.
//
// An eighth of the process's memory is for outputs being written, a quarter for state, the rest for sorting and grouping.
// Outputs are not compressed by default: S2 pays where disk and network give a task less than 280 MB/s.
package batch
