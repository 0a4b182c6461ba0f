package worker

import (
	"context"
	"errors"
	"fmt"
	"io"
	"runtime/pprof"
	"sync"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/checkpoint"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/runtime/task"
	"github.com/weirflow/weir/shuffle/spill"
)

// Outputs configures the blocking exchanges of a job in batch mode.
type Outputs struct {
	FS   vfs.FS
	Host spill.Host
	// Job is the job's name for Host and Opener. It may differ from the tasks' job ID, which stays the same wherever the
	// job runs.
	Job flow.JobID
	// Opener returns the opener for the outputs on a node; "" is this process.
	Opener func(node string) spill.Opener
	// Options apply to every output, except for the number of sub-partitions.
	Options spill.Options
}

// Batch is the worker for batch mode. Each task is deployed separately, as its own attempt, and several run at a time.
// It implements api.Worker, but ignores checkpoint messages: a task ends with the final barrier that its deployment
// names.
type Batch struct {
	w  *Worker
	mu struct {
		sync.Mutex
		tasks map[flow.Attempt]*batchTask
	}
}

// NewBatch creates a worker whose tasks are cancelled when ctx ends. opt.Outputs must be set.
func NewBatch(ctx context.Context, opt Options) *Batch {
	b := &Batch{w: New(ctx, opt)}
	b.mu.tasks = map[flow.Attempt]*batchTask{}
	return b
}

// Wait returns when all tasks have ended.
func (b *Batch) Wait() { b.w.Wait() }

// Deploy starts a task. The task is built in the background, because that needs disk I/O, so a build error is reported
// as its final state.
func (b *Batch) Deploy(m *api.Deploy) error {
	if len(m.Tasks) != 1 || m.Final == 0 {
		return fmt.Errorf("worker: attempt %d has %d tasks and final checkpoint %d, but batch mode deploys one task at a time, with its final checkpoint: "+
			"the coordinator may be running a different program", m.Attempt, len(m.Tasks), m.Final)
	}
	u := &batchTask{b: b, m: m, attempt: flow.Attempt(m.Attempt), id: taskID(m.Tasks[0])}
	u.ctx, u.cancel = context.WithCancel(b.w.ctx)
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.mu.tasks[u.attempt] != nil {
		u.cancel()
		return fmt.Errorf("worker: attempt %d is already deployed", m.Attempt)
	}
	b.mu.tasks[u.attempt] = u
	b.w.done.Add(1)
	go u.run()
	return nil
}

// withTask calls f with the task of an attempt, once the task is built.
func (b *Batch) withTask(attempt uint64, f func(*task.Task)) {
	b.mu.Lock()
	u := b.mu.tasks[flow.Attempt(attempt)]
	b.mu.Unlock()
	if u != nil {
		u.send(f)
	}
}

// InjectBarrier does nothing: a source gets its final barrier when it ends.
func (b *Batch) InjectBarrier(*api.InjectBarrier) {}

// AbortEpoch does nothing.
func (b *Batch) AbortEpoch(*api.AbortEpoch) {}

// Committed does nothing: the tasks have ended before the commit.
func (b *Batch) Committed(*api.Committed) {}

// AddSplits assigns splits to a source subtask.
func (b *Batch) AddSplits(m *api.AddSplits) {
	splits := splitsOf(m)
	b.withTask(m.Attempt, func(t *task.Task) { t.AddSplits(splits) })
}

// NoMoreSplits tells a source subtask that it gets no more splits.
func (b *Batch) NoMoreSplits(m *api.NoMoreSplits) { b.withTask(m.Attempt, (*task.Task).NoMoreSplits) }

// NoSplitYet tells a source subtask that no split is available now.
func (b *Batch) NoSplitYet(m *api.NoSplitYet) {
	b.withTask(m.Attempt, func(t *task.Task) { t.NoSplitYet(flow.Time(m.Reached)) })
}

// Align does nothing: the sources of an alignment group may not run at the same time.
func (b *Batch) Align(*api.Align) {}

// StopSources stops the source of an attempt early.
func (b *Batch) StopSources(m *api.StopSources) { b.withTask(m.Attempt, (*task.Task).StopSource) }

// FinishTasks does nothing: a task finishes when it has handled its final barrier.
func (b *Batch) FinishTasks(*api.FinishTasks) {}

// CancelTasks cancels the task of an attempt.
func (b *Batch) CancelTasks(m *api.CancelTasks) {
	b.mu.Lock()
	u := b.mu.tasks[flow.Attempt(m.Attempt)]
	b.mu.Unlock()
	if u != nil {
		u.cancel()
	}
}

var _ api.Worker = (*Batch)(nil)

// batchTask is one deployed task in batch mode.
type batchTask struct {
	b       *Batch
	m       *api.Deploy
	id      flow.TaskID
	attempt flow.Attempt
	ctx     context.Context
	cancel  context.CancelFunc
	feeds   []*spill.Reader
	outputs []output

	mu      sync.Mutex
	task    *task.Task               // nil until it is built
	early   []func(*task.Task)       // messages that arrived before the task was built
	feedErr error                    // the first error of a feed
	inputs  map[spill.ID]storedInput // the location of each input
}

