// Package store implements checkpoint storage. It is the I/O layer around package checkpoint.
//
// A [Storage] stores bytes by key, in a directory or a bucket. A [Job] is one job's data in a Storage:
//
//	jobs/JOB/log/NUMBER             the commit log, one entry per number
//	jobs/JOB/blobs/ATTEMPT/EPOCH-…  snapshot files, and the bases of large manifests
//	jobs/JOB/staged/ATTEMPT/…       files staged by sinks
//
// The commit log provides fencing. Each entry, which either starts an attempt or holds the manifest of a checkpoint, is
// written under the next number with a put-if-absent. An attempt that finds the number taken by another has been
// replaced: [ErrFenced]. See [View] for how a log is interpreted.
//
// Terms: a blob is a stored file, under a key that is never reused for other content. A manifest is retained according
// to [JobOptions.Retain]; entries that are no longer needed are pruned. A blob is reachable if a retained manifest
// references it.
//
// Invariants:
//
//  1. A manifest is in the log only if everything that it references was durable first. A Storage acknowledges nothing
//     that a power failure could undo.
//  2. Once a newer attempt has started, an older attempt cannot add a manifest to the log, however long it was paused
//     and whichever responses were lost.
//  3. Files that a retained manifest references are not removed, and savepoints are never modified.
//  4. Data that is read is verified against its length and checksum, and a mismatch is returned as an error instead of
//     io.EOF. [Files] describes what is verified for a file that is linked instead of read.
//  5. No goroutine outlives the call that started it, except those of an [Upload], which have ended when its Done or
//     Abort returns.
//
// A Storage and a Job are safe for concurrent use. A [Task] and its Uploads must be used by one goroutine at a time.
package store
