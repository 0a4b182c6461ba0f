// Package hive reads and writes the tables of a Hive Metastore, for SQL.
//
//	CREATE TABLE clicks WITH (connector = 'hive', uri = 'thrift://metastore:9083', table = 'web.clicks')
//
// The metastore records a table's columns and partitions, and for each partition a directory and a format. It does not
// record files: a partition consists of whatever is in its directory. Package file reads and writes those files. Tables
// of Iceberg, Delta Lake and Hudi that are registered in the metastore are read by their own connectors.
//
// A partition is pending from the checkpoint that publishes a file in it until it is committed, which adds it to the
// metastore. The options and their meanings are those of Flink's Hive connector.
//
// Invariants:
//
//  1. The format of every partition of a listing is checked before any of its files is read.
//  2. A streaming read returns the files that a partition has when it is discovered, once, in whichever order
//     partitions are added.
//  3. A sink writes to a partition only in the directory and the format that the metastore has, or will have, for it.
//  4. When the commit of a checkpoint has succeeded, each partition with published files is either in the metastore or in
//     the sink's list of pending partitions. That list is in the table's directory, because the state of a committer is
//     not restored from a savepoint.
//
// Each enumerator, writer and committer has its own client, and belongs to the goroutine that calls it.
package hive
