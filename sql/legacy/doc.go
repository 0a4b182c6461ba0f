// Package legacy reads version 1 of the stored plans of SQL jobs, and computes the operator ids of that version.
//
// Version 1 is a gob encoding of the planner's structs, and its operator ids are hashes of the text that EXPLAIN printed
// then. Both are frozen here, so that the planner and EXPLAIN are free to change. docs/format/sql.md specifies the format.
//
// The package does no I/O and is safe for concurrent use.
package legacy
