// Package jobfile writes and reads the single file in which a cluster stores a Beam job and distributes it to each
// process that runs a part of the job. docs/format/beam-job-file.md describes the format.
//
// A job file contains the job's record (package jobservice) and its artifacts, to which the record's pipeline refers by
// hash.
//
// Invariants:
//
//  1. An agent treats a job file as a program: its first line says that weir runs it.
//  2. It contains exactly the artifacts that the pipeline's environments refer to as files.
//  3. Input is validated: artifacts must match their hashes, and sizes are limited before memory is allocated.
//
// A [File] is safe for concurrent use.
package jobfile
