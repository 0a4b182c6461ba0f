// Package flow defines the engine's basic types: the data that travels along an edge of a running job, and the
// identifiers that all other packages share.
//
// An edge carries two kinds of element in a single ordered stream: batches of records of one type ([Batch]), and
// control records ([Control]), which are watermarks, barriers, idleness and the end of input. A bounded input is a
// stream that ends: it sends the watermark [MaxTime], then the end of input, and then the barrier of its last
// checkpoint.
//
// Invariants:
//
//  1. This package starts no goroutines, reads no clock and does no I/O.
//  2. The hash of a key, and therefore its key group, is the same in every process and in every release, because state
//     is stored by it.
//  3. Times are microseconds since the Unix epoch. Beam's range of timestamps fits exactly in microseconds, whereas
//     nanoseconds would limit it to ±292 years.
//
// Values of this package are owned by one goroutine at a time; none has locks.
package flow
