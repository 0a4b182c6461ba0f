// Package session runs SQL statements. A [Session] holds the tables, views and settings that statements define, compiles
// queries and INSERTs to job graphs, and passes these to a [host.Runner].
//
// A query has no checkpoints, and fails if its job fails. An INSERT or a statement set is a job like any other: with a
// checkpoint location it resumes from its latest checkpoint.
//
// A Session must be used by one goroutine at a time.
package session

import (
	"time"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/internal/base/pgtime"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/session/host"
)

// Options configure a session. A SET statement changes only options that have their zero value.
type Options struct {
	// Runner executes jobs. It is required, unless the session only compiles queries.
	Runner host.Runner
	// Drivers are the connectors that tables may use, in addition to files.
	Drivers []connector.Driver
	// Given and Functions are the tables and functions that a program supplies, by name.
	Given     map[string]logical.Table
	Functions map[string]*logical.Function
	// Database, if set, supplies the relations and the secrets of a persistent catalog.
	Database Database
	// Defining indicates that the session defines a table of Database, and so reports the columns that lose their type.
	Defining bool
	// Say, if set, receives notices and warnings.
	Say func(text string)
	// SayJobLog also passes the warnings and restarts of running jobs to Say, such as waits and retries. Say is then
	// called from the jobs' goroutines.
	SayJobLog bool
	// Progress, if set, receives the share of its files that a long statement has read, and 1 when the statement ends. It
	// is called from another goroutine.
	Progress func(share float64)
	// Stdin, if set, returns a file with the contents of the standard input, which the path '/dev/stdin' then reads.
	Stdin func() (path string, err error)
	// Now is the time of now() in bounded queries. Default: the time at which the statement is compiled.
	Now time.Time

	// Parallelism is the number of subtasks of each operator. Default: the number of CPUs.
	Parallelism int
	// Memory is the memory limit of the process, in bytes, or the request of a job on a cluster. A statement may reserve
	// most of it in the process's memory pool, which concurrent sessions share. Default: the whole pool.
	Memory int64
	// Distributed indicates that jobs run on a cluster, where it costs more to broadcast the input of a join.
	Distributed bool

	// Job is the name of the job of an INSERT. Default: "insert-into-" and the name of the first target table,
	// or for a COPY "copy-to-" and its path.
	Job string
	// CheckpointInterval is the time between two commits of a job's sinks. Default: 1 s.
	CheckpointInterval time.Duration
	// State is the directory or URL for the checkpoints of jobs. Default: jobs take no checkpoints.
	State string
	// From is the savepoint that a job starts from if it has no checkpoint of its own.
	From string
	// Fresh discards the checkpoints of each job, and starts it with empty state.
	Fresh bool
	// AllowDroppedState allows an edit that drops state.
	AllowDroppedState bool
	// Replace allows a job to take over the name and the checkpoints of a job that writes to other tables.
	Replace bool
	// DryRun compiles jobs and checks them against their checkpoints, but does not run them.
	DryRun bool

	timeZone    string // "" for UTC
	dateOrder   pgtime.Order
	runtimeMode string
	stateTTL    time.Duration
}
