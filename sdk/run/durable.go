package run

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/node"
	"github.com/weirflow/weir/scheduler"
	"github.com/weirflow/weir/scheduler/job"
)

// Durable configures checkpointing and recovery. The zero value disables both: a failure ends the job, and each run
// starts with empty state.
//
// If State is set, the job takes a checkpoint at every checkpoint interval ([Options.Epoch]). A job that fails is
// restarted from the latest checkpoint, and a new process that starts the job with the same name and State resumes from
// it.
type Durable struct {
	// State is the checkpoint location: a directory or the URL of a bucket. For s3://, gs:// and azblob:// the program
	// must import the matching package of checkpoint/store.
	State string
	// Job is the name under which the job's checkpoints are stored in State. Default: the pipeline's name.
	Job string
	// From is the location of a savepoint to start from. It is ignored if the job has a checkpoint of its own.
	From string
	// Fresh discards the job's checkpoints and starts it with empty state.
	Fresh bool
	// ReplaceResults removes the output that the job wrote before a Fresh start, as soon as there is new output. It
	// applies only to sinks that support it.
	ReplaceResults bool
	// AllowDroppedState allows a restore that drops state which no operator of the program uses.
	AllowDroppedState bool
	// Retain is the number of checkpoints to retain. Default 3.
	Retain int
	// Backend is the state backend: BackendLSM or BackendMemory. Default: BackendLSM if State is set, otherwise
	// BackendMemory.
	Backend string
	// Restart is the restart strategy.
	Restart Restart
	// OnStop selects how the job is stopped. Default: StopCheckpoint if State is set, otherwise StopDrain.
	OnStop OnStop
	// Savepoint is the location that StopSavepoint writes to.
	Savepoint string
}

// The state backends, which hold the state of running tasks.
const (
	BackendLSM    = string(node.LSM)    // on disk, with an in-memory cache
	BackendMemory = string(node.Memory) // in memory
)

// OnStop selects how a job is stopped.
type OnStop string

const (
	// StopDrain stops the sources, then processes and commits the records already read. All windows fire with their
	// current contents. The job is then finished: if it is started again, it has nothing to do.
	StopDrain OnStop = "drain"
	// StopCheckpoint takes a checkpoint and stops the job without draining it. If it is started again, it resumes as if
	// it had not been stopped.
	StopCheckpoint OnStop = "checkpoint"
	// StopSavepoint is like StopCheckpoint, but also writes a savepoint.
	StopSavepoint OnStop = "savepoint"
)

// Restart is a restart strategy: a failed job is restarted at most Most times within Window. The delay starts at 1
// second and doubles with each consecutive failure, up to 1 minute. Default: 20 restarts in 10 minutes if State is set,
// otherwise none.
type Restart struct {
	Never  bool
	Most   int
	Window time.Duration
}

func (r Restart) policy() job.RestartPolicy {
	switch {
	case r.Never:
		return job.NoRestart{}
	case r == Restart{}:
		return nil // the node's default
	}
	return &scheduler.Budgeted{Delays: job.Exponential{}, Most: cmp.Or(r.Most, 20), Window: cmp.Or(r.Window, 10*time.Minute), Now: node.Clock()}
}

// parseRestart reads "none" and "20/10m".
func parseRestart(v string) (Restart, error) {
	if v == "none" {
		return Restart{Never: true}, nil
	}
	most, window, ok := strings.Cut(v, "/")
	n, err := strconv.Atoi(most)
	d, derr := time.ParseDuration(window)
	if !ok || err != nil || derr != nil || n < 1 || d <= 0 {
		return Restart{}, errors.New("it must be none, or a number of restarts and a duration, such as 20/10m")
	}
	return Restart{Most: n, Window: d}, nil
}

// Audit selects the action when record-count reconciliation fails, that is, when more or fewer records left a part of
// the job than entered it.
type Audit string

const (
	// AuditStop fails the job before any output of the affected checkpoint is committed.
	AuditStop Audit = "stop"
	// AuditHashes is like AuditStop, but also compares sums of record hashes. It is slower, and detects altered
	// records.
	AuditHashes Audit = "hashes"
	// AuditWarn logs the mismatch and continues.
	AuditWarn Audit = "warn"
	// AuditOff disables the check.
	AuditOff Audit = "off"
)

