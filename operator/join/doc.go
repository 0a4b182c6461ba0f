// Package join contains the operators that join two keyed streams.
//
// Port 0 receives the left input and port 1 the right input. Outlet 0 emits the results, and [LateLeft] and [LateRight]
// emit late records. There are four joins, which differ in which records of a key match and in how long records are
// stored:
//
//	join      matches                               stores records
//	window    records in the same window            until the window is complete
//	interval  records that are close in time        until the watermark passes all possible matches
//	temporal  a left record and the right version   left: until the watermark reaches it;
//	          that was valid at its time            right: until the next version is valid
//	regular   all records                           indefinitely
//
// A fifth, the table join, is a broadcast join with only one input, which reads its table itself: see [Table].
//
// Terms:
//
//   - version: a right record of a temporal join. It is valid for its key from its event time until that of the next
//     version.
//   - unmatched: a pair in which one side is missing, in left and full joins.
//   - retraction: a pair that cancels one that was emitted earlier. Only regular outer joins emit retractions, because
//     they emit an unmatched pair before they can know that no match will arrive.
//
// Invariants:
//
//  1. For records that are not late, the results of window, interval and temporal joins depend neither on how the two
//     inputs are interleaved nor on batches and watermarks. The same holds for the net result of a regular join, in
//     which a retraction counts as minus one.
//  2. For records that are not late, the timestamp of a result is never earlier than the watermark that downstream
//     operators have seen.
//  3. Except in regular joins, a record is removed from state once the watermark shows that no future record can match
//     it.
//
// The operators are called only from their task's goroutine.
package join
