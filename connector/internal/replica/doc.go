// Package replica replicates the tables of a database to a target. It has what all sources and targets share; package
// replicate is its public interface.
//
// A job consists of one source subtask and one sink subtask, because the log of a database has one order. The source emits
// the definitions of the tables and their rows as one stream of [Record]. A value keeps PostgreSQL's text format, so a
// copy between two servers parses no value and supports every type.
//
// The sinks for single tables do not fit: their columns are fixed for the life of a job, and each has its own buffers,
// temporary tables and commit marker. Here one writer stages the records of all tables. The committer then handles one table
// at a time: it alters the table to its latest definition in the checkpoint, and converts earlier rows to that definition.
//
// # Snapshots
//
// A table is read in the chunks of package cdc. In the window of a chunk, the log overwrites some of its rows with older values, and
// then with the newer ones again.
//
// A backfill is a snapshot that overwrites the rows of the target in place. A reload also removes the rows that the source
// lacks. A database target collects a reload in a staging table, and publishes that at its end. A lake collects it in a
// [spool], and a topic is swept afterwards; see [sweep].
//
// # Blocked tables
//
// A table whose definition has a problem, or that has a row which the target would reject, or that the committer cannot write,
// is muted while the others continue. It is reloaded when the cause may have been corrected. Invariant 2 does not hold
// for a muted table.
//
// Invariants:
//
//  1. A chunk sees every transaction that has been read from the log. Each [Log] ensures that.
//  2. In a checkpoint, every row that has been emitted has its value as of the position in the log, except in columns that
//     await a backfill, and in large values that were queried because the log omits them.
//  3. An operation that may have changed rows without logging them causes a backfill or a reload, or stops the job.
//  4. The memory of a job does not depend on the size of its tables or transactions, and only slightly on their number.
//
// A [Tracker] performs no I/O except through a [messageScreen], and belongs to the goroutine that reads the log.
// docs/format/replication.md describes the stored formats.
package replica
