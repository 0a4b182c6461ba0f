package scheduler

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/checkpoint"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/internal/base/retry"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/scheduler/job"
)

// ErrStopped is returned by Run when the job was stopped before its input ended.
// Callers may use errors.Is.
var ErrStopped = errors.New("the job was stopped before its input ended")

// ErrCancelled is returned by Run when the job was cancelled.
var ErrCancelled = errors.New("the job was cancelled")

// Audit says how to handle a mismatch of record counts in a checkpoint.
type Audit uint8

const (
	// AuditStop fails the job before any output of the checkpoint is committed.
	AuditStop Audit = iota
	// AuditWarn logs the mismatch and continues.
	AuditWarn
	// AuditOff disables the reconciliation.
	AuditOff
)

// Options configure a Scheduler.
type Options struct {
	Job    flow.JobID
	Plan   *graph.Plan
	Epochs checkpoint.Options
	// Restart decides what follows a failed attempt. Default: the job fails.
	Restart job.RestartPolicy
	// Storage stores checkpoints. If it is nil, checkpoints only commit sinks, and each attempt starts from empty
	// state.
	Storage Storage
	// Staging returns the place where sinks stage an attempt's files.
	Staging func(at flow.Attempt) operator.Staging
	// From reads the savepoint to start from. It is called only while the job has no checkpoint of its own, because the
	// savepoint may be deleted later. Default: the job starts from empty state.
	From func(context.Context) (*checkpoint.Manifest, error)
	// After is the last attempt that a previous Scheduler ran on the same workers, so that attempt numbers stay unique
	// there. If there is a Storage, its claim determines the number instead.
	After flow.Attempt
	// Fresh abandons the job's checkpoints and starts from empty state.
	Fresh bool
	// Replace makes sinks remove the job's earlier output if it starts from empty state.
	Replace bool
	// AllowDroppedState drops state that no operator of the plan takes, instead of failing.
	AllowDroppedState bool
	// Audit configures record-count reconciliation. Default AuditStop.
	Audit Audit
	// Graph, the serialized job graph, and Engine, the release, are stored in each manifest.
	Graph  []byte
	Engine string
	// Await, if set, blocks until an attempt can be deployed, for example until there are enough slots. It is called in
	// the background after the restore. An error fails the attempt. ctx ends when the job is cancelled.
	Await func(ctx context.Context) error
	// Patience is how long a commit is retried after transient errors before the attempt fails. Default 10 s.
	Patience time.Duration
	Log      *slog.Logger
	Now      func() flow.Time
	// Listener receives events on the event loop. Its functions must not block.
	Listener Listener
}

// Scheduler is the event loop that runs one streaming job. It implements api.Scheduler.
//
// Any failure restarts all tasks from the latest checkpoint, as a new attempt. Every message carries its attempt
// number, and those of other attempts are ignored, so a stale task cannot affect the job. Claiming the storage fences
// schedulers in other processes, so only one attempt can commit.
type Scheduler struct {
	opt     Options
	worker  api.Worker
	machine *job.Machine
	infos   []job.TaskInfo
	// tasks lists all tasks of the plan, and sourceTasks those of chains without inputs.
	tasks, sourceTasks []flow.TaskID
	apiTasks           []api.Task
	cur                *attempt
	first              flow.Attempt // the number of the first attempt
	claimed            Claimed      // by the first attempt

	maintenance *storageMaintenance
	requests    epochRequests
	background  sync.WaitGroup
	ctx         context.Context // of the background goroutines
	cancel      context.CancelFunc

	inbox[func()]
	ended chan struct{} // closed when Run returns
}

