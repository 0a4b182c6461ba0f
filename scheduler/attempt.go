package scheduler

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/checkpoint"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/scheduler/job"
)

// attempt is one execution attempt of the job. It holds the state that a restart discards.
//
//	newAttempt ─► restore (on the committers' goroutine) ─► deploy ─► all tasks run
//	─► start sources and checkpoints ─► ... ─► all tasks have ended ─► close
type attempt struct {
	s      *Scheduler
	number flow.Attempt
	// ctx ends the attempt's background goroutines.
	ctx        context.Context
	cancel     context.CancelFunc
	background sync.WaitGroup

	epochs     *checkpoint.Coordinator // nil while restoring
	sources    map[flow.OperatorID]*source
	alignments map[string]*alignment
	commits    *committers
	// sourceSnapshots holds the enumerator-side state of each checkpoint in flight.
	sourceSnapshots map[flow.Epoch][]checkpoint.SourceSnapshot
	// jobEnded is true if no later attempt is expected, so that sinks may remove their uncommitted output.
	jobEnded atomic.Bool
	// afterSavepoint holds the checkpoints that completed after a stop-with-savepoint barrier. See epochRequests.
	afterSavepoint []pendingCommit

	restoring bool
	deployed  bool
	running   bool // checkpointing has started, and so have the sources unless the job was stopped first
	closed    bool
	live      map[flow.TaskID]bool // tasks that were deployed and have not ended
	// deferredEnds holds the last task's end while a commit is in progress: job.Machine must see the commit's outcome
	// first.
	deferredEnds []func()
	stateRead    Read // summed over the tasks that have reported
	graceTimer   *time.Timer

	settling settling
	// flushWanted and checkpointWanted are the requests that wait for the attempt to be ready.
	flushWanted, checkpointWanted bool
}

// commitGrace is how long an ending attempt waits for a commit in progress. The next attempt repeats that commit.
const commitGrace = 10 * time.Second

func (s *Scheduler) newAttempt(number flow.Attempt) (*attempt, error) {
	a := &attempt{s: s, number: number, sources: map[flow.OperatorID]*source{}, alignments: map[string]*alignment{},
		sourceSnapshots: map[flow.Epoch][]checkpoint.SourceSnapshot{}, live: map[flow.TaskID]bool{}, settling: newSettling()}
	for i := range s.opt.Plan.Chains {
		if c := &s.opt.Plan.Chains[i]; len(c.Inputs) == 0 {
			if err := a.addSource(c); err != nil {
				return nil, err
			}
		}
	}
	var err error
	a.commits, err = newCommitters(a)
	return a, err
}

// id returns the attempt number as messages carry it.
func (a *attempt) id() uint64 { return uint64(a.number) }

// post runs f on the event loop, unless the attempt is closed by then.
func (a *attempt) post(f func()) {
	a.s.post(func() {
		if !a.closed {
			f()
		}
	})
}

// begin restores the attempt in the background. onRestored continues on the event loop.
func (a *attempt) begin(parent context.Context) {
	a.ctx, a.cancel = context.WithCancel(parent)
	a.restoring = true
	a.background.Add(1)
	go a.commits.run()
}

// onRestored deploys the tasks with their restored state.
func (a *attempt) onRestored(r *restored, err error) {
	s := a.s
	a.restoring = false
	if r != nil {
		for op, rs := range r.sources {
			a.sources[op].restore(rs)
		}
	}
	switch st := s.machine.State(); {
	case st != job.Deploying && st != job.Stopping:
		a.reportUndeployed() // the job was cancelled during the restore
		return
	case err != nil:
		s.step(job.CommitFailed{Attempt: a.number, Failure: startFailure(err)})
		return
	case r.final:
		s.reportRestored(r)
		s.step(job.NothingLeft{Attempt: a.number})
		return
	}
	opt := s.opt.Epochs
	opt.First = r.first
	opt.Clock = r.clock
	if a.epochs, err = checkpoint.NewCoordinator(a.number, s.tasks, s.sourceTasks, opt); err != nil {
		s.step(job.CommitFailed{Attempt: a.number, Failure: startFailure(err)})
		return
	}
	s.reportRestored(r)
	m := &api.Deploy{Job: string(s.opt.Job), Attempt: a.id(), Tasks: s.apiTasks, Epoch: uint64(r.epoch), Restore: r.tasks,
		Parallelism: s.opt.Plan.Options.Parallelism, Clock: int64(r.clock), Resync: r.resync}
	a.deployed = true
	for _, id := range s.tasks {
		a.live[id] = true
	}
	if err := s.worker.Deploy(m); err != nil {
		a.deployed = false
		s.step(job.CommitFailed{Attempt: a.number, Failure: startFailure(err)})
	}
}