// output is the task's result partition for one edge.
type output struct {
	edge    flow.EdgeID
	written *spill.Output
}

// storedInput is an upstream output that the task reads.
type storedInput struct {
	from   spill.Opener
	output api.Output
}

func (u *batchTask) send(f func(*task.Task)) {
	u.mu.Lock()
	t := u.task
	if t == nil {
		u.early = append(u.early, f)
	}
	u.mu.Unlock()
	if t != nil {
		f(t)
	}
}

// built delivers the queued messages in order, and lets later ones go directly to the task.
func (u *batchTask) built(t *task.Task) {
	for {
		u.mu.Lock()
		early := u.early
		u.early = nil
		if len(early) == 0 {
			u.task = t
			u.mu.Unlock()
			return
		}
		u.mu.Unlock()
		for _, f := range early {
			f(t)
		}
	}
}

func (u *batchTask) run() {
	defer u.b.w.done.Done()
	defer u.cancel()
	outputs, err := u.work()
	for _, o := range u.outputs {
		o.written.Abort() // has no effect on a finished output
	}
	m := finalState(u.attempt, u.id, err)
	m.Outputs = outputs
	u.mu.Lock()
	if id, lost := spill.IsLost(u.feedErr); lost && err != nil {
		m.State = api.Failed
		m.Failure = &api.Failure{Domain: uint8(flow.DomainExternal), Retryable: true, Message: u.feedErr.Error(), Cause: u.feedErr}
		if !errors.Is(u.feedErr, spill.ErrInterrupted) {
			m.Failure.Lost = &api.Lost{Output: u.inputs[id].output, Gone: errors.Is(u.feedErr, spill.ErrUnreachable)}
		}
	}
	u.mu.Unlock()
	u.b.mu.Lock()
	delete(u.b.mu.tasks, u.attempt)
	u.b.mu.Unlock()
	u.b.w.opt.Scheduler.TaskState(m)
}

// work builds the task, runs it together with its feeds, and finishes its outputs.
func (u *batchTask) work() ([]api.Output, error) {
	t, err := u.build()
	if err != nil {
		if u.ctx.Err() != nil {
			return nil, u.ctx.Err()
		}
		return nil, externalFailure(err)
	}
	defer context.AfterFunc(u.ctx, t.Cancel)()
	u.built(t)
	ctx, stop := context.WithCancel(u.ctx)
	defer stop()
	var feeding sync.WaitGroup
	barrier := flow.Barrier{Epoch: flow.Epoch(u.m.Final), Kind: flow.BarrierFinal}
	for _, f := range u.feeds {
		feeding.Go(func() {
			if err := f.Run(ctx, barrier); err != nil && ctx.Err() == nil {
				u.mu.Lock()
				if u.feedErr == nil {
					u.feedErr = err
				}
				u.mu.Unlock()
				t.Cancel()
			}
		})
	}
	pprof.Do(u.ctx, t.Labels(), func(context.Context) { err = t.Run() })
	stop()
	feeding.Wait()
	if err != nil {
		return nil, err
	}
	return u.finish()
}

// finish makes the outputs readable for consumers.
func (u *batchTask) finish() (all []api.Output, err error) {
	for _, o := range u.outputs {
		s, err := o.written.Finish()
		if err != nil {
			return nil, externalFailure(fmt.Errorf("finishing its shuffle output: %w", err))
		}
		all = append(all, api.Output{Edge: apiEdge(o.edge), Producer: u.id.Subtask, Attempt: uint64(u.attempt), Records: s.Records, Bytes: s.FileBytes,
			Sizes: spill.Sizes([]spill.Summary{s})})
	}
	return all, nil
}

// externalFailure converts an error of a disk or an agent to a retryable failure.
func externalFailure(err error) error {
	if f, ok := errors.AsType[*flow.Failure](err); ok {
		return f
	}
	return &flow.Failure{Domain: flow.DomainExternal, Retryable: true, Message: err.Error(), Cause: err}
}

// listener extends the worker's listener: a drained source gets its final barrier, and a task that has acknowledged
// that barrier is finished.
func (u *batchTask) listener() task.Listener {
	l := u.b.w.listener(uint64(u.attempt), u.id, &restoreStats{})
	drained, ack := l.Drained, l.Ack
	l.Drained = func() {
		drained()
		if len(u.feeds) == 0 {
			b := flow.Barrier{Epoch: flow.Epoch(u.m.Final), Kind: flow.BarrierFinal}
			u.send(func(t *task.Task) { t.InjectBarrier(b) })
		}
	}
	l.Ack = func(e flow.Epoch, prepared []checkpoint.Committable, s *checkpoint.TaskSnapshot) {
		ack(e, prepared, s)
		u.send((*task.Task).Finish)
	}
	return l
}

// OpenRange opens an input on the node that stores it.
func (u *batchTask) OpenRange(ctx context.Context, id spill.ID, r spill.Range) (io.ReadCloser, error) {
	in, ok := u.inputs[id]
	if !ok {
		return nil, fmt.Errorf("worker: %w: %s is not an input of %s", spill.ErrUnknown, id, u.id)
	}
	return in.from.OpenRange(ctx, id, r)
}
