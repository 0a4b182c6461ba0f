package scheduler

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/checkpoint"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/scheduler/job"
)

// ErrNoStorage is returned for a request that needs checkpoints if the job stores none. Callers may use errors.Is.
var ErrNoStorage = errors.New("the job takes no checkpoints: set a state directory for it")

// ErrOver is returned for a request to a job that has ended. Callers may use errors.Is.
var ErrOver = errors.New("the job has ended")

// epochRequests holds the pending savepoint and suspend requests. Only the event loop uses it.
type epochRequests struct {
	savepoints []*savepointRequest
	// suspend is the first epoch whose commit suspends the job, or 0.
	suspend flow.Epoch
	// stopSavepoint is the epoch of a completed stop-with-savepoint, or 0. No later checkpoint is committed. Sources
	// are paused after its barrier, but processing-time timers still fire, and they fire again in a job that starts
	// from the savepoint.
	stopSavepoint flow.Epoch
}

// savepointRequest is a savepoint that a caller is waiting for.
type savepointRequest struct {
	dest string
	// from is the lowest epoch that satisfies the request, or 0 until a savepoint is triggered.
	from  flow.Epoch
	tries int
	// stop is true for a stop-with-savepoint.
	stop bool
	// pausedAt is the latest epoch whose barrier paused the sources for this request.
	pausedAt flow.Epoch
	reply    func(flow.Epoch, error)
}

// savepointTries is the number of aborted checkpoints after which a savepoint request fails.
const savepointTries = 3

// Savepoint takes a savepoint and returns when it has been copied to dest. The job keeps running.
func (s *Scheduler) Savepoint(ctx context.Context, dest string) (flow.Epoch, error) {
	return s.await(ctx, &savepointRequest{dest: dest})
}

// await submits a savepoint request and waits for its result.
func (s *Scheduler) await(ctx context.Context, w *savepointRequest) (flow.Epoch, error) {
	type answer struct {
		epoch flow.Epoch
		err   error
	}
	answers := make(chan answer, 1)
	w.reply = func(e flow.Epoch, err error) { answers <- answer{e, err} }
	s.post(func() { s.savepoint(w) })
	select {
	case a := <-answers:
		return a.epoch, a.err
	case <-ctx.Done():
		if w.stop {
			s.post(func() { s.withdraw(w, context.Cause(ctx)) })
		}
		return 0, context.Cause(ctx)
	case <-s.ended:
	}
	select {
	case a := <-answers:
		return a.epoch, a.err
	default:
		return 0, fmt.Errorf("savepoint %s: %w", w.dest, ErrOver)
	}
}

// SavepointAndHold is the first half of stop-with-savepoint; Suspend is the second. It takes a savepoint at dest and
// pauses the sources after its barrier, so the job publishes nothing that a job started from the savepoint would
// duplicate. If the savepoint fails, or ctx ends first, the sources resume.
func (s *Scheduler) SavepointAndHold(ctx context.Context, dest string) (flow.Epoch, error) {
	return s.await(ctx, &savepointRequest{dest: dest, stop: true})
}

// withdraw cancels a stop-with-savepoint whose caller has stopped waiting, and resumes the job.
func (s *Scheduler) withdraw(w *savepointRequest, why error) {
	s.requests.savepoints = slices.DeleteFunc(s.requests.savepoints, func(x *savepointRequest) bool { return x == w })
	if w.pausedAt == 0 {
		return
	}
	s.resumeSources(s.cur.number, w.pausedAt, why)
	// Abort the checkpoint in the coordinator too: tasks that have not acknowledged it now never will.
	s.Decline(&api.Decline{Attempt: s.cur.id(), Task: s.apiTasks[0], Epoch: uint64(w.pausedAt), Reason: "its savepoint was aborted"})
}

// pausesSources reports whether the sources must stop reading after a barrier that is being sent.
func (s *Scheduler) pausesSources(b flow.Barrier) bool {
	hold := s.requests.suspend > 0 && b.Epoch >= s.requests.suspend
	for _, w := range s.requests.savepoints {
		if b.Kind == flow.BarrierSavepoint && w.stop && w.from > 0 && w.from <= b.Epoch {
			w.pausedAt = b.Epoch
			hold = true
		}
	}
	return hold
}