// New returns a scheduler. Run must be called with a worker that reports to it.
func New(opt Options) (*Scheduler, error) {
	if opt.Patience == 0 {
		opt.Patience = 10 * time.Second
	}
	opt.Listener = opt.Listener.And(nopListener)
	s := &Scheduler{opt: opt, inbox: newInbox[func()](), ended: make(chan struct{}), first: opt.After + 1}
	for i := range opt.Plan.Chains {
		c := &opt.Plan.Chains[i]
		for sub := range c.Parallelism {
			id := flow.TaskID{Chain: c.ID, Subtask: sub}
			s.infos = append(s.infos, job.TaskInfo{ID: id, Source: len(c.Inputs) == 0 || runsUntilStopped(c)})
			s.tasks = append(s.tasks, id)
			s.apiTasks = append(s.apiTasks, apiTask(id))
			if len(c.Inputs) == 0 {
				s.sourceTasks = append(s.sourceTasks, id)
			}
		}
	}
	var err error
	if s.machine, err = job.New(opt.Job, s.first, s.infos, opt.Restart); err != nil {
		return nil, err
	}
	// Validate the checkpoint options now instead of after the restore.
	if _, err = checkpoint.NewCoordinator(s.first, s.tasks, s.sourceTasks, opt.Epochs); err != nil {
		return nil, err
	}
	s.cur, err = s.newAttempt(s.first)
	return s, err
}

// Attempt returns the number of the last attempt. Call it after Run has returned.
func (s *Scheduler) Attempt() flow.Attempt { return s.machine.Attempt() }

// Run runs the job until it ends. It returns nil if all input was processed, ErrStopped or ErrCancelled after such a
// request, and the *flow.Failure otherwise. If ctx ends, the job is cancelled.
func (s *Scheduler) Run(ctx context.Context, w api.Worker) error {
	s.worker = w
	s.ctx, s.cancel = context.WithCancel(context.WithoutCancel(ctx))
	defer s.finish()
	if err := s.prepare(ctx); err != nil {
		return err
	}
	stop := context.AfterFunc(ctx, s.Cancel)
	defer stop()
	s.step(job.Start{})
	timer := time.NewTimer(0)
	defer timer.Stop()
	for !s.machine.State().Terminal() {
		for _, f := range s.take() {
			f()
		}
		if s.machine.State().Terminal() {
			break
		}
		if e := s.cur.epochs; e != nil && !s.cur.closed {
			s.applyEpochActions(e.Tick(s.opt.Now()))
			if next, ok := e.Next(); ok {
				timer.Reset(time.Duration(next-s.opt.Now()) * time.Microsecond)
			}
		}
		select {
		case <-s.wake:
		case <-timer.C:
		}
	}
	switch cause := s.machine.Cause(); s.machine.State() {
	case job.Finished:
		return nil
	case job.Stopped:
		return ErrStopped
	case job.Cancelled:
		return ErrCancelled
	default:
		return cause
	}
}

// prepare claims the job's storage, if any.
func (s *Scheduler) prepare(ctx context.Context) error {
	if s.opt.Storage == nil {
		return nil
	}
	var err error
	if s.claimed, err = s.opt.Storage.Claim(ctx, 0, s.opt.Fresh); err != nil {
		return storageFailure("claiming the job", err)
	}
	at := s.claimed.Attempt
	s.first = at
	if s.machine, err = job.New(s.opt.Job, at, s.infos, s.opt.Restart); err != nil {
		return err
	}
	s.maintenance = newStorageMaintenance(ctx, s)
	go s.maintenance.run()
	s.cur, err = s.newAttempt(at)
	return err
}

// finish stops the background goroutines, and releases callers that are waiting for a savepoint.
func (s *Scheduler) finish() {
	if s.maintenance != nil {
		s.maintenance.end(s.machine.State() == job.Finished || s.machine.State() == job.Stopped)
	}
	s.cancel()
	if s.cur != nil {
		s.cur.background.Wait()
	}
	s.background.Wait()
	close(s.ended)
}

// Stop stops the sources and drains the job.
func (s *Scheduler) Stop() { s.post(func() { s.step(job.Stop{}) }) }

// Cancel ends the job immediately.
func (s *Scheduler) Cancel() { s.post(func() { s.step(job.Cancel{}) }) }