// startFailure converts an error that prevents an attempt from starting. An unclassified error is a user error.
func startFailure(err error) *flow.Failure {
	if _, ok := errors.AsType[*flow.Failure](err); ok {
		return flow.FailureOf(err)
	}
	return &flow.Failure{Domain: flow.DomainUser, Message: err.Error(), Cause: err}
}

// reportUndeployed reports all tasks as cancelled. No worker has received them, so none will report them.
func (a *attempt) reportUndeployed() {
	for _, id := range a.s.tasks {
		a.s.step(job.TaskUpdate{Task: id, Attempt: a.number, State: job.TaskCancelled})
	}
}

// tasksCancelled is the reason for aborting the checkpoints of an attempt that ends. Its cause is reported separately.
const tasksCancelled = "tasks are cancelled"

// cancelTasks cancels tasks, whether the attempt is deployed, is restoring or has failed to start.
func (a *attempt) cancelTasks(tasks []api.Task) {
	s := a.s
	if a.epochs != nil {
		s.applyEpochActions(a.epochs.Stop(s.opt.Now(), tasksCancelled))
	}
	switch {
	case a.deployed:
		s.worker.CancelTasks(&api.CancelTasks{Attempt: a.id(), Tasks: tasks})
		if s.machine.State() == job.Cancelling {
			a.commits.stop()
		}
	case a.restoring:
		a.cancel() // onRestored then reports the tasks
	default:
		// Posted, because job.Machine's current actions are still being executed.
		a.post(a.reportUndeployed)
	}
}

// startRunning starts the sources and checkpointing when all tasks are running. Later calls do nothing.
func (a *attempt) startRunning() {
	if a.running {
		return
	}
	a.startEpochs()
	s := a.s
	// Sources start in plan order, not in map order, so that runs are repeatable.
	for i := range s.opt.Plan.Chains {
		if src := a.sources[flow.OperatorID(s.opt.Plan.Chains[i].ID)]; src != nil && !a.closed {
			src.begin()
		}
	}
	if !a.closed {
		s.resumeSavepoints()
		s.injectWanted()
	}
}

// startEpochs starts the checkpoint coordinator, once.
func (a *attempt) startEpochs() {
	if !a.running {
		a.running = true
		a.s.applyEpochActions(a.epochs.Start(a.s.opt.Now()))
	}
}

// deferTaskEnd records that a task has ended. If it is the last task and a commit is in progress, deferTaskEnd stores f
// until the commit's outcome is known, and returns true.
func (a *attempt) deferTaskEnd(id flow.TaskID, f func()) (held bool) {
	delete(a.live, id)
	if len(a.live) > 0 || a.commits.pending == 0 {
		return false
	}
	a.deferredEnds = append(a.deferredEnds, f)
	if a.graceTimer == nil {
		a.graceTimer = time.AfterFunc(commitGrace, a.commits.stop)
	}
	return true
}

// releaseDeferredEnds runs the functions stored by deferTaskEnd once no commit is in progress.
func (a *attempt) releaseDeferredEnds() {
	if a.commits.pending > 0 {
		return
	}
	held := a.deferredEnds
	a.deferredEnds = nil
	for _, f := range held {
		f()
	}
}

