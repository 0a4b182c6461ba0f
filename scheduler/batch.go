package scheduler

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/checkpoint"
	"github.com/weirflow/weir/checkpoint/store"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/scheduler/batch"
	"github.com/weirflow/weir/scheduler/fleet"
	"github.com/weirflow/weir/scheduler/job"
)

// ErrBatch is returned for a savepoint of a job in batch mode. Callers may use errors.Is.
var ErrBatch = errors.New("savepoints are not supported in batch mode: intermediate results are temporary files that are removed when the job ends")

// Stores gives access to the shuffle outputs of a batch job on each node.
type Stores interface {
	// Probe returns an error if a node's outputs cannot be read now.
	Probe(ctx context.Context, node string) error
	// Drop removes one output, and Clear all of the job's outputs on a node.
	Drop(ctx context.Context, o api.Output) error
	Clear(ctx context.Context, node string) error
	// List returns the job's outputs on a node.
	List(ctx context.Context, node string) ([]api.Output, error)
}

// BatchOptions configure a Batch.
type BatchOptions struct {
	Options
	Stores Stores
	// Journal records finished tasks, so that they need not run again after a coordinator failover. Default: none.
	Journal Journals
	// Target is the input size per task, in bytes, for chains without an explicit parallelism; see batch.Options.
	// Default 0: the plan's parallelism.
	Target int64
	// Task receives task events on the event loop. It must not block. Default: none.
	Task func(TaskEvent)
	// Waiting receives the reason why the job is waiting, and "" when the wait ends. It must not block.
	Waiting func(reason string)
}

// TaskEvent is an event in the life of a batch task.
type TaskEvent struct {
	// Kind is started, finished, failed, lost (the output is lost), again (the task is rerun) or found (a lost output
	// is available again). For a whole chain it is sized (its parallelism was chosen) or kept (tasks of an earlier run
	// are reused).
	Kind    string
	Task    flow.TaskID
	Alloc   api.AllocID
	Message string
}

// A task's attempt number is the job's attempt shifted by attemptBits, plus a counter, so it is unique across runs.
const attemptBits = api.BatchAttemptBits

// StagingOf returns the job attempt of a task attempt. The task's files are staged under that number.
func StagingOf(at flow.Attempt) flow.Attempt { return at >> attemptBits }

// attemptInRun returns a task attempt's number within its run, for messages.
func attemptInRun(at flow.Attempt) uint64 { return uint64(at) & (1<<attemptBits - 1) }

// Batch is the event loop that runs one job in batch mode. A [batch.Machine] schedules the tasks on the executors that
// have joined.
//
// Sinks commit once, after all tasks have finished, and only the output of each task's current attempt. Reruns
// therefore never duplicate output. The final manifest is the commit point: a later run that finds it only repeats the
// sinks' commit.
type Batch struct {
	opt        BatchOptions
	machine    *batch.Machine
	pub        *publisher
	claimed    Claimed
	finalEpoch flow.Epoch
	// claimAttempt is the attempt of the latest claim, and writeAttempt the one under which the final manifest may have
	// been written. manifestWritten is true once it is known to be in the commit log. Only publish uses them.
	claimAttempt, writeAttempt flow.Attempt
	manifestWritten            bool

	sources      map[flow.OperatorID]*batchSource
	executors    map[batch.Executor]*batchExecutor
	lastExecutor batch.Executor
	runs         map[flow.Attempt]batch.Deploy // task attempts that have not ended
	prepared     map[flow.Attempt][]checkpoint.Committable
	nodes        map[string]bool // nodes that may hold outputs
	probing      map[string]bool // nodes with a probe in progress
	journal      *journal        // nil if there is no journal
	resumable    bool            // another coordinator may resume the job, so its outputs and journal are kept
	state        job.State
	requestedEnd job.State // Stopped, Cancelled, or 0
	waiting      string
	end          *batch.End

	background sync.WaitGroup
	ctx        context.Context // of the background goroutines
	cancel     context.CancelFunc
	drops      chan api.Output

	inbox[func()]
}

type batchExecutor struct {
	w     api.Worker
	hello api.Hello
}

