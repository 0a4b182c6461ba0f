// Package worker runs the tasks that a scheduler deploys: it connects them with exchanges, starts a goroutine for each,
// and relays messages in both directions.
//
// A Worker serves one plan. In an executor, the user's program builds that plan locally; messages refer to chains and
// operators by ID.
//
// Invariants:
//
//  1. A message for any attempt other than the deployed one is ignored.
//  2. The tasks of one attempt have ended before those of the next are created.
//  3. Every started task reports exactly one final TaskState: Finished, Failed or Cancelled. Wait returns after the
//     last of these reports.
package worker

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"runtime/pprof"
	"slices"
	"sync"
	"time"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/checkpoint"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/internal/engine/queryable"
	"github.com/weirflow/weir/obs"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/runtime/task"
	"github.com/weirflow/weir/shuffle/wire"
	"github.com/weirflow/weir/state"
)

// Options configure a Worker.
type Options struct {
	Plan      *graph.Plan
	Scheduler api.Scheduler
	// State creates the empty store of one task, which the worker then restores. It is called on the task's goroutine.
	State func(id flow.TaskID, maxParallelism int, groups flow.KeyGroupRange) (state.Store, error)
	// Storage stores the tasks' snapshots. Nil: nothing is saved.
	Storage Storage
	// Staging stores the uncommitted files of an attempt's sinks. Nil: sinks that stage files fail.
	Staging func(flow.Attempt) operator.Staging
	// AlignTimeout is how long barrier alignment may take before a checkpoint becomes unaligned; 0 means never.
	AlignTimeout time.Duration
	// Stuck and CancelTimeout are passed to the tasks of streaming jobs; see task.Config.
	Stuck         func(error)
	CancelTimeout time.Duration
	// Hashes adds checksums to the record counts.
	Hashes bool
	// BatchSize is the number of records after which a batch is sent. It must be at least 1.
	BatchSize int
	// Credit is the number of bytes that each partition may hold. Default
	// shuffle.DefaultCredit.
	Credit int
	// Endpoint is the transport to tasks in other processes. Nil: all tasks of an attempt run in this process.
	Endpoint *wire.Endpoint
	// Outputs are for plans in batch mode: see Batch.
	Outputs  *Outputs
	Registry *obs.Registry
	Log      *slog.Logger
	Now      func() flow.Time
	// Seed randomises the order in which tasks read their inputs, for tests; 0 disables that.
	Seed uint64
	// Batch holds the resources of each task's operators in batch mode.
	Batch operator.Batch
}

// Worker implements api.Worker for streaming jobs. Its methods may be called from any goroutine.
//
// It guarantees that at most one attempt runs in it, because successive attempts use the same state directories.
// Attempt numbers only increase, and each message carries one, so a delayed message cannot affect the tasks of a later
// attempt. A deployment starts either all of its tasks or none.
type Worker struct {
	opt  Options
	ctx  context.Context
	done sync.WaitGroup

	mu struct {
		sync.Mutex
		attempt flow.Attempt
		tasks   map[flow.TaskID]*task.Task
		order   []*task.Task
		active  int // tasks that have not ended
		remote  remote
		running *queryable.Running // the deployment, for state queries
	}
}

// Storage stores the snapshots of a job's tasks; see [Stored].
type Storage interface {
	// Snapshots returns the snapshot store of a task in an attempt. At the first snapshot, it calls base for the stored
	// files that the task's keyed state reuses, under the names by which the state links them.
	Snapshots(id flow.TaskID, at flow.Attempt, base func() []checkpoint.File) task.Snapshots
	// Files opens the files of a snapshot.
	Files(files []checkpoint.File) state.SavedFiles
	// Committed reports that a checkpoint of the job is committed.
	Committed(e flow.Epoch)
}

