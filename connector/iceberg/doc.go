// Package iceberg reads and writes Apache Iceberg tables: Parquet files, with metadata that lists the files of each
// snapshot of the table.
//
//	rides := sdk.Read(p, iceberg.Source[Ride]("s3://lake/rides"))
//	sdk.Write(rides, iceberg.Sink[Ride]("lake.rides_by_day", iceberg.REST("https://catalog.example.com"), iceberg.PartitionBy(iceberg.Day("at"))))
//
// A table is either registered in a catalog, which is a REST service, a Hive Metastore or a database, or stored in a
// directory, in which the metadata file with the highest version number is current. Package file reads and writes the
// data files, and struct fields are mapped to columns as for [file.Parquet].
//
// The terms are those of the Iceberg specification. A snapshot is the state of the table at one point in time. Its
// manifest list names manifests, which name data files and delete files. Delete files apply to older data files, as
// determined by sequence numbers. A commit marker is a table property that records the last checkpoint of a job that
// the table contains.
//
// The package implements the table format itself, rather than with apache/iceberg-go, for two reasons. A test binary
// that used iceberg-go v0.7.0 had 132 MB, whereas this package adds little to package file and the S3 client. And
// iceberg-go's Append does not rebase after a conflict, which an exactly-once sink on a shared table needs.
//
// Invariants:
//
//  1. A commit succeeds only if it replaces the metadata that it was based on, so concurrent writers see each other's
//     commits.
//  2. The rows of a checkpoint are added to the table exactly once: the commit that adds the files also updates the
//     commit marker.
//  3. Columns are identified by field id, and a job keeps the ids in its state, so columns may be renamed.
//  4. Each commit and each poll validates the table's UUID, and that the table descends from the job's last snapshot.
//  5. A file is deleted only if no retained snapshot reaches it.
//  6. A table feature that this package does not support is an error.
package iceberg