// NewBatch returns a scheduler for a plan in batch mode. Executors may join immediately.
func NewBatch(opt BatchOptions) (*Batch, error) {
	if opt.Patience == 0 {
		opt.Patience = 10 * time.Second
	}
	if opt.Task == nil {
		opt.Task = func(TaskEvent) {}
	}
	if opt.Waiting == nil {
		opt.Waiting = func(string) {}
	}
	opt.Listener = opt.Listener.And(nopListener)
	s := &Batch{opt: opt, executors: map[batch.Executor]*batchExecutor{}, runs: map[flow.Attempt]batch.Deploy{},
		prepared: map[flow.Attempt][]checkpoint.Committable{}, nodes: map[string]bool{}, probing: map[string]bool{},
		sources: map[flow.OperatorID]*batchSource{}, inbox: newInbox[func()](), drops: make(chan api.Output, maxDrops)}
	for i := range opt.Plan.Chains {
		if c := &opt.Plan.Chains[i]; len(c.Inputs) == 0 {
			src, err := newBatchSource(s, c)
			if err != nil {
				return nil, err
			}
			s.sources[c.Head().ID] = src
		}
	}
	_, err := newPublisher(&s.opt.Options, 1)
	return s, err
}

// maxDrops bounds the queue of outputs to remove. Outputs that do not fit are removed when the job ends.
const maxDrops = 4096

// Run runs the job until it ends; see Scheduler.Run.
func (s *Batch) Run(ctx context.Context) error {
	s.ctx, s.cancel = context.WithCancel(context.WithoutCancel(ctx))
	defer s.finish()
	stop := context.AfterFunc(ctx, s.Cancel)
	defer stop()
	done, err := s.prepare(ctx)
	if err != nil || done {
		s.resumable = err != nil // the state of the storage is unknown
		if ctx.Err() != nil {
			err = ErrCancelled
		}
		s.reportEnd(err)
		return err
	}
	s.background.Go(s.dropOutputs)
	for _, src := range s.sources {
		if !src.complete {
			s.background.Go(src.discover)
		}
	}
	s.setState(job.Deploying, nil)
	for s.end == nil {
		for _, f := range s.take() {
			f()
		}
		s.reportWaiting()
		if s.end == nil {
			<-s.wake
		}
	}
	err = nil
	switch {
	case s.end.Cause != nil:
		err = s.end.Cause
	case s.requestedEnd == job.Cancelled:
		err = ErrCancelled
	case s.requestedEnd == job.Stopped:
		err = ErrStopped
	}
	s.resumable = ctx.Err() != nil || errors.Is(err, store.ErrFenced)
	s.reportEnd(err)
	return err
}

// reportEnd reports the terminal state that corresponds to Run's result.
func (s *Batch) reportEnd(err error) {
	switch {
	case err == nil:
		s.setState(job.Finished, nil)
	case errors.Is(err, ErrStopped):
		s.setState(job.Stopped, nil)
	case errors.Is(err, ErrCancelled):
		s.setState(job.Cancelled, nil)
	default:
		s.setState(job.Failed, flow.FailureOf(err))
	}
}

// setState reports a change of the job's state.
func (s *Batch) setState(st job.State, cause *flow.Failure) {
	if s.state == st || s.state.Terminal() {
		return
	}
	s.state = st
	s.opt.Log.Debug("job", "state", st.String())
	s.opt.Listener.State(st, cause)
}

// reportWaiting reports whether the job is waiting for an executor.
func (s *Batch) reportWaiting() {
	reason := ""
	if s.end == nil && len(s.runs) == 0 && s.machine.Slots() == 0 {
		reason = "waiting for a slot: no executor is connected"
	}
	if reason != s.waiting {
		s.waiting = reason
		s.opt.Waiting(reason)
	}
}

