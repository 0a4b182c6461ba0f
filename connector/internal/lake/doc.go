// Package lake contains the code that the connectors of table formats (Iceberg, Delta Lake, Hudi) share: access to metadata
// files, pruning of data files by min/max statistics, and the handling of a job's commit marker.
//
// A store is the local disk or a bucket. Paths in a store are written as in package file: /lake/rides/a.parquet or
// s3://lake/rides/a.parquet.
//
// Invariants:
//
//  1. If several writers Add the same path, exactly one succeeds, and the others are told that they did not.
//  2. A comparison never prunes a file that may contain a matching row.
package lake