// New creates a worker whose tasks are cancelled when ctx ends.
func New(ctx context.Context, opt Options) *Worker {
	if opt.Registry != nil && opt.Plan != nil {
		opt.Registry.SetCounters(opt.Plan.Graph.Counters)
	}
	return &Worker{opt: opt, ctx: ctx}
}

// Running returns the tasks whose state can be queried, or nil if none is running.
func (w *Worker) Running() *queryable.Running {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.mu.active == 0 {
		return nil
	}
	return w.mu.running
}

// Wait returns when all tasks have ended.
func (w *Worker) Wait() { w.done.Wait() }

// Deploy creates, connects and starts all tasks of an attempt. The tasks of the previous attempt must have ended,
// because the new ones take over their resources, such as directories.
func (w *Worker) Deploy(m *api.Deploy) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if at := w.mu.attempt; flow.Attempt(m.Attempt) <= at {
		return fmt.Errorf("worker: attempt %d is already deployed; %d is not newer", at, m.Attempt)
	}
	if n := w.mu.active; n > 0 {
		return fmt.Errorf("worker: attempt %d cannot be deployed: %d tasks of attempt %d have not ended", m.Attempt, n, w.mu.attempt)
	}
	b := &builder{w: w, job: flow.JobID(m.Job), attempt: flow.Attempt(m.Attempt), restored: flow.Epoch(m.Epoch), clock: flow.Time(m.Clock), ends: map[endID]consumerEnd{}}
	for _, sink := range m.Resync {
		b.resync = append(b.resync, flow.OperatorID(sink))
	}
	if err := b.build(m); err != nil {
		b.abandon()
		return fmt.Errorf("deploy: %w", err)
	}
	if w.opt.AlignTimeout > 0 && transactional(w.opt.Plan) {
		w.opt.Log.Warn("the alignment timeout is ignored: checkpoints stay aligned so that they contain whole source transactions")
	}
	w.mu.attempt, w.mu.tasks, w.mu.order = b.attempt, map[flow.TaskID]*task.Task{}, b.tasks
	w.mu.active = len(b.tasks)
	w.mu.remote = b.remote
	w.mu.running = &queryable.Running{Attempt: b.attempt, Plan: w.opt.Plan, Tasks: map[flow.TaskID]queryable.Task{}, Places: b.remote.addresses}
	for _, t := range b.tasks {
		w.mu.tasks[t.ID()], w.mu.running.Tasks[t.ID()] = t, t
	}
	for _, t := range b.tasks {
		w.done.Add(1)
		go w.run(b.attempt, t)
	}
	return nil
}

func (w *Worker) run(attempt flow.Attempt, t *task.Task) {
	defer w.done.Done()
	var err error
	// The labels identify the task in profiles. Goroutines that the task starts inherit them.
	pprof.Do(w.ctx, t.Labels(), func(context.Context) { err = t.Run() })
	w.mu.Lock()
	w.mu.active--
	var over remote
	if w.mu.active == 0 {
		over, w.mu.remote = w.mu.remote, remote{}
	}
	w.mu.Unlock()
	over.close()
	w.opt.Scheduler.TaskState(finalState(attempt, t.ID(), err))
}

// finalState returns the message that reports a task's end.
func finalState(attempt flow.Attempt, id flow.TaskID, err error) *api.TaskState {
	m := &api.TaskState{Attempt: uint64(attempt), Task: apiTask(id)}
	var f *flow.Failure
	switch {
	case err == nil:
		m.State = api.Finished
	case errors.As(err, &f):
		m.State = api.Failed
		m.Failure = &api.Failure{Operator: string(f.Operator), Name: f.Name, Domain: uint8(f.Domain), Retryable: f.Retryable,
			Message: f.Text(), Record: f.Record, Position: f.Position, Stack: f.Stack, Cause: f.Cause,
			Explanation: apiExplanation(f.ExplainText())}
	default:
		m.State = api.Cancelled
	}
	return m
}

