package jobservice

import (
	"context"
	"fmt"
	"sync"
	"time"

	jobpb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/jobmanagement_v1"
)

// job is a job that has been run. It is the Sink to which its runner reports.
type job struct {
	s             *Service
	spec          Job
	preparation   string
	created       time.Time
	pipeline, raw []byte // encoded, for records
	artifactBytes int64
	ended         chan struct{} // closed when the state is terminal
	// artifactsGone belongs to Serve's goroutine.
	artifactsGone bool

	mu struct {
		sync.Mutex
		history *history
		// changed is closed and replaced when there is a new event.
		changed   chan struct{}
		running   Running // nil until the job has started
		abort     context.CancelCauseFunc
		cause     string
		savepoint string
		metrics   Metrics
	}
}

func (s *Service) newJob(spec Job, created time.Time) *job {
	j := &job{s: s, spec: spec, created: created, ended: make(chan struct{})}
	j.mu.history = newHistory(s.c.History)
	j.mu.changed = make(chan struct{})
	j.mu.savepoint = spec.Savepoint
	return j
}

// notifyLocked wakes the streams that follow the job.
func (j *job) notifyLocked() {
	close(j.mu.changed)
	j.mu.changed = make(chan struct{})
}

// State implements Sink.
func (j *job) State(to State) {
	if to == starting || to == running {
		j.enter(to)
	}
}

// enter applies a non-terminal state that the runner reports.
func (j *job) enter(to State) {
	j.mu.Lock()
	from := j.mu.history.current().state
	if next := afterReport(from, to); next != from {
		j.mu.history.addState(time.Now(), next)
		j.notifyLocked()
	}
	j.mu.Unlock()
	j.s.markDirty(j)
}

// Message adds a message to the history.
func (j *job) Message(i Importance, text string) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if terminal(j.mu.history.current().state) {
		return
	}
	j.mu.history.addMessage(time.Now(), i, text)
	j.notifyLocked()
}

// Ended moves the job to its terminal state.
func (j *job) Ended(e End) {
	if !terminal(e.State) {
		e = End{State: failed, Metrics: e.Metrics, Cause: fmt.Errorf("the runner reports that the job ended in state %v, which is not a terminal state", e.State)}
	}
	j.mu.Lock()
	from := j.mu.history.current().state
	if terminal(from) {
		j.mu.Unlock()
		return
	}
	now := time.Now()
	next := afterReport(from, e.State)
	if !terminal(next) {
		next = e.State // The runner itself reported DRAINED or UPDATED.
	}
	if next == failed {
		j.mu.cause = "the job failed, and its runner reported no cause"
		if e.Cause != nil {
			j.mu.cause = e.Cause.Error()
		}
		j.mu.cause = shorten(j.mu.cause, j.s.c.History/8)
		j.mu.history.addMessage(now, jobpb.JobMessage_JOB_MESSAGE_ERROR, j.mu.cause)
	}
	j.mu.metrics = e.Metrics
	j.mu.running = nil
	j.mu.history.addState(now, next)
	j.notifyLocked()
	j.mu.Unlock()
	close(j.ended)
	j.s.markDirty(j)
}

// state returns the latest state.
func (j *job) state() event {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.mu.history.current()
}

// request applies a state that a client requests, and returns the previous and the new state. r is nil if the runner
// does not have the job yet; drive then acts on the new state.
func (j *job) request(to State) (from, now State, r Running, err error) {
	j.mu.Lock()
	from = j.mu.history.current().state
	now, ok := afterRequest(from, to)
	if !ok {
		j.mu.Unlock()
		return from, from, nil, fmt.Errorf("a job in state %v cannot become %v", from, to)
	}
	r = j.mu.running
	if to == updating && r == nil {
		j.mu.Unlock()
		return from, from, nil, fmt.Errorf("the runner has not been reached yet")
	}
	if now != from {
		j.mu.history.addState(time.Now(), now)
		j.notifyLocked()
	}
	if to == cancelling && j.mu.abort != nil {
		j.mu.abort(errCancelled)
	}
	j.mu.Unlock()
	j.s.markDirty(j)
	return from, now, r, nil
}

// revert undoes a request that the runner has rejected.
func (j *job) revert(to, from State, err error) {
	j.mu.Lock()
	if j.mu.history.current().state == to {
		now := time.Now()
		j.mu.history.addMessage(now, jobpb.JobMessage_JOB_MESSAGE_WARNING, fmt.Sprintf("the job is not %v: %v", to, err))
		j.mu.history.addState(now, from)
		j.notifyLocked()
	}
	j.mu.Unlock()
	j.s.markDirty(j)
}

// follow calls send for each event after seq, until the job has ended, ctx ends, or send fails.
func (j *job) follow(ctx context.Context, seq uint64, send func(e event, lost uint64) error) error {
	for {
		j.mu.Lock()
		events := j.mu.history.since(seq, 64)
		changed := j.mu.changed
		ended := terminal(j.mu.history.current().state)
		j.mu.Unlock()
		for _, e := range events {
			if err := send(e, e.seq-seq-1); err != nil {
				return err
			}
			seq = e.seq
		}
		if len(events) > 0 {
			continue
		}
		if ended {
			return nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-j.s.ctx.Done():
			return errClosing
		}
	}
}
