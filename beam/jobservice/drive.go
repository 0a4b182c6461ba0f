package jobservice

import (
	"context"
	"errors"
	"fmt"
	"time"

	jobpb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/jobmanagement_v1"

	"github.com/weirflow/weir/internal/base/retry"
)

// drive starts a job on its runner or reattaches to it, and then applies a cancel or drain that was requested
// meanwhile. It returns when the runner has the job, or the job has ended.
func (s *Service) drive(j *job, restored bool) {
	ctx, cancel := context.WithCancelCause(s.ctx)
	defer cancel(nil)
	j.mu.Lock()
	if !restored {
		// Only a new job can be aborted. A restored one may be running, so it must be attached and then cancelled.
		j.mu.abort = cancel
		if j.mu.history.current().state == cancelling {
			cancel(errCancelled)
		}
	}
	j.mu.Unlock()
	r, err := s.startOrAttach(ctx, j, restored)
	j.mu.Lock()
	j.mu.abort = nil
	state := j.mu.history.current().state
	if err == nil && !terminal(state) {
		j.mu.running = r
	}
	j.mu.Unlock()
	switch {
	case err != nil && s.ctx.Err() != nil:
		// The service is shutting down. The job is recovered on restart.
	case err != nil && errors.Is(context.Cause(ctx), errCancelled):
		j.Ended(End{State: cancelled})
	case err != nil:
		j.Ended(End{State: failed, Cause: err})
	case state == cancelling:
		// The cancel request ended ctx, but the runner had already started the job.
		s.retryRequest(s.ctx, j, "cancel", r.Cancel)
	case state == draining:
		s.retryRequest(s.ctx, j, "drain", r.Drain)
	}
}

// retryRequest repeats a request that was acknowledged to a client, until it succeeds or the job ends.
func (s *Service) retryRequest(ctx context.Context, j *job, what string, f func(context.Context) error) {
	backoff := s.backoff()
	for {
		one, cancel := context.WithTimeout(ctx, s.c.Timeout)
		err := f(one)
		cancel()
		if err == nil || terminal(j.state().state) {
			return
		}
		wait := backoff.Next()
		j.Message(jobpb.JobMessage_JOB_MESSAGE_WARNING, fmt.Sprintf("%s the job, retrying in %v: %v", what, wait.Round(time.Millisecond), err))
		if retry.Sleep(ctx, wait) != nil {
			return
		}
	}
}

// startOrAttach starts a new job, or reattaches to a restored one.
func (s *Service) startOrAttach(ctx context.Context, j *job, restored bool) (Running, error) {
	spec := j.spec
	if !restored {
		return s.begin(ctx, j, spec)
	}
	was := j.state().state
	backoff := s.backoff()
	for {
		r, err := s.c.Runner.Attach(ctx, &spec, j)
		switch {
		case err == nil:
			return r, nil
		case ctx.Err() != nil:
			return nil, context.Cause(ctx)
		case errors.Is(err, ErrUnknownJob) && was != stopped && was != starting:
			return nil, fmt.Errorf("jobservice: the job was %v when its runner was restarted: %w", was, err)
		case errors.Is(err, ErrUnknownJob) && spec.Options.Update && spec.Savepoint == "":
			return nil, errors.New("jobservice: the update was interrupted by a restart: if the job being replaced has ended, start this one from its savepoint")
		case errors.Is(err, ErrUnknownJob):
			return s.begin(ctx, j, spec)
		}
		wait := backoff.Next()
		s.c.Log.Warn("jobservice: a Beam job's runner cannot be reached", "job", spec.ID, "error", err, "again in", wait)
		if retry.Sleep(ctx, wait) != nil {
			return nil, context.Cause(ctx)
		}
	}
}

// begin starts a job for the first time.
func (s *Service) begin(ctx context.Context, j *job, spec Job) (Running, error) {
	j.enter(starting)
	if spec.Options.Update && spec.Savepoint == "" {
		at, err := s.replace(ctx, j)
		if err != nil {
			return nil, err
		}
		spec.Savepoint = at
		j.mu.Lock()
		j.mu.savepoint = at
		j.mu.Unlock()
		s.markDirty(j)
		j.Message(jobpb.JobMessage_JOB_MESSAGE_BASIC, "the job starts from savepoint "+at)
	}
	r, err := s.c.Runner.Start(ctx, &spec, j)
	if err != nil && spec.Savepoint != "" {
		return nil, fmt.Errorf("jobservice: start from savepoint %s: %w", spec.Savepoint, err)
	}
	return r, err
}

// replace suspends the job that j updates, and returns its savepoint.
func (s *Service) replace(ctx context.Context, j *job) (string, error) {
	var old *job
	s.mu.Lock()
	for _, other := range s.mu.jobs {
		if other == j || other.spec.Name != j.spec.Name || terminal(other.state().state) {
			continue
		}
		if old != nil {
			s.mu.Unlock()
			return "", fmt.Errorf("jobservice: update: several jobs have the name %q: cancel all but one", j.spec.Name)
		}
		old = other
	}
	s.mu.Unlock()
	if old == nil {
		return "", fmt.Errorf("jobservice: update: no job named %q is running: start without the update option", j.spec.Name)
	}
	from, _, r, err := old.request(updating)
	if err != nil {
		return "", fmt.Errorf("jobservice: update job %s: %w", old.spec.ID, err)
	}
	at, err := r.Suspend(ctx)
	if err != nil {
		old.revert(updating, from, err)
		return "", fmt.Errorf("jobservice: update: suspend job %s: %w", old.spec.ID, err)
	}
	select {
	case <-old.ended:
	case <-ctx.Done():
		return "", fmt.Errorf("jobservice: update: job %s is suspended at %s: %w", old.spec.ID, at, context.Cause(ctx))
	}
	if last := old.state().state; last != updated {
		return "", fmt.Errorf("jobservice: update: job %s has become %v, its savepoint is %s", old.spec.ID, last, at)
	}
	return at, nil
}
