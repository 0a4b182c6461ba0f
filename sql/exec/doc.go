// Package exec builds a job graph from a physical plan, and implements the sources, the sinks and the simple operators.
// The other operators are in the packages join, aggregate, topn, window, match, timeorder and sort below it. They add
// themselves to the graph through opgraph, and share base, hashkey and recordstore at run time.
//
// Within a task, operators pass a [table.Chunk] of some thousand rows: a filter only sets its selection vector, an
// expression is a loop over vectors, and no value is boxed.
//
// Fresh memory costs more than most computations, so scans and operators lend their chunks and then reuse the memory.
// A lent chunk may have narrow, constant and dictionary vectors; see package internal/base/vector. Only a chained
// receiver that implements base.Borrower gets one. For all others, base.ChunkOutlet makes a flat copy. It decides that
// for each chunk, because an operator that made the copies would change the ids under which checkpoints store records.
//
// For a hash exchange, a streaming operator encodes each row as a key and a payload, in a record type that all queries
// share. The engine treats these records like those of any pipeline: it routes them by the hash of the key, stores them
// in unaligned checkpoints, and rescales their state by key group. It knows nothing of SQL.
//
// A bounded join with a small build side needs no such exchange. That side is broadcast to one hash table in each
// process, which the other side probes within its chain. See package join.
//
// Chunks themselves are not exchanged by key. A stored chunk may be restored at any parallelism, so it would have to be
// split by key group, into parts of a few rows. Bounded operators can wait, so they fill a columnar block for each
// partition across many chunks, and send it as one record. See the packages grouptable and block.
//
// Invariants:
//
//  1. Receivers share a chunk, and never modify it. It is immutable unless it is lent. A borrower copies what it needs
//     after Receive, including the bytes of strings. Builds with invariants overwrite lent memory at that point.
//  2. Keys that are equal in SQL have equal encodings: 1.0 and 1.00, both zeros, all NaNs.
//  3. In a job with checkpoints, an operator holds data across a barrier only in the engine's state. What it emits at
//     the end of its input is removed from that state, so a job that is restored afterwards emits nothing twice.
//  4. An operator that needs all of its input emits nothing if the job is stopped earlier.
//
// An operator belongs to its task. [Build] and the methods of [Result] may be called by any goroutine.
package exec
