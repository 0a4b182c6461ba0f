// Package delta reads and writes Delta Lake tables: directories of Parquet files, with a transaction log that lists the
// files of each version of the table.
//
//	rides := sdk.Read(p, delta.Source[Ride]("s3://lake/rides"))
//	sdk.Write(rides, delta.Sink[Ride]("s3://lake/rides-by-day", delta.PartitionBy("day")))
//
// A table is named by a path or a URL in the form that package file accepts, and that package reads and writes its data
// files. Struct fields are mapped to columns as for [file.Parquet]. A table may also be named in [Unity] Catalog, which
// supplies its location and credentials. The package sends the two requests for that itself: Databricks' SDK has clients
// for a whole workspace.
//
// Terms: a commit is an entry of the transaction log and creates the next version. An action is one line of a commit:
// it adds or removes a file, or records the progress of an application (a transaction identifier, which the sink uses
// as its commit marker).
//
// Invariants:
//
//  1. A commit is stored under the next version number only if that version does not exist, so concurrent writers see
//     each other's commits.
//  2. The rows of a job's checkpoint are added to the table exactly once: the commit that adds the files also updates
//     the commit marker.
//  3. A reader or writer feature that the table requires and this package does not support is an error.
//  4. A commit is written, and the result of a poll is used, only if the log still contains the version that was read
//     last. Otherwise the table is loaded again, and must descend from that version: see position.go.
//  5. A Delta checkpoint has every field of the actions that it replaces, or is not written.
//  6. Each start, commit and poll checks that the name of a table in a catalog still refers to the same location.
//  7. After a commit of a changelog sink, each key that the commit has changed has at most one row, whichever writer has
//     added the others: see upsert.go.
//
// Tables in an S3 bucket require a server with conditional writes, as checkpoint storage does. HDFS has no conditional
// writes, so tables on HDFS are read-only.
package delta
