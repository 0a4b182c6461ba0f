package run

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"os"
	"runtime"
	"strings"
	"time"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/internal/node"
	"github.com/weirflow/weir/internal/node/execution"
	"github.com/weirflow/weir/obs"
	"github.com/weirflow/weir/obs/traces"
	"github.com/weirflow/weir/scheduler"
	"github.com/weirflow/weir/sdk"
)

// ErrStopped is returned by Run when the job was stopped before the end of its input. Test for it with errors.Is.
var ErrStopped = scheduler.ErrStopped

// Options configures a run. The zero value is valid.
type Options struct {
	// Parallelism is the number of subtasks of each operator that does not set its own. Default: the number of CPUs
	// available to the process.
	Parallelism int
	// NoChaining disables operator chaining, so that each operator runs in its own tasks.
	NoChaining bool
	// Mode is the execution mode. Default ModeStreaming.
	Mode Mode
	// BatchSize is the number of records after which a batch is sent. Default 1024.
	BatchSize int
	// Credit is the number of bytes that can be in flight between two tasks before the sender is backpressured. Default
	// 512 KiB.
	Credit int
	// Epoch is the checkpoint interval. Sinks commit at this interval even if State is not set. Default 1 s.
	Epoch time.Duration
	// Log receives the engine's log. Default: none.
	Log *slog.Logger
	// Stop, if set, stops the job when it is closed, as selected by OnStop. Run then returns ErrStopped.
	Stop <-chan struct{}

	// Durable configures checkpointing and recovery.
	Durable
	// Memory is the memory limit of the process in bytes. A part of it is used for the cache of on-disk state. It is
	// also set as the limit of Go's garbage collector, which runs less often while memory is available, unless GOGC is
	// set. The limit applies to the whole process until Run returns. Default 0: 1 GiB for the cache, and no limit for
	// the process.
	Memory int64
	// Audit selects the action when record counts show that records were lost or duplicated. Default AuditStop.
	Audit Audit
	// AlignTimeout is how long a task waits for barrier alignment before it switches to an unaligned checkpoint, which
	// also stores the in-flight records. Default 0: checkpoints are always aligned.
	AlignTimeout time.Duration
	// CheckpointTimeout is how long a checkpoint may take before it is aborted. A job with a State location is then
	// restarted; a job without one fails after four timeouts in a row. The default is 10 minutes.
	CheckpointTimeout time.Duration
	// Control, if set, controls the job while it runs.
	Control *Control
	// Metrics is the host:port at which the job serves its metrics, for Prometheus (at /metrics) and weir ui --address.
	// Default: none.
	Metrics string
	// OnEpoch, if set, is called for each completed checkpoint (epoch). It runs on one of the engine's goroutines and
	// must return quickly.
	OnEpoch func(EpochStats)
}

// watch is what Main wants to see of a run.
type watch struct {
	registry *obs.Registry // nil: the run has one of its own
	listener scheduler.Listener
	stuck    func(error) // see node.Options.Stuck
}

// EnsureDefaults sets unset fields to their defaults.
func (o *Options) EnsureDefaults() {
	if o.Parallelism == 0 {
		o.Parallelism = runtime.GOMAXPROCS(0)
	}
	if o.Epoch == 0 {
		o.Epoch = time.Second
	}
}

// Validate returns an error if the options are invalid.
func (o *Options) Validate() error {
	switch {
	case o.Parallelism < 1:
		return errors.New("parallelism must be at least 1")
	case o.BatchSize < 0:
		return errors.New("the batch size must be at least 1 record")
	case o.Epoch < 0:
		return errors.New("the checkpoint interval must be positive")
	case o.Memory < 0 || o.Memory > 0 && o.Memory < leastMemory:
		return errors.New("the memory limit must be at least 64 MB")
	case o.CheckpointTimeout < 0:
		return errors.New("the checkpoint timeout must be positive")
	case o.AlignTimeout < 0:
		return errors.New("the alignment timeout must be positive")
	}
	if err := o.Mode.validate(); err != nil {
		return err
	}
	if err := o.Audit.validate(); err != nil {
		return err
	}
	return o.Durable.validate()
}

// Plan returns the execution plan that Run would use. It does not read checkpoints, so SQL queries have the plans of a
// fresh start.
func Plan(p *sdk.Pipeline, o Options) (*graph.Plan, error) {
	o.EnsureDefaults()
	if err := o.Validate(); err != nil {
		return nil, err
	}
	g, err := p.Graph()
	if err != nil {
		return nil, err
	}
	mode, err := o.mode(g)
	if err != nil {
		return nil, err
	}
	return node.Build(g, graph.PlanOptions{Parallelism: o.Parallelism, Chaining: !o.NoChaining, Mode: mode})
}

