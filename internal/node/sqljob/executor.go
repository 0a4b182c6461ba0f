// Package sqljob runs SQL on a cluster: it builds the specifications of SQL jobs, and is the program of their executors
// and of the executors that run the web UI's queries. Package local runs SQL in the current process.
//
// A job's specification contains only the script. The coordinator compiles it where the tables, the secrets and the
// checkpoints are accessible, and sends the physical plan to the other executors.
package sqljob

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"time"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/confine"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/internal/base/mempool"
	"github.com/weirflow/weir/internal/node"
	"github.com/weirflow/weir/internal/node/execution"
	"github.com/weirflow/weir/internal/node/sqljob/local"
	"github.com/weirflow/weir/obs"
	"github.com/weirflow/weir/sql/session"
	"github.com/weirflow/weir/sql/session/host"
)

// ExecutorMain is the main function of a process that an agent has started for SQL, and returns its exit code. protocol
// is the value of [api.ExecutorEnv].
func ExecutorMain(protocol string, drivers []connector.Driver) int {
	ctx, stop := execution.Heed()
	defer stop()
	x, err := execution.Read(protocol, os.Stdin)
	if err == nil {
		err = execute(ctx, x, drivers, os.NewFile(3, "events"))
	}
	switch {
	case err == nil:
		return 0
	case errors.Is(err, execution.ErrToldToEnd):
		return 130
	}
	fmt.Fprintln(os.Stderr, "weir:", err)
	if x == nil || isPermanent(err, x.Config.Alloc.Coordinator) {
		return api.ExitMisuse
	}
	return 1
}

// isPermanent reports whether a restart would fail with the same error.
func isPermanent(err error, coordinator bool) bool {
	_, edited := errors.AsType[*session.RejectedEditError](err)
	// Only the coordinator compiles the script. Another executor with such an error has failed to reach a table.
	_, inScript := errors.AsType[*session.Error](err)
	return edited || inScript && coordinator || errors.Is(err, confine.ErrDenied) || errors.Is(err, errSpec)
}

// errSpec is wrapped by errors in a job's specification, which a restart does not fix.
var errSpec = errors.New("invalid SQL job")

// executor is one process of a SQL job.
type executor struct {
	spec    *api.JobSpec
	script  string
	drivers []connector.Driver
	options host.Options
}

func execute(ctx context.Context, x *execution.Execution, drivers []connector.Driver, events io.WriteCloser) error {
	spec := &x.Config.Job
	if err := applyPolicy(spec); err != nil {
		return err
	}
	if request, ok := viewRequest(spec); ok {
		return serveView(ctx, x, request, drivers, events)
	}
	log := slog.New(slog.NewTextHandler(os.Stderr, nil)).With("job", spec.Name, "executor", x.Config.Alloc.ID)
	e, err := newExecutor(spec, drivers, log)
	if err != nil {
		return err
	}
	if spec.Memory > 0 {
		node.LimitMemory(spec.Memory) // The process ends with the job, so the limit is never restored.
	}
	ctx = mempool.With(ctx, mempool.Process().Open(0))
	if x.Config.Alloc.Coordinator {
		return e.coordinate(ctx, x, events)
	}
	x.Answer = func(ask string) (string, bool) { return e.answer(ctx, ask) }
	o := local.NodeOptions(e.options)
	o.Load = func(ctx context.Context, shipped []byte) (*graph.Plan, error) {
		return e.session().LoadJob(ctx, e.script, shipped)
	}
	return x.Run(ctx, events, nil, o)
}

// coordinate compiles the job and runs its scheduler.
func (e *executor) coordinate(ctx context.Context, x *execution.Execution, events io.WriteCloser) error {
	s := e.session()
	job, err := s.PrepareJob(ctx, e.script, e.options)
	if err != nil {
		return err
	}
	for _, note := range job.AllNotes() {
		e.options.Log.Warn(note)
	}
	o := nodeOptions(job)
	if o.Shipped, err = s.ShipJob(job); err != nil {
		return err
	}
	// The submitter has not been told that the job is finished if no agent was available to validate it.
	if t, err := node.CheckResume(ctx, job.Plan, o); err == nil && t.Finished && t.Written < e.spec.Submitted {
		o.Result = func() string { return AlreadyFinished }
	}
	return x.Run(ctx, events, job.Plan, o)
}

