package scheduler

import (
	"context"
	"fmt"
	"time"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/checkpoint"
	"github.com/weirflow/weir/checkpoint/store"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/scheduler/batch"
	"github.com/weirflow/weir/scheduler/job"
)

// do does what the machine says.
func (s *Batch) do(acts []batch.Action) {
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
			s.note(batch.Entry{Again: &batch.Gone{Unit: a.Unit, Attempt: a.Attempt}})
			s.tell("again", a.Unit, a.Attempt, nil, fmt.Sprintf("task %s runs again after attempt %d: %s", a.Unit, try(a.Attempt), a.Why))
		case batch.Lost:
			s.tell("lost", a.Unit, a.Attempt, nil, fmt.Sprintf("the output of task %s (attempt %d) is lost: %s", a.Unit, try(a.Attempt), a.Why))
		case batch.Found:
			s.tell("found", a.Unit, a.Attempt, nil, fmt.Sprintf("the output of task %s (attempt %d) is available again, at %s", a.Unit, try(a.Attempt), a.Node))
		case batch.Sized:
			s.note(batch.Entry{Sized: &batch.Width{Chain: a.Chain, Ranges: a.Ranges}})
			s.tell("sized", flow.TaskID{Chain: a.Chain}, 0, nil, fmt.Sprintf("chain %s runs as %d of at most %d tasks, for %d bytes of input", a.Chain, a.Width, a.Max, a.Bytes))
		case batch.Wait:
			s.after(a.Delay, func() { s.do(s.machine.Due(a.Unit, a.Attempt)) })
		case batch.Commit:
			s.commit(a.After)
		case batch.End:
			s.end = &a
		}
	}
	if s.end == nil && s.state == job.Deploying && s.machine.Started() {
		s.become(job.Running, nil)
	}
}

// after has f run on the loop after a delay.
func (s *Batch) after(d time.Duration, f func()) {
	s.side.Go(func() {
		t := time.NewTimer(d)
		defer t.Stop()
		select {
		case <-t.C:
			s.post(f)
		case <-s.ctx.Done():
		}
	})
}

