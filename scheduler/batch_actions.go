package scheduler

import (
	"context"
	"fmt"
	"time"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/checkpoint"
	"github.com/weirflow/weir/checkpoint/store"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/base/retry"
	"github.com/weirflow/weir/scheduler/batch"
	"github.com/weirflow/weir/scheduler/job"
)

// apply executes the actions of batch.Machine.
func (s *Batch) apply(acts []batch.Action) {
	for _, a := range acts {
		switch a := a.(type) {
		case batch.Deploy:
			s.deploy(a)
		case batch.Cancel:
			if e := s.executors[a.On]; e != nil {
				e.w.CancelTasks(&api.CancelTasks{Attempt: uint64(a.Attempt), Tasks: []api.Task{apiTask(a.Unit)}})
			}
		case batch.Drop:
			s.drop(a)
		case batch.Rerun:
			delete(s.prepared, a.Attempt)
			s.record(batch.Entry{Again: &batch.Gone{Unit: a.Unit, Attempt: a.Attempt}})
			s.emit("again", a.Unit, a.Attempt, nil, fmt.Sprintf("task %s runs again after attempt %d: %s", a.Unit, attemptInRun(a.Attempt), a.Why))
		case batch.Lost:
			s.emit("lost", a.Unit, a.Attempt, nil, fmt.Sprintf("the output of task %s (attempt %d) is lost: %s", a.Unit, attemptInRun(a.Attempt), a.Why))
		case batch.Found:
			s.emit("found", a.Unit, a.Attempt, nil, fmt.Sprintf("the output of task %s (attempt %d) is available again, at %s", a.Unit, attemptInRun(a.Attempt), a.Node))
		case batch.Sized:
			s.record(batch.Entry{Sized: &batch.Width{Chain: a.Chain, Ranges: a.Ranges}})
			s.emit("sized", flow.TaskID{Chain: a.Chain}, 0, nil, fmt.Sprintf("chain %s runs as %d of at most %d tasks, for %d bytes of input", a.Chain, a.Width, a.Max, a.Bytes))
		case batch.Wait:
			s.after(a.Delay, func() { s.apply(s.machine.Due(a.Unit, a.Attempt)) })
		case batch.Commit:
			s.commit(a.After)
		case batch.End:
			s.end = &a
		}
	}
	if s.end == nil && s.state == job.Deploying && s.machine.Started() {
		s.setState(job.Running, nil)
	}
}

// after runs f on the event loop after a delay.
func (s *Batch) after(d time.Duration, f func()) {
	s.background.Go(func() {
		if retry.Sleep(s.ctx, d) == nil {
			s.post(f)
		}
	})
}

// emit logs and reports a task event.
func (s *Batch) emit(kind string, id flow.TaskID, at flow.Attempt, on *batchExecutor, text string) {
	e := TaskEvent{Kind: kind, Task: id, Message: text}
	if on != nil {
		e.Alloc = on.hello.Alloc
	}
	s.opt.Log.Debug(text, "task", id, "attempt", at)
	s.opt.Task(e)
}

func apiEdge(e flow.EdgeID) api.Edge {
	return api.Edge{To: string(e.To), Port: int(e.Port), Index: e.Index}
}

func edgeID(e api.Edge) flow.EdgeID {
	return flow.EdgeID{To: flow.OperatorID(e.To), Port: flow.Port(e.Port), Index: e.Index}
}

func (s *Batch) deploy(d batch.Deploy) {
	m := &api.Deploy{Job: string(s.opt.Job), Attempt: uint64(d.Attempt), Tasks: []api.Task{apiTask(d.Unit)}, Final: uint64(s.finalEpoch),
		Parallelism: s.opt.Plan.Options.Parallelism, Width: d.Width}
	for _, in := range d.Inputs {
		m.Inputs = append(m.Inputs, api.Output{Edge: apiEdge(in.Edge), Producer: in.Producer, Attempt: uint64(in.Attempt), Node: string(in.Node),
			First: in.Part.First, End: in.Part.End})
	}
	s.runs[d.Attempt] = d
	e := s.executors[d.On]
	where := ""
	if e.hello.Node != "" {
		where = " on " + string(e.hello.Node)
	}
	s.emit("started", d.Unit, d.Attempt, e, fmt.Sprintf("task %s runs%s (attempt %d)", d.Unit, where, attemptInRun(d.Attempt)))
	if err := e.w.Deploy(m); err != nil {
		f := startFailure(err)
		s.post(func() { s.failed(d.Attempt, f) })
		return
	}
	if src := s.sources[flow.OperatorID(d.Unit.Chain)]; src != nil {
		src.begin(d.Unit.Subtask, d.Attempt)
	}
}

// removeRun removes a task attempt that has ended.
func (s *Batch) removeRun(at flow.Attempt, finished bool) {
	d, ok := s.runs[at]
	if !ok {
		return
	}
	delete(s.runs, at)
	if src := s.sources[flow.OperatorID(d.Unit.Chain)]; src != nil {
		src.end(d.Unit.Subtask, at, finished)
	}
}

func (s *Batch) failed(at flow.Attempt, f *flow.Failure) {
	d, ok := s.runs[at]
	if !ok {
		return
	}
	if s.machine.Current(at) {
		s.emit("failed", d.Unit, at, s.executors[d.On], fmt.Sprintf("task %s (attempt %d) has failed: %s", d.Unit, attemptInRun(at), f.Text()))
	}
	s.removeRun(at, false)
	s.apply(s.machine.Failed(at, f))
}