// step passes an event to job.Machine and executes the resulting actions.
func (s *Scheduler) step(e job.Event) {
	var cancel []api.Task
	deploy := false
	for _, a := range s.machine.Step(e) {
		switch a := a.(type) {
		case job.DeployTask:
			deploy = true
		case job.CancelTask:
			cancel = append(cancel, apiTask(a.Task))
		case job.StopSources:
			s.worker.StopSources(&api.StopSources{Attempt: s.cur.id()})
		case job.TriggerFinal:
			// A job that was stopped during deployment has never been Running. Start only checkpointing: the source
			// tasks have ended, so splits that were assigned now would be lost.
			s.cur.startEpochs()
			acts, err := s.cur.epochs.Trigger(flow.BarrierFinal, s.opt.Now())
			if err != nil {
				s.opt.Log.Error("final checkpoint rejected", "err", err)
			}
			s.applyEpochActions(acts)
		case job.FinishTasks:
			s.worker.FinishTasks(&api.FinishTasks{Attempt: s.cur.id()})
		case job.Changed:
			s.changed(a)
		case job.ScheduleRestart:
			s.restart(a)
		}
	}
	if len(cancel) > 0 {
		s.cur.cancelTasks(cancel)
	}
	if deploy {
		s.deploy()
	}
}

// deploy starts job.Machine's current attempt.
func (s *Scheduler) deploy() {
	if s.cur.number != s.machine.Attempt() {
		a, err := s.newAttempt(s.machine.Attempt())
		if err != nil {
			panic("scheduler: the plan was good for an earlier attempt: " + err.Error())
		}
		s.cur = a
	}
	s.cur.begin(s.ctx)
}

// restart waits for the goroutines of this attempt and for the restart delay, and then starts the next attempt.
func (s *Scheduler) restart(a job.ScheduleRestart) {
	old := s.cur
	s.opt.Listener.Restarting(a.Attempt, a.Delay, s.machine.Cause())
	s.opt.Log.Info("restarting", "attempt", a.Attempt, "after", a.Delay, "cause", s.machine.Cause())
	s.background.Go(func() {
		old.background.Wait()
		if retry.Sleep(s.ctx, a.Delay) == nil {
			s.post(func() { s.step(job.RestartDue{Attempt: a.Attempt}) })
		}
	})
}

func (s *Scheduler) changed(a job.Changed) {
	switch a.State {
	case job.Running:
		s.cur.startRunning()
	case job.Failing:
		s.abandonSuspend()
	case job.Restarting, job.Finished, job.Stopped, job.Cancelled, job.Failed:
		s.savepointsLost(a)
		if s.cur.cancel != nil {
			forgotten := a.State == job.Failed && s.opt.Storage == nil // the job cannot be resumed
			s.cur.jobEnded.Store(a.State == job.Finished || a.State == job.Stopped || a.State == job.Cancelled || forgotten)
			s.cur.close()
		}
	}
	attrs := []any{"state", a.State.String(), "attempt", s.machine.Attempt()}
	if a.Cause != nil {
		attrs = append(attrs, "cause", a.Cause.Error())
	}
	s.opt.Log.Debug("job", attrs...)
	s.opt.Listener.State(a.State, a.Cause)
	if a.State == job.Running {
		s.reportStateRead()
	}
}

// failJob fails the attempt because of an error outside the tasks, such as in split discovery.
func (s *Scheduler) failJob(op *graph.Operator, what string, err error) {
	f := flow.FailureOf(err).WithContext(what+": ", "")
	if f.Cause == nil {
		f.Cause = err
	}
	var given *flow.Failure
	if !errors.As(err, &given) {
		f.Domain = flow.DomainExternal
		f.Retryable = true
	}
	f.Operator = op.ID
	f.Name = op.Name
	s.step(job.CommitFailed{Attempt: s.machine.Attempt(), Failure: f})
}

var _ api.Scheduler = (*Scheduler)(nil)

// runsUntilStopped reports whether a chain has an operator that may keep emitting until it is stopped.
func runsUntilStopped(c *graph.Chain) bool {
	return slices.ContainsFunc(c.Operators, func(o *graph.Operator) bool {
		impl, err := implOf(o)
		return err == nil && impl.Stops
	})
}

// implOf returns the implementation of an operator.
func implOf(o *graph.Operator) (*operator.Impl, error) {
	impl, ok := o.Impl.(*operator.Impl)
	if !ok {
		return nil, fmt.Errorf("operator %q (%s) has no usable implementation in this process: found %T", o.Name, o.ID, o.Impl)
	}
	return impl, nil
}
