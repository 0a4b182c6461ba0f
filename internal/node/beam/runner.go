package beam

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"sync"

	fnpb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/fnexecution_v1"
	pipepb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/pipeline_v1"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/weirflow/weir/beam/artifact"
	"github.com/weirflow/weir/beam/fnapi"
	"github.com/weirflow/weir/beam/fnapi/environment"
	"github.com/weirflow/weir/beam/jobservice"
	"github.com/weirflow/weir/beam/stage"
	"github.com/weirflow/weir/flow"
)

// maxMetrics is how many metrics are kept of a job, and of a subtask and epoch.
const maxMetrics = 10_000

var (
	errCancelled = errors.New("beam: the job is cancelled")
	errClosed    = errors.New("beam: the runner is shutting down, which ends the job")
)

// Runner runs jobs of the job service in this process. It is a jobservice.Runner.
type Runner struct {
	opt       *Options
	dir       string
	services  *fnapi.Services
	artifacts *artifact.Service
	memory    budget
	ctx       context.Context // that of all jobs
	cancel    context.CancelCauseFunc
	running   sync.WaitGroup
	mu        struct {
		sync.Mutex
		jobs   map[string]*running
		closed bool
	}
}

func newRunner(o *Options, dir string, services *fnapi.Services, artifacts *artifact.Service) *Runner {
	r := &Runner{opt: o, dir: dir, services: services, artifacts: artifacts}
	r.memory.free = stateMemory(o)
	r.ctx, r.cancel = context.WithCancelCause(context.Background())
	r.mu.jobs = map[string]*running{}
	return r
}

// Close cancels all jobs and waits for their ends.
func (r *Runner) Close() {
	r.mu.Lock()
	r.mu.closed = true
	r.mu.Unlock()
	r.cancel(errClosed)
	r.running.Wait()
}

// Check refuses pipelines that could not run here.
func (r *Runner) Check(p *pipepb.Pipeline, o jobservice.Options) error {
	if (o.Savepoint != "" || o.Update) && r.state(o) == "" {
		return errors.New("a job that starts from a savepoint or updates another job requires a checkpoint location: " +
			"set the pipeline option weir_state, or start the runner with --state")
	}
	w := r.workers(&jobservice.Job{Name: "check", Options: o}, nil)
	defer func() { _ = w.Close() }() // It has nothing that could fail.
	plan, _, err := planned(p, o, stage.Options{Name: "check", Workers: w}, planOptions{r.parallelism(o), r.state(o), o.Savepoint})
	if err != nil {
		return err
	}
	return checkEnvironments(plan, environment.Config{Services: r.services})
}

func (r *Runner) parallelism(o jobservice.Options) int {
	if o.Parallelism > 0 {
		return o.Parallelism
	}
	return r.opt.Parallelism
}

// state is where a job keeps its epochs, "" if it does not.
func (r *Runner) state(o jobservice.Options) string {
	if o.State != "" {
		return o.State
	}
	return r.opt.State
}

// workers are those of a job.
func (r *Runner) workers(job *jobservice.Job, log func(fnapi.LogEntry)) *stage.Workers {
	return stage.NewWorkers(r.services, func(_ string, e *pipepb.Environment) environment.Config {
		return environment.Config{
			Job:       job.Name,
			Workers:   environment.Workers(e, job.Options.WorkerParallelism, r.opt.Parallelism),
			Directory: filepath.Join(r.dir, "workers", job.ID),
			Artifacts: r.artifacts.Retrieval(job.Token),
			Log:       log,
			Provision: provision(e, job.Raw, job.Token, job.ID, job.Name),
		}
	})
}

// provision is what a worker of environment e is told before it begins. Without dependencies it
// gets no token: Beam's own boot program would ask a service for them that is no more.
func provision(e *pipepb.Environment, options *structpb.Struct, token, id, name string) *fnpb.ProvisionInfo {
	if len(e.GetDependencies()) == 0 {
		token = ""
	}
	return &fnpb.ProvisionInfo{
		PipelineOptions: options, RetrievalToken: token, Dependencies: e.GetDependencies(),
		Metadata: map[string]string{"job_id": id, "job_name": name},
	}
}

// Start starts a job, unless it runs.
func (r *Runner) Start(_ context.Context, job *jobservice.Job, sink jobservice.Sink) (jobservice.Running, error) {
	j := &running{r: r, job: job, sink: sink, tally: stage.NewJobMetrics(maxMetrics), log: r.opt.Log.With("job", job.ID)}
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case r.mu.closed:
		return nil, errClosed
	case r.mu.jobs[job.ID] != nil:
		return r.mu.jobs[job.ID], nil
	case len(r.mu.jobs) >= r.opt.Jobs:
		return nil, fmt.Errorf("beam: %d jobs are already running: start this one when one of them has ended", len(r.mu.jobs))
	}
	if err := j.prepare(); err != nil {
		return nil, err
	}
	r.mu.jobs[job.ID] = j
	r.running.Go(func() {
		end := j.run()
		r.mu.Lock()
		delete(r.mu.jobs, job.ID)
		alone := len(r.mu.jobs) == 0 && !r.mu.closed
		r.mu.Unlock()
		sink.Ended(end)
		if alone {
			giveBack()
		}
	})
	return j, nil
}

// Attach finds a job that runs. Those of other processes have ended with them.
func (r *Runner) Attach(_ context.Context, job *jobservice.Job, _ jobservice.Sink) (jobservice.Running, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if j := r.mu.jobs[job.ID]; j != nil {
		return j, nil
	}
	return nil, jobservice.ErrUnknownJob
}

// cause is why a job has failed, as its user is told: by the name of the transform.
func cause(err error) error {
	f, ok := errors.AsType[*flow.Failure](err)
	if !ok || f.Name == "" {
		return err
	}
	text := strings.TrimSpace(f.Text())
	if f.Stack != "" && f.Domain == flow.DomainInternal {
		text += "\nthis is a bug in Weir: please report it with the stack trace below\n" + f.Stack
	}
	return fmt.Errorf("%q: %s", f.Name, text)
}
