// Package grouptable assigns consecutive ids to the keys of groups. Aggregations, DISTINCT and window partitions index
// their own arrays with these ids.
//
// A [Table] hashes and compares its keys one column at a time. Where the keys of a chunk are dictionary codes or lie in
// small ranges, it finds their ids in an array instead, and hashes each key only once. A [Column] stores values of any
// type as a few arrays of integers and, for strings, pages of bytes. A [Splitter] packs columns into one section of bytes
// for each radix partition, which docs/format/sql-aggregation.md specifies.
//
// Invariants:
//
//  1. Keys that are equal in SQL have the same id: 1.0 and 1.00, both zeros, all NaNs, and two NULLs. The table returns
//     the spelling that it saw first.
//  2. Equal keys have the same hash in every encoding, process and release, because stored blocks are partitioned by it.
//  3. A table has no pointer for each key, and retains nothing of its arguments, which may be lent.
//  4. Memory is allocated as keys arrive, and is reused after a reset.
//
// A value of any type in this package belongs to one goroutine at a time.
package grouptable
