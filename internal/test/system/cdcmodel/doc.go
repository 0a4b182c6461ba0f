// Package cdcmodel is a model test of change data capture. Its tests need the build tag integration.
//
// A seed yields a script of random DML, DDL and maintenance for one table on PostgreSQL, MariaDB or MySQL. The script
// runs while a weir sql process replicates the table into a copy, an aggregation or both, and is killed, suspended and
// restarted with other parallelisms. The source database is the model: the test has no list of faults, and does not
// know how Weir should react to any statement.
//
// Invariants:
//
//  1. At each comparison, the targets become equal to the source, or the job stops with a message that names its
//     subject and a remedy. The test applies the remedy as written, and the targets must then become equal.
//  2. Each observed state of a target is one that the source has committed, and they appear in commit order. So no
//     target shows part of a transaction or of a snapshot, or a change that follows one that the job has missed.
//  3. No statement of the application fails.
//  4. The job stops only after a disruptive operation: one that changes rows without logging them, or that removes
//     something that replication needs.
//
// The scripts also run against a Go program, and against the sources of a SQL server. For all three, most seeds add a second table
// while the job runs, and odd seeds take incremental snapshots, during which invariant 2 holds only for the server. In the server, a
// bad value blocks the second table for most of the time, or that table keeps getting columns. A blocked source must recover
// without REFRESH SOURCE.
//
// The same scripts, with more schema changes and with new tables, test REPLICATE into databases, lakes and topics. There
// the whole tables must become equal, and invariant 2 does not hold from a disruptive operation until the next comparison. The
// job may stop only if its log is lost, an index on a database target must remain, and each version of a lake table that is only
// reloaded must have all rows.
//
// Environment variables:
//
//	WEIR_CDC_SEED   the first seed; on its own, it selects just that seed
//	WEIR_CDC_SEEDS  the number of seeds
//	WEIR_BINARY     the weir command to test, instead of one that is built from the source tree
package cdcmodel