// close releases the attempt after all its tasks have ended. It does not wait for the background goroutines.
func (a *attempt) close() {
	a.closed = true
	for _, src := range a.sources {
		if src.unassignedTimer != nil {
			src.unassignedTimer.Stop()
		}
		if src.en != nil && !src.started {
			a.background.Add(1)
			go func() {
				defer a.background.Done()
				closeEnumerator(a.s.opt.Log, src.op, src.en)
			}()
		}
	}
	if a.graceTimer != nil {
		a.graceTimer.Stop()
	}
	a.cancel()
}

// applyEpochActions executes the actions of the checkpoint coordinator.
func (s *Scheduler) applyEpochActions(acts []checkpoint.Action) {
	a := s.cur
	for _, act := range acts {
		switch act := act.(type) {
		case checkpoint.InjectBarrier:
			s.opt.Listener.Injected(act.Barrier)
			a.snapshotSources(act.Barrier)
			m := &api.InjectBarrier{Attempt: a.id(), Epoch: uint64(act.Barrier.Epoch), Kind: uint8(act.Barrier.Kind), Hold: s.pausesSources(act.Barrier), Clock: int64(act.Barrier.Clock)}
			for _, t := range act.Tasks {
				m.Tasks = append(m.Tasks, apiTask(t))
			}
			s.worker.InjectBarrier(m)
		case checkpoint.Commit:
			s.opt.Listener.Acknowledged(act.Barrier, act.Snapshots)
			last := act.Barrier.Kind == flow.BarrierFinal || s.requests.suspend > 0 && act.Barrier.Epoch >= s.requests.suspend
			c := pendingCommit{Commit: act, sources: a.sourceSnapshots[act.Barrier.Epoch], last: last}
			delete(a.sourceSnapshots, act.Barrier.Epoch)
			if s.requests.stopSavepoint > 0 {
				a.afterSavepoint = append(a.afterSavepoint, c)
				break
			}
			a.commits.put(c)
		case checkpoint.NotifyCommitted:
			s.worker.Committed(&api.Committed{Attempt: a.id(), Epoch: uint64(act.Barrier.Epoch)})
			s.opt.Listener.Committed(act.Barrier)
			s.step(job.EpochCommitted{Attempt: a.number, Epoch: act.Barrier.Epoch, Final: act.Barrier.Kind == flow.BarrierFinal})
			s.suspendAt(act.Barrier)
		case checkpoint.Abort:
			delete(a.sourceSnapshots, act.Barrier.Epoch)
			s.worker.AbortEpoch(&api.AbortEpoch{Attempt: a.id(), Epoch: uint64(act.Barrier.Epoch)})
			log := s.opt.Log.Warn
			if act.Reason == tasksCancelled {
				log = s.opt.Log.Debug
			}
			log("checkpoint aborted", "attempt", s.cur.number, "epoch", act.Barrier.Epoch, "reason", act.Reason)
			s.opt.Listener.Aborted(act.Barrier, act.Reason)
			s.savepointAborted(act)
			s.failOnTimeout(act)
		case checkpoint.Late:
			s.opt.Log.Warn("final checkpoint is overdue", "attempt", s.cur.number, "epoch", act.Barrier.Epoch, "missing", fmt.Sprint(act.Missing))
		case checkpoint.Fail:
			s.step(job.CommitFailed{Attempt: a.number, Epoch: act.Epoch, Failure: flow.FailureOf(act.Cause)})
		case checkpoint.Complete:
		}
	}
}

// snapshotSources records the enumerator-side state of each source at the moment when the barrier is sent. Splits that
// are assigned later reach their task after the barrier.
func (a *attempt) snapshotSources(b flow.Barrier) {
	if a.s.opt.Storage == nil {
		return
	}
	snapshots := make([]checkpoint.SourceSnapshot, 0, len(a.sources))
	for i := range a.s.opt.Plan.Chains {
		if src := a.sources[flow.OperatorID(a.s.opt.Plan.Chains[i].ID)]; src != nil {
			snapshots = append(snapshots, src.snapshot())
		}
	}
	a.sourceSnapshots[b.Epoch] = snapshots
}
