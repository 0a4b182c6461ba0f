// Package database is Weir's streaming database: persistent catalogs, tables, sources, materialized views, indexes and sinks, and the
// sessions that use them. Package pgwire serves it to PostgreSQL's clients.
//
// A database advances in epochs, which users know as checkpoints. One goroutine, the commit loop, makes each of them (commit.go):
//
//	transactions ──┐                                      ┌─► one batch: rows, change logs, catalog ─► snapshot ─► queries
//	               ├─► changes ─► view ─► changes ─► view ─┘                                               └─► sinks, subscribers
//	sources' jobs ─┘
//
// Each materialized view is a job of its own. A single job for the whole database would need no protocol between views, but each DDL
// statement and each failure would restart all of them. A view is first built from a snapshot and the change logs, outside the loop,
// and then joins it (backfill.go). Recovery is the same operation, starting from the job's checkpoint.
//
// In a cluster, one server is the primary and the others are standbys, which apply its batches and run no jobs. Each keeps its copy of a
// database (local_copy.go) when the roles change (role.go). docs/internals/standbys.md describes the protocol.
//
// Invariants:
//
//  1. In every snapshot, each ready view that has not failed and is not catching up is the result of its query over the stored
//     inputs, without the failing rows that it is set to skip.
//  2. A snapshot is published only after its epoch is durable, and a commit returns only after that.
//  3. The change log of a relation has every change after its floor. The floor never passes the position of a job that reads it.
//  4. Only the holder of a table's update lock retracts its rows. Insertions share the lock with it, and their keys are checked in the
//     loop. Only the exclusive mode keeps them out.
//  5. A stream holds every record to which a change log, or the checkpoint of a source's job, refers (stream_rows.go).
//
// A [Server] is safe for concurrent use. A [Conn] belongs to one goroutine at a time.
package database