// Run runs the pipeline in this process until the end of its input, and then returns nil. It returns ErrStopped if the
// job was stopped, ctx's error if ctx ended first, and otherwise a *flow.Failure that identifies the failed operator
// and the cause.
//
// Run returns an error in a program that was started by a cluster agent, because each of the job's processes would run
// the whole job. Use Main in such programs.
func Run(ctx context.Context, p *sdk.Pipeline, o Options) error {
	if os.Getenv(api.ExecutorEnv) != "" {
		return errors.New("this program was started as a cluster executor, which run.Run does not support: call run.Main instead")
	}
	plan, err := planToResume(ctx, p, o)
	if err != nil {
		return err
	}
	return runPlan(ctx, p, plan, o, watch{})
}

// planToResume is like Plan, but the pipeline's SQL queries are reconciled with the checkpoint that the job restores. It
// returns an error if their edits are rejected.
func planToResume(ctx context.Context, p *sdk.Pipeline, o Options) (*graph.Plan, error) {
	plan, err := Plan(p, o)
	if err != nil || plan.Graph.SQL == nil || o.State == "" {
		return plan, err
	}
	if plan, err = node.Reconcile(ctx, plan, node.Options{Job: o.jobID(p.Name()), State: o.nodeState()}); err != nil {
		return nil, err
	}
	return plan, plan.Graph.SQL.Rejected
}

func runPlan(ctx context.Context, p *sdk.Pipeline, plan *graph.Plan, o Options, w watch) error {
	o.EnsureDefaults()
	if w.registry == nil {
		w.registry = &obs.Registry{}
	}
	n, restore := o.node(p.Name(), w)
	defer restore()
	var asked askedJob
	if o.Metrics != "" {
		n.Metrics = node.Metrics(w.registry)
		look := execution.NewLook(string(n.Job), plan, w.registry)
		n.Listener = look.Listener().And(n.Listener)
		hide, err := showMetrics(o.Metrics, string(n.Job), n.Metrics, func(mux *http.ServeMux) {
			showJob(mux, string(n.Job), plan, look)
			answerState(mux, string(n.Job), &asked)
		}, o.Log)
		if err != nil {
			return err
		}
		defer hide()
	}
	stop, err := o.trace(&n, "", "weir", string(n.Job), traces.Version{Job: string(n.Job)})
	if err != nil {
		return err
	}
	defer stop()
	e, err := node.NewEmbedded(plan, n)
	if err != nil {
		return err
	}
	asked.Store(e)
	o.sayGuarantees(plan)
	if o.Control != nil {
		o.Control.set(e)
	}
	if o.Stop != nil {
		done := make(chan struct{})
		defer close(done)
		go func() {
			select {
			case <-o.Stop:
				o.stop(e)
			case <-done:
			}
		}()
	}
	return e.Run(ctx)
}

// node makes the options of a run, and sets the limit of memory until restore is called.
func (o *Options) node(pipeline string, w watch) (n node.Options, restore func()) {
	n = node.Options{
		Job: o.jobID(pipeline), Interval: o.Epoch, BatchSize: o.BatchSize, Credit: o.Credit, Log: o.Log,
		Registry: w.registry, Listener: w.listener, AlignTimeout: o.AlignTimeout, State: o.nodeState(),
		Restart: o.Restart.policy(), Hashes: o.Audit == AuditHashes, EpochTimeout: o.CheckpointTimeout, Stuck: w.stuck,
	}
	n.Audit = o.Audit.scheduler()
	if o.OnEpoch != nil {
		n.Listener = watchEpochs(o.OnEpoch).And(n.Listener)
	}
	if o.Memory <= 0 {
		return n, func() {}
	}
	n.State.Memory = node.StateMemory(o.Memory)
	return n, node.LimitMemory(o.Memory)
}

// leastMemory is what a process needs at least.
const leastMemory = 64_000_000

// sayGuarantees tells which sinks may show records twice after a failure, and which operators a changed program may not
// know again. It is of interest where jobs go on.
func (o *Options) sayGuarantees(plan *graph.Plan) {
	if o.State == "" || o.Log == nil {
		return
	}
	if sql := plan.Graph.SQL; sql != nil {
		for _, note := range sql.Notes {
			o.Log.Warn(note)
		}
	}
	if ops := plan.Graph.Nameless(); len(ops) > 0 {
		names := make([]string, len(ops))
		for i, op := range ops {
			names[i] = op.Kind + " " + op.Name
		}
		o.Log.Warn("these stateful operators have no id, so a changed program may not find their state: set one with sdk.ID before you change the program",
			"operators", strings.Join(names, ", "))
	}
	for _, op := range plan.Graph.Operators {
		switch {
		case op.Kind != graph.KindSink:
		case op.Guarantee == graph.AtLeastOnce:
			o.Log.Warn("this sink may write duplicate records after a failure", "sink", op.Name, "guarantee", op.Guarantee)
		case op.Guarantee == graph.ExactlyOnce:
			o.Log.Info("sink", "sink", op.Name, "guarantee", op.Guarantee)
		case op.Guarantee != "":
			o.Log.Warn("this sink guarantees neither "+graph.ExactlyOnce+" nor "+graph.AtLeastOnce+" (SinkInfo.Guarantee)", "sink", op.Name, "guarantee", op.Guarantee)
		}
	}
}