// prepare claims the job's storage, if any. If an earlier run wrote the final manifest, prepare repeats the sinks'
// commit and returns done.
func (s *Batch) prepare(ctx context.Context) (done bool, err error) {
	claimed := Claimed{Attempt: 1}
	if s.opt.From != nil {
		return false, &flow.Failure{Domain: flow.DomainUser, Message: "a job in batch mode reads its input from the beginning and cannot start from a savepoint; run it in streaming mode"}
	}
	if s.opt.Storage != nil {
		if claimed, err = s.opt.Storage.Claim(ctx, 0, s.opt.Fresh); err != nil {
			return false, storageFailure("claiming the job", err)
		}
	}
	s.claimed, s.finalEpoch, s.claimAttempt = claimed, claimed.Newest+1, claimed.Attempt
	base := claimed.Attempt << attemptBits
	if s.pub, err = newPublisher(&s.opt.Options, base); err != nil {
		return false, err
	}
	s.pub.ctx, s.pub.cancel = context.WithCancel(ctx)
	s.pub.firstRun, s.pub.ephemeral = claimed.Manifest == nil, s.ephemeral()
	s.machine = s.newMachine()
	r := Restored{Attempt: claimed.Attempt, Sources: map[flow.OperatorID]RestoredSource{}}
	if m := claimed.Manifest; m != nil {
		if flow.BarrierKind(m.Kind) != flow.BarrierFinal {
			return false, &flow.Failure{Domain: flow.DomainUser, Message: errStreamed(m.Epoch).Error()}
		}
		err := s.pub.restoreStates(m.Sinks)
		if err == nil {
			err = s.pub.publish(checkpoint.CommitsOf(slices.Clone(m.Committables)))
		}
		if err == nil {
			err = s.pub.finalize(true)
		}
		if err != nil {
			return false, fmt.Errorf("retrying the commit of the final checkpoint %d: %w", m.Epoch, err)
		}
		r.Epoch = flow.Epoch(m.Epoch)
		r.Created = flow.Time(m.Created)
		r.Finished = true
		done = true
	}
	if err := s.pub.recover(s.finalEpoch - 1); err != nil {
		return false, err
	}
	if done {
		s.pub.discardUncommitted(len(claimed.Manifest.Committables) > 0)
	}
	s.opt.Listener.Restored(r)
	if !done && s.opt.Journal != nil {
		s.resume(ctx)
	}
	return done, nil
}

func (s *Batch) newMachine() *batch.Machine {
	return batch.New(s.opt.Plan, batch.Options{First: s.claimed.Attempt<<attemptBits + 1, Restart: s.opt.Restart, Target: s.opt.Target,
		Keep: s.opt.Journal != nil})
}

// finish stops the background goroutines, and removes the shuffle outputs and the journal.
func (s *Batch) finish() {
	s.cancel()
	if s.pub != nil {
		s.pub.cancel()
	}
	s.background.Wait()
	if s.pub != nil {
		if s.ephemeral() && !s.resumable && s.state != job.Finished {
			s.cleanUpSinks(context.WithoutCancel(s.ctx), false)
		}
		s.pub.close()
	}
	if s.opt.Stores == nil || s.resumable {
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(s.ctx), clearTimeout)
	defer cancel()
	var all sync.WaitGroup
	if s.opt.Journal != nil && s.claimed.Attempt > 0 {
		all.Go(func() {
			if err := s.opt.Journal.RemoveJournal(ctx, s.claimed.Attempt+1, 0); err != nil {
				s.opt.Log.Warn("removing the journal of the ended job", "err", err)
			}
		})
	}
	for node := range s.nodes {
		all.Go(func() {
			if err := s.opt.Stores.Clear(ctx, node); err != nil {
				s.opt.Log.Debug("removing shuffle outputs", "node", node, "err", err)
			}
		})
	}
	all.Wait()
}

// ephemeral reports whether the job has no stored state from which another process could resume it after a crash.
func (s *Batch) ephemeral() bool { return s.opt.Storage == nil && s.opt.Journal == nil }

// clearTimeout is how long an ended job waits for agents to remove its outputs. Agents eventually remove them anyway.
const clearTimeout = 2 * time.Second

// dropPause is how long removals skip an unresponsive agent, which would delay those on other agents. The skipped
// outputs are removed when the job ends.
const dropPause = time.Minute

// dropOutputs removes the outputs that are no longer needed.
func (s *Batch) dropOutputs() {
	pausedUntil := map[string]flow.Time{} // the end of each agent's dropPause
	for {
		select {
		case o := <-s.drops:
			if s.opt.Stores == nil || s.opt.Now() < pausedUntil[o.Node] {
				continue
			}
			if err := s.opt.Stores.Drop(s.ctx, o); err != nil && s.ctx.Err() == nil {
				pausedUntil[o.Node] = s.opt.Now().Add(dropPause)
				s.opt.Log.Debug("removing an output", "task", o.Edge.To, "node", o.Node, "err", err)
			}
		case <-s.ctx.Done():
			return
		}
	}
}

