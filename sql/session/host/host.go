// Package host declares what a SQL session needs from the process that hosts it: a [Runner] that executes job graphs,
// and an [Output] that receives rows. Implementations import this package instead of the session, so that the
// session's own tests can use them.
package host

import (
	"context"
	"crypto/rand"
	"log/slog"
	"strings"
	"time"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/internal/base/gate"
	"github.com/weirflow/weir/obs"
	"github.com/weirflow/weir/scheduler"
)

// Runner executes the jobs of a session.
type Runner interface {
	// Run runs a job until it ends or ctx is cancelled.
	Run(ctx context.Context, p *graph.Plan, o Options) error
	// CheckResume reports which checkpoint the job would restore, or why it cannot. It changes nothing.
	CheckResume(ctx context.Context, p *graph.Plan, o Options) (api.Trial, error)
	// LastGraph returns the graph of the checkpoint or savepoint that the job would restore, or nil if there is none.
	LastGraph(ctx context.Context, o Options) (*graph.Graph, error)
	// StateMemory returns the share of a process's memory that operators and their state may use.
	StateMemory(process int64) int64
}

// Host is a Runner that also keeps the jobs of a database: those of its sources, materialized views and sinks.
type Host interface {
	Runner
	// NewJob returns a job that takes checkpoints only on request or at o.Interval, and is not restarted. The keyed
	// state of all jobs of a host shares one memory budget.
	NewJob(p *graph.Plan, o Options) (Job, error)
}

// Job is a job that its owner drives. Flush and Checkpoint may be called from any goroutine once a task has started.
type Job interface {
	// Run runs the job until it ends or ctx is cancelled.
	Run(ctx context.Context) error
	// Flush sends a [flow.BarrierFlush] through the job, once its bounded sources have been read.
	Flush()
	// Checkpoint requests a checkpoint.
	Checkpoint()
}

// Options configure one job. The zero value of each field selects the engine's default.
type Options struct {
	// Job is the name under which checkpoints are stored. A job without checkpoints needs a unique name: see [NewRun].
	Job flow.JobID
	// Interval is the checkpoint interval.
	Interval time.Duration
	// BatchSize is the number of records that a task sends downstream at once.
	BatchSize int
	// Now returns the processing time.
	Now func() flow.Time
	// Listener receives the scheduler's events.
	Listener scheduler.Listener
	// Registry receives the counters of the job's operators.
	Registry *obs.Registry
	Log      *slog.Logger
	State    State
	// SmallHeap makes the process collect garbage sooner while the job runs. It suits a job that mostly waits for servers.
	SmallHeap bool
}

// State configures the checkpoints and the state backend of a job.
type State struct {
	// Location is the directory or URL for checkpoints. If it is empty, the job takes none.
	Location string
	// From is the savepoint that the job starts from if it has no checkpoint of its own.
	From string
	// Fresh discards the job's checkpoints.
	Fresh bool
	// Embedded marks a job that its owner names. It starts even if another process runs it, which is then fenced.
	Embedded bool
	// Gate, if set, lets the owner hold back the entries of the commit log during a backup.
	Gate *gate.Gate
	// ExportRows, if set, reports whether release 0.3.0 may have to restore the next checkpoint of a join or a Top-N.
	ExportRows func() bool
	// Version is the job's version on a cluster. The checkpoints of versions before Since are discarded.
	Version, Since uint64
	// AllowDropped allows a restore that drops state.
	AllowDropped bool
	Backend      Backend
	// Work is the directory for the working files of the job. Default: one beside the checkpoints.
	Work string
	// Copies is a new directory in which the job leaves local copies of its checkpoint files. It also restores from the
	// directories beside that one. The caller removes them. Default: no copy outlives the job.
	Copies string
	// Memory is the number of bytes that the backend may use.
	Memory int64
}

// Backend is a state backend.
type Backend string

// The state backends.
const (
	LSM    Backend = "lsm"    // on disk, with a cache
	Memory Backend = "memory" // in memory, without a limit
)

// NewRun returns a unique name for a job without checkpoints, so that sinks do not mistake the pending output of
// another run for its own.
func NewRun(job string) flow.JobID { return flow.JobID(job + "-" + strings.ToLower(rand.Text()[:10])) }