// nodeOptions returns the engine's options for a job. A bounded job without a checkpoint location commits its output only
// at its end, unless the user has set an interval. After a failure it can then start again without duplicating a row.
func nodeOptions(job *session.Job) node.Options {
	o := local.NodeOptions(job.Options)
	if o.State.Location == "" && o.Interval == 0 && node.Bounded(job.Plan.Graph) {
		o.Interval = local.Never
		o.Restart = node.DefaultRestart(0, node.Clock())
	}
	return o
}

func newExecutor(spec *api.JobSpec, drivers []connector.Driver, log *slog.Logger) (*executor, error) {
	script, ok := spec.SQL()
	if !ok {
		return nil, fmt.Errorf("%w: it has %d arguments instead of %q and a script", errSpec, len(spec.Args), api.SQLProgram)
	}
	e := &executor{spec: spec, script: script, drivers: drivers}
	e.options = host.Options{Job: flow.JobID(spec.Name), Registry: &obs.Registry{}, Log: log, State: stateOf(spec)}
	if spec.State == "" {
		e.options.Job = host.NewRun(spec.Name)
	}
	if interval := spec.Env[intervalEnv]; interval != "" {
		var err error
		if e.options.Interval, err = time.ParseDuration(interval); err != nil || e.options.Interval <= 0 {
			return nil, fmt.Errorf("%w: %s is %.40q, but must be a positive duration such as 10s", errSpec, intervalEnv, interval)
		}
	}
	// Servers check the locations in a specification, but not those in a script.
	described, err := e.session().DescribeJob(script)
	if err == nil && (described.State != spec.State || described.From != spec.From) {
		err = fmt.Errorf("%w: the script sets a checkpoint or savepoint location that the job's fields state and from lack: "+
			"submit it with weir sql --submit", errSpec)
	}
	return e, err
}

// stateOf returns the state options of a job. The backend is on disk even without checkpoints, because the state may
// exceed the memory.
func stateOf(spec *api.JobSpec) host.State {
	s := host.State{
		Location: spec.State, From: spec.From, Version: spec.Version, Since: spec.FreshSince(),
		AllowDropped: spec.AllowsDroppedState(), Backend: host.LSM,
	}
	if spec.Memory > 0 {
		s.Memory = node.StateMemory(spec.Memory)
	}
	return s
}

// session returns a new session. Its options come from the specification, and so take precedence over SET.
func (e *executor) session() *session.Session {
	s := e.spec
	o := session.Options{
		Runner: local.Runner{}, Drivers: e.drivers, Say: func(text string) { e.options.Log.Warn(text) },
		Job: s.Name, Parallelism: s.Parallelism, State: s.State, From: s.From, Replace: s.Replace, Memory: s.Memory, Distributed: true,
	}
	if at, ok := s.ScheduledTime(); ok {
		o.Now = at
	} else if s.Submitted != 0 {
		o.Now = time.UnixMicro(s.Submitted)
	}
	return &session.Session{Options: o}
}

// answer validates the job when the agent asks for that.
func (e *executor) answer(ctx context.Context, ask string) (string, bool) {
	if ask != api.AskFit {
		return "", false
	}
	s := e.session()
	var t api.Trial
	job, err := s.PrepareJob(ctx, e.script, e.options)
	if err == nil {
		_, err = s.ShipJob(job)
	}
	if err == nil {
		t, err = s.CheckJob(ctx, job)
	}
	t.Looked = true
	if err != nil {
		t.Refused = api.Shorten(err.Error(), maxRejection)
	}
	text, err := json.Marshal(&t)
	return string(text), err == nil
}

// maxRejection is the maximum length of the reason for rejecting a job, in bytes.
const maxRejection = 16 << 10