// drop queues the removal of an attempt's outputs.
func (s *Batch) drop(a batch.Drop) {
	c := s.opt.Plan.Chain(a.Unit.Chain)
	for i := range c.Outputs {
		select {
		case s.drops <- api.Output{Edge: apiEdge(c.Outputs[i].Edge), Producer: a.Unit.Subtask, Attempt: uint64(a.Attempt), Node: string(a.Node)}:
		default: // removed when the job ends
		}
	}
}

// failJob fails the job after an error in split discovery.
func (s *Batch) failJob(f *flow.Failure) {
	if s.end == nil {
		s.setState(job.Failing, f)
		s.apply(s.machine.Fail(f))
	}
}

// commit commits, in the background, the output that the finished attempts have pre-committed.
func (s *Batch) commit(after time.Duration) {
	s.setState(job.Finishing, nil)
	var all []checkpoint.Committable
	for _, at := range s.machine.Finished() {
		all = append(all, s.prepared[at]...)
	}
	b := flow.Barrier{Epoch: s.finalEpoch, Kind: flow.BarrierFinal}
	s.opt.Listener.Acknowledged(b, nil)
	s.background.Go(func() {
		err := retry.Sleep(s.pub.ctx, after)
		if err == nil {
			err = s.publish(b, checkpoint.CommitsOf(all))
		}
		s.post(func() {
			switch {
			case err != nil && s.requestedEnd == job.Cancelled:
				s.apply(s.machine.Fail(nil))
				return
			case err != nil:
				s.apply(s.machine.CommitFailed(flow.FailureOf(err)))
				return
			case s.requestedEnd == job.Cancelled:
				s.requestedEnd = 0 // the cancellation came after the commit
			}
			s.opt.Listener.Committed(b)
			s.apply(s.machine.Committed())
		})
	})
}

// publish writes the manifest, which is the commit point, and then commits the sinks. It is idempotent.
func (s *Batch) publish(b flow.Barrier, ops []checkpoint.OperatorCommit) error {
	ctx, opt := s.pub.ctx, &s.opt
	m := &checkpoint.Manifest{
		Job: string(opt.Job), Epoch: uint64(b.Epoch), Kind: uint8(b.Kind),
		Created: int64(opt.Now()), Engine: opt.Engine, MaxParallelism: opt.Plan.MaxParallelism, Graph: opt.Graph,
	}
	for _, o := range ops {
		m.Committables = append(m.Committables, o.Committables...)
	}
	if opt.Storage != nil {
		if err := storageFailure("writing the manifest", s.persist(ctx, m)); err != nil {
			return err
		}
	}
	if err := s.pub.publish(ops); err != nil {
		return err
	}
	if err := s.pub.finalize(true); err != nil {
		return err
	}
	republish := opt.Storage != nil && len(m.Committables) > 0
	if republish {
		done := published(m)
		done.Attempt, done.Epoch = uint64(s.claimAttempt), done.Epoch+1
		var err error
		if done.Sinks, err = s.pub.committerStates(); err == nil {
			err = opt.Storage.Commit(ctx, done)
		}
		republish = err != nil
		if err != nil {
			opt.Log.Warn("recording that all output is committed", "epoch", b.Epoch, "err", err)
		}
	}
	s.cleanUpSinks(ctx, republish)
	return nil
}

// persist writes the manifest to the commit log exactly once. After a failed write the outcome is unknown, and the
// storage accepts no further write under that attempt. The retry therefore claims the job again, which shows whether
// the manifest is there.
func (s *Batch) persist(ctx context.Context, m *checkpoint.Manifest) error {
	if s.manifestWritten {
		return nil
	}
	if s.writeAttempt > 0 {
		// Claim exactly the next attempt: another process may have claimed it, and removed the output to publish.
		s.claimAttempt = s.writeAttempt + 1
		c, err := s.opt.Storage.Claim(ctx, s.claimAttempt, false)
		if err != nil {
			return err
		}
		if c.Newest >= s.finalEpoch {
			if c.Manifest == nil || flow.Attempt(c.Manifest.Attempt) != s.writeAttempt {
				return fmt.Errorf("%w: checkpoint %d was written by another process", store.ErrFenced, c.Newest)
			}
			s.manifestWritten = true
			return nil
		}
	}
	s.writeAttempt = s.claimAttempt
	m.Attempt = uint64(s.claimAttempt)
	err := s.opt.Storage.Commit(ctx, m)
	s.manifestWritten = err == nil
	return err
}

// cleanUpSinks removes the uncommitted output of killed and superseded task attempts. It needs its own publisher: the
// attempt number of s.pub is lower than theirs, so its committers would attribute that output to a future run.
func (s *Batch) cleanUpSinks(ctx context.Context, republish bool) {
	after, err := newPublisher(&s.opt.Options, (s.claimed.Attempt+1)<<attemptBits-1)
	if err != nil {
		s.opt.Log.Warn("cleaning up the tasks' uncommitted output", "err", err)
		return
	}
	defer after.close()
	after.ctx = ctx
	after.ephemeral = s.ephemeral()
	after.discardUncommitted(republish)
}