// apiExplanation converts the structure of a failure for the scheduler. It returns nil if there is only a message.
func apiExplanation(e flow.Explanation) *api.Explanation {
	if e.Code == "" && !slices.ContainsFunc(e.Parts, func(p flow.Part) bool { return p.Kind != flow.PartMessage }) {
		return nil
	}
	m := &api.Explanation{Code: string(e.Code)}
	for _, p := range e.Parts {
		m.Parts = append(m.Parts, api.Part{Kind: uint8(p.Kind), Text: p.Text,
			Before: p.Remedy.Before, Action: string(p.Remedy.Action), Option: p.Remedy.Option, After: p.Remedy.After})
	}
	return m
}

func apiTask(id flow.TaskID) api.Task { return api.Task{Chain: string(id.Chain), Subtask: id.Subtask} }

func taskID(t api.Task) flow.TaskID {
	return flow.TaskID{Chain: flow.ChainID(t.Chain), Subtask: t.Subtask}
}

// withTask calls f with a task, if the attempt is the deployed one.
func (w *Worker) withTask(attempt uint64, id api.Task, f func(*task.Task)) {
	w.mu.Lock()
	var t *task.Task
	if flow.Attempt(attempt) == w.mu.attempt {
		t = w.mu.tasks[taskID(id)]
	}
	w.mu.Unlock()
	if t != nil {
		f(t)
	}
}

// withTasks calls f with each named task, or with all tasks if ids is nil.
func (w *Worker) withTasks(attempt uint64, ids []api.Task, f func(*task.Task)) {
	if ids != nil {
		for _, id := range ids {
			w.withTask(attempt, id, f)
		}
		return
	}
	w.mu.Lock()
	var tasks []*task.Task
	if flow.Attempt(attempt) == w.mu.attempt {
		tasks = w.mu.order
	}
	w.mu.Unlock()
	for _, t := range tasks {
		f(t)
	}
}

// InjectBarrier starts a checkpoint at source tasks.
func (w *Worker) InjectBarrier(m *api.InjectBarrier) {
	b := flow.Barrier{Epoch: flow.Epoch(m.Epoch), Kind: flow.BarrierKind(m.Kind), Clock: flow.Time(m.Clock)}
	w.withTasks(m.Attempt, m.Tasks, func(t *task.Task) {
		if m.Hold {
			t.Hold(b)
		} else {
			t.InjectBarrier(b)
		}
	})
}

// AbortEpoch aborts a checkpoint in all tasks.
func (w *Worker) AbortEpoch(m *api.AbortEpoch) {
	w.withTasks(m.Attempt, nil, func(t *task.Task) { t.AbortEpoch(flow.Epoch(m.Epoch)) })
}

// Committed notifies all tasks that a checkpoint is committed.
func (w *Worker) Committed(m *api.Committed) {
	w.withTasks(m.Attempt, nil, func(t *task.Task) { t.Committed(flow.Epoch(m.Epoch)) })
	if w.opt.Storage != nil {
		w.opt.Storage.Committed(flow.Epoch(m.Epoch))
	}
}

// AddSplits assigns splits to a source subtask.
func (w *Worker) AddSplits(m *api.AddSplits) {
	splits := splitsOf(m)
	w.withTask(m.Attempt, m.Task, func(t *task.Task) { t.AddSplits(splits) })
}

func splitsOf(m *api.AddSplits) []operator.Split {
	splits := make([]operator.Split, len(m.Splits))
	for i, s := range m.Splits {
		splits[i] = operator.Split{ID: s.ID, Data: s.Data, Size: s.Size, Reached: flow.Time(s.Reached)}
	}
	return splits
}

// NoMoreSplits tells a source subtask that it gets no more splits.
func (w *Worker) NoMoreSplits(m *api.NoMoreSplits) {
	w.withTask(m.Attempt, m.Task, (*task.Task).NoMoreSplits)
}