// resumeSources resumes the sources that were paused for a savepoint that failed.
func (s *Scheduler) resumeSources(at flow.Attempt, e flow.Epoch, err error) {
	if s.requests.stopSavepoint == e { // a later savepoint must keep its checkpoints deferred
		s.commitDeferred()
	}
	if s.cur.number == at && !s.cur.closed {
		s.opt.Log.Error("the savepoint was aborted; the job keeps running", "epoch", e, "err", err)
		s.worker.AbortEpoch(&api.AbortEpoch{Attempt: uint64(at), Epoch: uint64(e)})
	}
}

// commitDeferred queues the commits that were deferred for a stop-with-savepoint.
func (s *Scheduler) commitDeferred() {
	s.requests.stopSavepoint = 0
	for _, c := range s.cur.afterSavepoint {
		s.cur.commits.put(c)
	}
	s.cur.afterSavepoint = nil
}

// Suspend stops the job without draining it, so that it can resume from its next checkpoint. If dest is not "", Suspend
// also writes a savepoint there. A job that is already finishing runs to its end.
func (s *Scheduler) Suspend(dest string) {
	s.post(func() {
		switch {
		case s.opt.Storage == nil:
			s.opt.Log.Error("cannot stop with a checkpoint", "err", ErrNoStorage)
		case dest != "":
			s.savepoint(&savepointRequest{dest: dest, stop: true, reply: func(e flow.Epoch, err error) {
				if err != nil {
					s.opt.Log.Error("the savepoint failed; the job keeps running", "savepoint", dest, "err", err)
					return
				}
				s.opt.Log.Info("savepoint", "epoch", e, "at", dest)
				s.post(func() { s.step(job.Suspend{}) })
			}})
		default:
			s.suspend()
		}
	})
}

// Suspended reports, after Run has returned ErrStopped, whether the job was suspended instead of drained. A suspended
// job can resume from its latest checkpoint.
func (s *Scheduler) Suspended() bool { return s.machine.Suspended() }

func (s *Scheduler) suspend() {
	if s.requests.stopSavepoint > 0 {
		// Suspend even if the input has ended since the savepoint.
		s.step(job.Suspend{})
		return
	}
	switch s.machine.State() {
	case job.Running:
		if s.cur.epochs.Held() {
			s.step(job.Suspend{}) // no checkpoint can be taken now; see below
			return
		}
		s.requests.suspend = s.cur.epochs.NextEpoch()
		s.trigger(flow.BarrierCheckpoint)
	case job.Created, job.Deploying, job.Failing, job.Restarting:
		// No checkpoint is needed: input that was read since the latest one will be replayed.
		s.step(job.Suspend{})
	}
}

// suspendAt suspends the job if it was waiting for the commit of this checkpoint.
func (s *Scheduler) suspendAt(b flow.Barrier) {
	if s.requests.suspend > 0 && b.Epoch >= s.requests.suspend {
		s.requests.suspend = 0
		s.step(job.Suspend{})
	}
}

// abandonSuspend suspends the job without a new checkpoint, because its attempt failed while taking one. The job will
// resume from its latest checkpoint.
func (s *Scheduler) abandonSuspend() {
	if s.requests.suspend > 0 {
		s.requests.suspend = 0
		s.post(func() { s.step(job.Suspend{}) })
	}
}

// trigger starts a checkpoint or savepoint on request.
func (s *Scheduler) trigger(kind flow.BarrierKind) {
	acts, err := s.cur.epochs.Trigger(kind, s.opt.Now())
	s.warn(err)
	s.applyEpochActions(acts)
}

