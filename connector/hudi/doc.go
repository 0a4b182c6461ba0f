// Package hudi reads Apache Hudi tables: directories of Parquet files, with a timeline of the commits that wrote them.
//
//	rides := sdk.Read(p, hudi.Source[Ride]("s3://lake/rides", hudi.Follow(time.Minute)))
//
// A table is named by a path or a URL in the form that package file accepts, and that package reads its data files.
// Hudi has libraries for Java and Rust only, so this package reads the metadata itself.
//
// Terms, as in Hudi's specification: an instant is an action on the timeline, and is named by the time at which it was
// requested. The active timeline has the recent instants; older ones are archived. A file group holds a fixed set of record
// keys. Each commit that changes it writes a new base file with all of its rows, and the cleaner later deletes the old
// base files. A replace commit ends file groups.
//
// Invariants:
//
//  1. A snapshot has the latest base file of each file group that has not been replaced. Files of pending and failed
//     instants are never read.
//  2. If a commit on the active timeline shows that a base file of the snapshot is missing, the snapshot is an error.
//  3. A following source reads the rows of each commit once, in whichever order concurrent writers complete. It fails
//     if a commit changes existing rows, or if a commit that it has not read may have been archived.
package hudi