// tell tells what has happened to a task.
func (s *Batch) tell(kind string, id flow.TaskID, at flow.Attempt, on *batchExecutor, text string) {
	e := TaskEvent{Kind: kind, Task: id, Attempt: flow.Attempt(try(at)), Message: text}
	if on != nil {
		e.Alloc = on.hello.Alloc
		e.Node = on.hello.Node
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
	m := &api.Deploy{Job: string(s.opt.Job), Attempt: uint64(d.Attempt), Tasks: []api.Task{apiTask(d.Unit)}, Final: uint64(s.final),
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
	s.tell("started", d.Unit, d.Attempt, e, fmt.Sprintf("task %s runs%s (attempt %d)", d.Unit, where, try(d.Attempt)))
	if err := e.w.Deploy(m); err != nil {
		f := refused(err)
		s.post(func() { s.failed(d.Attempt, f) })
		return
	}
	if src := s.sources[flow.OperatorID(d.Unit.Chain)]; src != nil {
		src.begin(d.Unit.Subtask, d.Attempt)
	}
}

// gone forgets an attempt that has ended.
func (s *Batch) gone(at flow.Attempt, finished bool) {
	d, ok := s.runs[at]
	if !ok {
		return
	}
	delete(s.runs, at)
	if src := s.sources[flow.OperatorID(d.Unit.Chain)]; src != nil {
		src.gone(d.Unit.Subtask, at, finished)
	}
}

func (s *Batch) failed(at flow.Attempt, f *flow.Failure) {
	d, ok := s.runs[at]
	if !ok {
		return
	}
	if s.machine.Current(at) {
		s.tell("failed", d.Unit, at, s.executors[d.On], fmt.Sprintf("task %s (attempt %d) has failed: %s", d.Unit, try(at), f.Text()))
	}
	s.gone(at, false)
	s.do(s.machine.Failed(at, f))
}

// drop has the outputs of an attempt removed, in time.
func (s *Batch) drop(a batch.Drop) {
	c := s.opt.Plan.Chain(a.Unit.Chain)
	for i := range c.Outputs {
		select {
		case s.drops <- api.Output{Edge: apiEdge(c.Outputs[i].Edge), Producer: a.Unit.Subtask, Attempt: uint64(a.Attempt), Node: string(a.Node)}:
		default: // it goes with the job
		}
	}
}

// failJob ends the job because of a source's finding of input.
func (s *Batch) failJob(f *flow.Failure) {
	if s.end == nil {
		s.become(job.Failing, f)
		s.do(s.machine.Fail(f))
	}
}

// commit makes final what the attempts that count have prepared, beside the loop.
func (s *Batch) commit(after time.Duration) {
	s.become(job.Finishing, nil)
	var all []checkpoint.Committable
	for _, at := range s.machine.Finished() {
		all = append(all, s.prepared[at]...)
	}
	b := flow.Barrier{Epoch: s.final, Kind: flow.BarrierFinal}
	s.opt.Listener.Acknowledged(b, nil)
	s.side.Go(func() {
		t := time.NewTimer(after)
		defer t.Stop()
		var err error
		select {
		case <-t.C:
			err = s.publish(b, checkpoint.CommitsOf(all))
		case <-s.pub.ctx.Done():
			err = context.Cause(s.pub.ctx)
		}
		s.post(func() {
			switch {
			case err != nil && s.wish == job.Cancelled:
				s.do(s.machine.Fail(nil))
				return
			case err != nil:
				s.do(s.machine.CommitFailed(flow.FailureOf(err)))
				return
			case s.wish == job.Cancelled:
				s.wish = 0 // it was too late for that
			}
			s.opt.Listener.Committed(b)
			s.do(s.machine.Committed())
		})
	})
}

// publish writes the manifest, which is the commit, and has sinks publish. A repeat does
// no harm.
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
	if err := s.pub.end(true); err != nil {
		return err
	}
	again := opt.Storage != nil && len(m.Committables) > 0
	if again {
		done := published(m)
		done.Attempt, done.Epoch = uint64(s.writer), done.Epoch+1
		var err error
		if done.Sinks, err = s.pub.totals(); err == nil {
			err = opt.Storage.Commit(ctx, done)
		}
		again = err != nil
		if err != nil {
			opt.Log.Warn("recording that all output is committed", "epoch", b.Epoch, "err", err)
		}
	}
	s.clearUp(ctx, again)
	return nil
}

// persist puts the manifest into the log, once. After a try that has failed nobody knows whether
// it is there, and the storage takes no other: the next try claims the job again, which tells.
func (s *Batch) persist(ctx context.Context, m *checkpoint.Manifest) error {
	if s.written {
		return nil
	}
	if s.tried > 0 {
		// Not a later number: another process may have taken this one, and removed what is to be published.
		s.writer = s.tried + 1
		c, err := s.opt.Storage.Claim(ctx, s.writer, false)
		if err != nil {
			return err
		}
		if c.Newest >= s.final {
			if c.Manifest == nil || flow.Attempt(c.Manifest.Attempt) != s.tried {
				return fmt.Errorf("%w: checkpoint %d was written by another process", store.ErrFenced, c.Newest)
			}
			s.written = true
			return nil
		}
	}
	s.tried = s.writer
	m.Attempt = uint64(s.writer)
	err := s.opt.Storage.Commit(ctx, m)
	s.written = err == nil
	return err
}

// clearUp has sinks remove what tasks have left that were killed or ran again: s.pub would take them
// for those of a run to come, since their attempts have higher numbers.
func (s *Batch) clearUp(ctx context.Context, again bool) {
	after, err := newPublisher(&s.opt.Options, (s.claimed.Attempt+1)<<attemptBits-1)
	if err != nil {
		s.opt.Log.Warn("cleaning up the tasks' uncommitted output", "err", err)
		return
	}
	defer after.close()
	after.ctx = ctx
	after.forgets = s.forgets()
	after.clear(again)
}