// savepoint registers a request, and triggers the savepoint if the job is running.
func (s *Scheduler) savepoint(w *savepointRequest) {
	st := s.machine.State()
	switch {
	case s.opt.Storage == nil:
		w.reply(0, ErrNoStorage)
		return
	case st == job.Cancelling || st.Terminal():
		// After rescaling another scheduler runs the job. ErrOver lets the caller wait for that one.
		w.reply(0, fmt.Errorf("savepoint %s: %w: it is %s", w.dest, ErrOver, st))
		return
	case st == job.Finishing || st == job.Stopping:
		w.reply(0, fmt.Errorf("savepoint %s: the job is %s", w.dest, st))
		return
	}
	s.requests.savepoints = append(s.requests.savepoints, w)
	if s.cur.running && st == job.Running {
		w.from = s.cur.epochs.NextEpoch()
		s.trigger(flow.BarrierSavepoint)
	}
}

// resumeSavepoints triggers the savepoints that were requested before this attempt was running.
func (s *Scheduler) resumeSavepoints() {
	for _, w := range s.requests.savepoints {
		w.from = s.cur.epochs.NextEpoch()
	}
	if len(s.requests.savepoints) > 0 {
		s.trigger(flow.BarrierSavepoint)
	}
}

// savepointAborted triggers an aborted checkpoint again if a request is waiting for it; see savepointTries.
func (s *Scheduler) savepointAborted(a checkpoint.Abort) {
	if s.requests.suspend > 0 && a.Barrier.Kind == flow.BarrierCheckpoint {
		s.cur.post(func() {
			if s.requests.suspend > 0 && s.machine.State() == job.Running {
				s.trigger(flow.BarrierCheckpoint)
			}
		})
	}
	if a.Barrier.Kind != flow.BarrierSavepoint {
		return
	}
	again := false
	s.resolveSavepoints(a.Barrier.Epoch, func(w *savepointRequest) (done bool) {
		w.tries++
		if w.tries < savepointTries {
			again = true
			return false
		}
		w.reply(0, fmt.Errorf("savepoint %s: its checkpoint was aborted %d times, the last time because %s", w.dest, w.tries, a.Reason))
		return true
	})
	if again {
		s.cur.post(func() {
			if s.machine.State() == job.Running {
				s.trigger(flow.BarrierSavepoint)
			}
		})
	}
}

// resolveSavepoints calls f for each request that epoch e satisfies, and removes those for which f returns true.
func (s *Scheduler) resolveSavepoints(e flow.Epoch, f func(*savepointRequest) bool) {
	var left []*savepointRequest
	for _, w := range s.requests.savepoints {
		if w.from == 0 || w.from > e || !f(w) {
			left = append(left, w)
		}
	}
	s.requests.savepoints = left
}

// savepointsLost handles the end of an attempt. Requests wait for the next attempt, or fail if the job has ended.
func (s *Scheduler) savepointsLost(a job.Changed) {
	if !a.State.Terminal() {
		for _, w := range s.requests.savepoints {
			w.from, w.pausedAt = 0, 0
		}
		return
	}
	for _, w := range s.requests.savepoints {
		w.reply(0, fmt.Errorf("savepoint %s: %w: it is %s", w.dest, ErrOver, a.State))
	}
	s.requests.savepoints = nil
}

// afterCommit schedules the savepoint copies and the garbage collection that follow a committed checkpoint.
func (s *Scheduler) afterCommit(b flow.Barrier, m *checkpoint.Manifest) {
	if s.maintenance == nil {
		return
	}
	if b.Kind == flow.BarrierSavepoint {
		s.resolveSavepoints(b.Epoch, func(w *savepointRequest) bool {
			at := s.cur.number
			if w.stop {
				s.requests.stopSavepoint = b.Epoch
			}
			s.maintenance.post(func(ctx context.Context) {
				err := s.opt.Storage.Savepoint(ctx, w.dest, published(m))
				if w.stop && err != nil {
					s.post(func() { s.resumeSources(at, b.Epoch, err) })
				}
				w.reply(b.Epoch, err)
			})
			return true
		})
	}
	s.maintenance.collect()
}

// published returns a copy of a manifest whose sink output is already published. The copy has no committables, so a
// restore does not repeat the commit: the user may have changed the target since. It also omits the committers' state,
// which belongs to the original job.
func published(m *checkpoint.Manifest) *checkpoint.Manifest {
	p := *m
	p.Committables = nil
	p.Sinks = nil
	return &p
}
