// Package batch sorts and groups bounded inputs within a memory budget. Keyed operators are built from it in batch
// mode, where results are final and state need not be checkpointed.
//
// Terms: a run is a sorted part of the input on disk. A group is a key with its accumulator.
//
//   - [Sorter]: external merge sort. Keys are byte strings that sort in record order, built with the Append functions
//     of this package.
//   - [Grouper]: hash aggregation. Groups that do not fit in memory are partitioned by hash, spilled to disk and
//     aggregated one partition at a time.
//   - [Partial]: pre-aggregation before an exchange, in a table that grows only while that pays off. It is bypassed
//     when it does not reduce the number of records.
//
// Input from a blocking exchange may arrive in steps (see spill.IsStep): the results for the keys of a step are emitted
// at its end, and the memory is reused for the next step.
//
// Invariants:
//
//  1. Memory is bounded by the budget plus one record. Only memory held by the types of this package is counted;
//     garbage that has not been collected yet is extra.
//  2. Spill files are unlinked when they are created, so neither Close nor a crash leaves any behind. Blocks have
//     checksums, so a read returns either what was written or an error.
//  3. A Sorter is stable: records with equal keys are returned in arrival order.
//  4. A Grouper and a Partial produce the same groups as a Go map would, in no particular order.
//  5. This package starts no goroutines. Long-running calls check their context.
//
// None of the types is safe for concurrent use.
//
// Sorting is an external merge sort over normalised keys (Graefe, "Implementing sorting in database systems", 2006).
// Grouping is hybrid hashing (Shapiro, "Join processing in database systems with large main memories", 1986), with
// partial preaggregation before an exchange (Larson, "Data reduction by partial preaggregation", 2002).
//
// # Operators in batch mode
//
//   - Aggregates with Merge, distinct and top-N are pre-aggregated before the exchange, and emit each key's result
//     once.
//   - The same aggregates over tumbling, sliding, cumulative and global windows are pre-aggregated by key and pane; the
//     streaming operator merges the partial results.
//   - A reduce, and an aggregate without Merge, are folded in arrival order, because their function is not guaranteed
//     to be associative.
//   - Process functions, other windows and joins receive their records key by key, in arrival order; the watermark then
//     jumps to the maximum and timers fire. Time-dependent logic uses windows and timers, whose results do not depend
//     on arrival order, so nothing is sorted by time.
//
// # Cache efficiency
//
// Most of the time is spent waiting for memory.
//
//   - A Partial grows beyond 4 MB only if it reduces the number of records, or will once it holds all keys. The number
//     of keys is estimated from how often keys repeat.
//   - Its groups are stored inline in the slots of its table. A byte for each slot tells which one a record needs,
//     and that slot is prefetched.
//   - A task with one blocking input reads it in 32 steps, so sorting rarely needs to spill runs.
//   - A Grouper has 32 partitions. When memory is full, the partition that is most worth spilling is written to disk,
//     and later groups of that partition are added there. One group must fit in memory.
//
// An eighth of the process's memory is used for outputs that are being written, a quarter for state, and the rest for
// sorting and grouping. Outputs are not compressed by default: S2 pays off when disk and network give a task less than
// 280 MB/s.
package batch
