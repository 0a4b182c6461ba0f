package beam

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"path/filepath"

	pipepb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/pipeline_v1"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/beam/artifact"
	"github.com/weirflow/weir/beam/fnapi"
	"github.com/weirflow/weir/beam/fnapi/environment"
	"github.com/weirflow/weir/beam/jobfile"
	"github.com/weirflow/weir/beam/jobservice"
	"github.com/weirflow/weir/beam/metric"
	"github.com/weirflow/weir/beam/stage"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/internal/node"
	"github.com/weirflow/weir/internal/node/execution"
)

// ExecutorMain is the body of a process that an agent has started for a Beam job. The file is the
// job's file, protocol what the agent has put into the environment. It returns the exit code.
func ExecutorMain(protocol, file string) int {
	ctx, stop := execution.Heed()
	defer stop()
	x, err := execution.Read(protocol, os.Stdin)
	if err == nil {
		err = execute(ctx, x, file, os.NewFile(3, "events"))
	}
	var wrong *permanentError
	switch {
	case err == nil:
		return 0
	case errors.Is(err, execution.ErrToldToEnd):
		return 130
	case x == nil, errors.As(err, &wrong):
		fmt.Fprintln(os.Stderr, "weir:", err)
		return api.ExitMisuse
	}
	fmt.Fprintf(os.Stderr, "weir: job %q failed: %v\n", x.Config.Job.Name, cause(err))
	return 1
}

// permanentError is an error that would come again with the same job.
type permanentError struct{ error }

func (m *permanentError) Unwrap() error { return m.error }

// part is a process's part of a Beam job.
type part struct {
	spec     *api.JobSpec
	record   *jobservice.Record
	pipeline *pipepb.Pipeline
	raw      *structpb.Struct
	options  jobservice.Options
	log      *slog.Logger

	tally     *stage.JobMetrics
	services  *fnapi.Services
	artifacts *artifact.Service
}

// execute builds the job's graph from its job file, and runs this process's part of it with
// workers of its own.
func execute(ctx context.Context, x *execution.Execution, file string, events io.WriteCloser) (err error) {
	f, err := os.Open(file)
	if err != nil {
		return fmt.Errorf("open the job's file: %w", err)
	}
	defer f.Close()
	p := &part{spec: &x.Config.Job, tally: stage.NewJobMetrics(maxMetrics)}
	p.log = slog.New(slog.NewTextHandler(os.Stderr, nil)).With("job", p.spec.Name, "executor", x.Config.Alloc.ID)
	if err := p.open(f); err != nil {
		return &permanentError{err}
	}
	// Who processes elements is on this host, and speaks without a secret.
	lis, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return fmt.Errorf("listen for SDK workers: %w", err)
	}
	o := fnapi.Options{Address: lis.Addr().String()}
	if m := p.spec.Memory; m > 0 {
		o.Inbound = max(8<<20, min(64<<20, m/8))
	}
	if p.services, err = fnapi.New(o); err != nil {
		return errors.Join(err, lis.Close())
	}
	sctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	served := make(chan error, 1)
	go func() { served <- p.services.Serve(sctx, lis) }()
	defer func() {
		cancel()
		err = errors.Join(err, <-served)
	}()
	workers := p.workers(x.Config.Dir, string(x.Config.Alloc.ID), max(x.Config.Alloc.Slots, 1))
	defer func() { err = errors.Join(err, workers.Close()) }()
	plan, err := p.plan(workers, x.Config.Alloc.Slots)
	if err != nil {
		return &permanentError{err}
	}
	x.Answer = func(ask string) (string, bool) {
		if ask != api.AskCounts {
			return "", false
		}
		all := metric.Results{Attempted: p.tally.Attempted(), Committed: p.tally.Committed()}
		return all.Pack(api.MaxExecutorEvent - 1<<10), true
	}
	return x.Run(ctx, events, plan, p.engine())
}

// open reads the job file.
func (p *part) open(f *os.File) error {
	info, err := f.Stat()
	if err != nil {
		return err
	}
	from, err := jobfile.Read(f, info.Size())
	if err != nil {
		return err
	}
	p.record = &from.Record
	p.pipeline = new(pipepb.Pipeline)
	p.raw = new(structpb.Struct)
	if err := proto.Unmarshal(p.record.Pipeline, p.pipeline); err != nil {
		return fmt.Errorf("the pipeline of the job's file: %w", err)
	}
	if err := proto.Unmarshal(p.record.Options, p.raw); err != nil {
		return fmt.Errorf("the options of the job's file: %w", err)
	}
	if p.options, err = jobservice.ParseOptions(p.raw); err != nil {
		return err
	}
	deps, err := jobservice.Dependencies(p.pipeline)
	if err != nil {
		return err
	}
	if p.artifacts, err = artifact.New(artifact.Options{}, from); err != nil {
		return err
	}
	return p.artifacts.Adopt(p.record.Token, deps, 0)
}

// workers are those that this process starts, or rents.
func (p *part) workers(dir, place string, slots int) *stage.Workers {
	return stage.NewWorkers(p.services, func(_ string, e *pipepb.Environment) environment.Config {
		return environment.Config{
			Job: p.record.Name, Place: place,
			Workers:   environment.Workers(e, p.options.WorkerParallelism, slots),
			Directory: filepath.Join(dir, "workers"),
			Artifacts: p.artifacts.Retrieval(p.record.Token),
			Log:       func(e fnapi.LogEntry) { logEntry(p.log, e) },
			Provision: provision(e, p.raw, p.record.Token, p.spec.Name, p.record.Name),
		}
	})
}

// plan is the one that all processes of the job make.
func (p *part) plan(w *stage.Workers, slots int) (*graph.Plan, error) {
	o := stage.Options{Name: p.record.Name, Workers: w, Metrics: p.tally}
	if p.spec.Memory > 0 {
		bounds(&o, node.StateMemory(p.spec.Memory), max(slots, 1))
	}
	_, plan, err := planned(p.pipeline, p.options, o, planOptions{p.spec.Parallelism, p.spec.State, p.spec.From})
	return plan, err
}

// engine has the engine's options.
func (p *part) engine() node.Options {
	id := flow.JobID(p.spec.Name)
	if p.spec.State == "" {
		// What keeps nothing begins anew, and executors that go on know the attempts of the run before.
		id = node.NewRun(p.spec.Name)
	}
	o := node.Options{Job: id, Interval: p.options.EpochInterval, Log: p.log,
		State:  node.State{Location: p.spec.State, From: p.spec.From},
		Result: func() string { return metric.Results{Committed: p.tally.Committed()}.Pack(api.MaxResult) }}
	if p.spec.Memory > 0 {
		o.State.Memory = node.StateMemory(p.spec.Memory)
		o.State.Backend = node.LSM
		node.LimitMemory(p.spec.Memory) // for good: the process is the job's
	}
	return o
}