// Join adds an executor, and returns its id and the scheduler to which it reports.
func (s *Batch) Join(w api.Worker, h api.Hello) (fleet.ID, api.Scheduler) {
	r := &batchReports{s: s}
	s.inbox.mu.Lock()
	s.lastExecutor++
	r.id = s.lastExecutor
	s.inbox.mu.Unlock()
	s.post(func() {
		s.executors[r.id] = &batchExecutor{w, h}
		s.nodes[h.Store] = true
		s.opt.Log.Info("an executor has joined", "joined", h.Alloc, "node", h.Node, "slots", h.Slots)
		s.apply(s.machine.Join(r.id, batch.Node(h.Store), h.Slots))
		s.findLostOutputs(h.Store)
	})
	return fleet.ID(r.id), r
}

// Leave removes an executor. Its tasks are rescheduled on other executors.
func (s *Batch) Leave(id fleet.ID, why error) {
	s.post(func() {
		e := s.executors[batch.Executor(id)]
		if e == nil {
			return
		}
		delete(s.executors, batch.Executor(id))
		s.opt.Log.Warn("an executor was lost", "gone", e.hello.Alloc, "why", why)
		for at, d := range s.runs {
			if d.On == batch.Executor(id) {
				s.removeRun(at, false)
			}
		}
		f := &flow.Failure{Domain: flow.DomainExternal, Retryable: true, Cause: why,
			Message: fmt.Sprintf("executor %s on node %s was lost: %v", e.hello.Alloc, e.hello.Node, why)}
		s.apply(s.machine.Leave(batch.Executor(id), f))
		s.probe(e.hello.Store)
	})
}

// probe checks whether a node's outputs can still be read, so that a lost agent is detected before consumers of its
// outputs are started.
func (s *Batch) probe(node string) {
	if s.opt.Stores == nil || node == "" || s.probing[node] || s.end != nil {
		return
	}
	s.probing[node] = true
	s.background.Go(func() {
		err := s.opt.Stores.Probe(s.ctx, node)
		s.post(func() {
			delete(s.probing, node)
			if err == nil || s.ctx.Err() != nil || s.end != nil {
				return
			}
			s.listOtherNodes(node, func(available map[batch.Node][]batch.Source) {
				s.apply(s.machine.NodeLost(batch.Node(node), &flow.Failure{Domain: flow.DomainExternal, Retryable: true, Cause: err,
					Message: fmt.Sprintf("the agent at %s does not respond: %v", node, err)}, available))
			})
		})
	})
}

// Stop stops the sources. Input that was already read is processed and committed.
func (s *Batch) Stop() {
	s.post(func() {
		if s.requestedEnd != 0 || s.machine == nil || s.end != nil {
			return
		}
		s.requestedEnd = job.Stopped
		s.setState(job.Stopping, nil)
		s.journal = nil // a source that ends early must not be journaled as finished
		for _, src := range s.sources {
			src.stop()
		}
	})
}

// Cancel ends the job immediately.
func (s *Batch) Cancel() {
	s.post(func() {
		if s.machine == nil || s.end != nil {
			return
		}
		s.requestedEnd = job.Cancelled
		s.pub.stop()
		if s.state != job.Finishing {
			s.setState(job.Cancelling, nil)
			s.apply(s.machine.Fail(nil))
		}
	})
}

// Suspend cancels the job, because batch mode has no checkpoint to resume from.
func (s *Batch) Suspend(savepoint string) {
	if savepoint != "" {
		s.opt.Log.Error("the savepoint was aborted; the job keeps running", "savepoint", savepoint, "err", ErrBatch)
		return
	}
	s.Cancel()
}

// Savepoint returns ErrBatch.
func (s *Batch) Savepoint(context.Context, string) (flow.Epoch, error) { return 0, ErrBatch }

// SavepointAndHold returns ErrBatch.
func (s *Batch) SavepointAndHold(context.Context, string) (flow.Epoch, error) { return 0, ErrBatch }