func (a Audit) validate() error {
	switch a {
	case "", AuditStop, AuditHashes, AuditWarn, AuditOff:
		return nil
	}
	return fmt.Errorf("audit %q: it must be stop, hashes, warn or off", string(a))
}

func (a Audit) scheduler() scheduler.Audit {
	switch a {
	case AuditWarn:
		return scheduler.AuditWarn
	case AuditOff:
		return scheduler.AuditOff
	}
	return scheduler.AuditStop
}

// validate refuses what makes no sense.
func (d *Durable) validate() error {
	switch d.OnStop {
	case "", StopDrain, StopCheckpoint, StopSavepoint:
	default:
		return fmt.Errorf("on stop %q: it must be drain, checkpoint or savepoint", string(d.OnStop))
	}
	switch d.Backend {
	case "", BackendLSM, BackendMemory:
	default:
		return fmt.Errorf("backend %q: it must be lsm or memory", d.Backend)
	}
	if d.State == "" {
		for what, set := range map[string]bool{
			"a savepoint to start from (--from)": d.From != "", "a fresh start (--fresh)": d.Fresh,
			"restarts (--restart)":                   d.Restart.Most > 0 || d.Restart.Window > 0,
			"a stop with a checkpoint":               d.OnStop == StopCheckpoint,
			"a stop with a savepoint":                d.OnStop == StopSavepoint,
			"dropping state (--allow-dropped-state)": d.AllowDroppedState,
		} {
			if set {
				return fmt.Errorf("%s requires a checkpoint location: set --state", what)
			}
		}
	}
	switch {
	case d.ReplaceResults && !d.Fresh:
		return errors.New("--replace-results requires --fresh: output is replaced only when the job starts with empty state")
	case d.OnStop == StopSavepoint && d.Savepoint == "":
		return errors.New("a stop with a savepoint requires a savepoint location (--savepoint)")
	case d.Savepoint != "" && d.OnStop != StopSavepoint:
		return errors.New("a savepoint location (--savepoint) requires --on-stop savepoint")
	case d.Retain < 0:
		return errors.New("at least 1 checkpoint must be retained")
	case d.Restart.Most < 0 || d.Restart.Window < 0:
		return errors.New("the number of restarts and their time window must not be negative")
	}
	return nil
}

// jobID names the run. Two runs of a pipeline that keep nothing are two jobs: what
// one has written for the next epoch is not the other's.
func (d *Durable) jobID(pipeline string) flow.JobID {
	switch {
	case d.State == "":
		return node.NewRun(pipeline)
	case d.Job != "":
		return flow.JobID(d.Job)
	}
	return flow.JobID(pipeline)
}

func (d *Durable) nodeState() node.State {
	return node.State{Location: d.State, From: d.From, Fresh: d.Fresh, Replace: d.ReplaceResults, AllowDropped: d.AllowDroppedState, Retain: d.Retain,
		Backend: node.Backend(d.Backend)}
}

// onStop is what a stop does, with the default.
func (d *Durable) onStop() OnStop {
	switch {
	case d.OnStop != "":
		return d.OnStop
	case d.State != "":
		return StopCheckpoint
	}
	return StopDrain
}

func (d *Durable) stop(e *node.Embedded) {
	switch d.onStop() {
	case StopDrain:
		e.Stop()
	case StopCheckpoint:
		e.Suspend("")
	case StopSavepoint:
		e.Suspend(d.Savepoint)
	}
}

// Control controls a running job, and is safe for concurrent use. The zero value is ready to be set in [Options]. A
// Control can be used for only one run.
type Control struct {
	mu struct {
		sync.Mutex
		e    *node.Embedded
		made chan struct{}
	}
}

func (c *Control) ready() chan struct{} {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.mu.made == nil {
		c.mu.made = make(chan struct{})
	}
	return c.mu.made
}

func (c *Control) set(e *node.Embedded) {
	made := c.ready()
	c.mu.Lock()
	c.mu.e = e
	c.mu.Unlock()
	close(made)
}

// Savepoint takes a savepoint, copies it to a directory or URL, and returns its checkpoint number (epoch). It waits
// until the job is running, and does not stop the job.
func (c *Control) Savepoint(ctx context.Context, to string) (uint64, error) {
	select {
	case <-c.ready():
	case <-ctx.Done():
		return 0, context.Cause(ctx)
	}
	c.mu.Lock()
	e := c.mu.e
	c.mu.Unlock()
	epoch, err := e.Savepoint(ctx, to)
	return uint64(epoch), err
}