// NoSplitYet tells a source subtask that no split is available now.
func (w *Worker) NoSplitYet(m *api.NoSplitYet) {
	w.withTask(m.Attempt, m.Task, func(t *task.Task) { t.NoSplitYet(flow.Time(m.Reached)) })
}

// Align sends the minimum watermark of an alignment group to all tasks. Only the sources in that group act on it.
func (w *Worker) Align(m *api.Align) {
	w.withTasks(m.Attempt, nil, func(t *task.Task) { t.Align(m.Group, flow.Time(m.Time)) })
}

// StopSources stops all sources early.
func (w *Worker) StopSources(m *api.StopSources) {
	w.withTasks(m.Attempt, nil, (*task.Task).StopSource)
}

// FinishTasks ends tasks gracefully.
func (w *Worker) FinishTasks(m *api.FinishTasks) {
	w.withTasks(m.Attempt, m.Tasks, (*task.Task).Finish)
}

// CancelTasks ends tasks immediately.
func (w *Worker) CancelTasks(m *api.CancelTasks) {
	w.withTasks(m.Attempt, m.Tasks, (*task.Task).Cancel)
}

// listener forwards a task's events to the scheduler.
func (w *Worker) listener(attempt uint64, id flow.TaskID, read *restoreStats) task.Listener {
	s, at := w.opt.Scheduler, apiTask(id)
	state := func(st api.State) func() {
		return func() { s.TaskState(&api.TaskState{Attempt: attempt, Task: at, State: st}) }
	}
	return task.Listener{
		Running: func() {
			s.TaskState(&api.TaskState{Attempt: attempt, Task: at, State: api.Running, Restored: read.bytes()})
		},
		Drained: state(api.Drained),
		Ack: func(e flow.Epoch, prepared []checkpoint.Committable, snapshot *checkpoint.TaskSnapshot) {
			m := &api.Ack{Attempt: attempt, Task: at, Epoch: uint64(e)}
			for _, p := range prepared {
				m.Prepared = append(m.Prepared, apiPrepared(&p))
			}
			if snapshot != nil {
				m.Snapshot = checkpoint.AppendTaskSnapshot(nil, snapshot)
			}
			s.Ack(m)
		},
		Decline: func(e flow.Epoch, reason error) {
			s.Decline(&api.Decline{Attempt: attempt, Task: at, Epoch: uint64(e), Reason: reason.Error(), Code: string(flow.CodeOf(reason))})
		},
		Defer: func(e flow.Epoch) {
			s.Decline(&api.Decline{Attempt: attempt, Task: at, Epoch: uint64(e), Deferred: true})
		},
		RequestSplit: func(op flow.OperatorID) {
			s.RequestSplit(&api.RequestSplit{Attempt: attempt, Task: at, Operator: string(op)})
		},
		FinishedSplit: func(op flow.OperatorID, split string) {
			s.FinishedSplit(&api.FinishedSplit{Attempt: attempt, Task: at, Operator: string(op), Split: split})
		},
		SourceWatermark: func(op flow.OperatorID, group string, t flow.Time) {
			s.SourceWatermark(&api.SourceWatermark{Attempt: attempt, Task: at, Operator: string(op), Group: group, Time: int64(t)})
		},
		Settle: func(clock flow.Time) { s.Settle(&api.Settle{Attempt: attempt, Task: at, Clock: int64(clock)}) },
	}
}

func apiPrepared(p *checkpoint.Committable) api.Prepared {
	m := api.Prepared{Operator: string(p.Operator), Epoch: uint64(p.Epoch), Data: p.Data, Records: p.Records}
	for _, f := range p.Files {
		m.Files = append(m.Files, api.File{Name: f.Name, Blob: f.Blob, Size: f.Size, CRC: f.CRC})
	}
	return m
}

// rand returns a task's random source, or nil if there is no seed.
func (w *Worker) rand(n int) *rand.Rand {
	if w.opt.Seed == 0 {
		return nil
	}
	return rand.New(rand.NewPCG(w.opt.Seed, uint64(n)))
}
