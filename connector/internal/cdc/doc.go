// Package cdc is the database-independent core of change data capture. A database provides one [Log], which reads its log and
// chunks of its tables. A [Stream] alternates between the two for an [Adapter], of which there are two:
//
//   - A [Changelog] has an exact changelog of typed rows, for Go sources, SQL tables and the sources of views; see [Driver].
//   - Package replica has upserts of rows in text form, and the definitions of their tables, for REPLICATE.
//
// # Chunks and windows
//
// A table is loaded in chunks, in the order of its key, each from a database snapshot of its own. The log is not read during a
// chunk. A chunk is newer than the position in the log. The time from a chunk until the log has reached the moment of that chunk
// is its window. Upserts may simply be repeated in a window, whereas a changelog omits the changes that the chunk has seen; see
// [Table.Restrict].
//
// By default a changelog begins with one snapshot of all its tables, which all subtasks read before the log is opened. Sinks
// rely on the first checkpoint having the whole result, so that snapshot cannot be resumed. A supervisor is told when a table
// is complete, so the sources of views do without it.
//
// Invariants:
//
//  1. A chunk sees every transaction that has been read from the log. Each [Log] ensures that.
//  2. No checkpoint is taken within a transaction, a chunk or a window.
//  3. In a checkpoint, the changelog of a table adds up to the table's rows as of the position, or to those up to its cursor.
//
// A Stream, its Log and its Adapter belong to one goroutine.
package cdc
