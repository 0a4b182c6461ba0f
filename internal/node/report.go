package node

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/checkpoint/store"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/base/size"
	"github.com/weirflow/weir/scheduler"
	"github.com/weirflow/weir/scheduler/job"
)

// reporter tells of a job in the cluster's words, whenever something has changed.
type reporter struct {
	tell   func(api.JobReport)
	result func() string // what the job leaves; may be nil
	mu     struct {
		sync.Mutex
		state   job.State
		waiting string        // for slots
		cause   string        // of the last failure, until tasks run again
		before  string        // says that the job had ended before it began; empty: it had not
		now     api.JobReport // without status and reason
		muted   bool
		// rescales says that the scheduler ends, or has, and that another one follows: its
		// end is not the job's.
		rescales bool
		last     api.JobReport // that was told
	}
}

func newReporter(slots int, result func() string, tell func(api.JobReport)) *reporter {
	r := &reporter{tell: tell, result: result}
	r.mu.now.Slots = slots
	return r
}

// update changes what is known and tells of it. Calls are told in their order, since
// the lock is held; tell must not block.
func (r *reporter) update(change func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	change()
	now := r.mu.now
	now.Status = jobStatus[r.mu.state]
	now.Reason = cmp.Or(r.mu.cause, r.mu.before)
	if r.mu.rescales && (r.mu.state == job.Cancelling || r.mu.state == job.Stopped || r.mu.state == job.Cancelled) {
		now.Status = api.JobStarting
		now.Reason = "rescaling"
	}
	if r.mu.waiting != "" && !r.mu.state.Terminal() {
		now.Reason = r.mu.waiting
		if now.Status == api.JobStarting {
			now.Status = api.JobPending
		}
	}
	if now.Status.Ended() && r.result != nil {
		now.Result = r.result()
	}
	if now != r.mu.last && !r.mu.muted {
		r.mu.last = now
		r.tell(now)
	}
}

// jobStatus is what a state is called in the cluster.
var jobStatus = map[job.State]api.JobStatus{
	job.Created: api.JobStarting, job.Deploying: api.JobStarting, job.Failing: api.JobStarting, job.Restarting: api.JobStarting,
	job.Running: api.JobRunning, job.Finishing: api.JobRunning, job.Stopping: api.JobStopping, job.Cancelling: api.JobStopping,
	job.Finished: api.JobFinished, job.Stopped: api.JobStopped, job.Cancelled: api.JobCancelled, job.Failed: api.JobFailed,
}

// Notes are bounded: those that nobody has read in time are missed, by count.
const (
	maxNotes = 32
	maxNote  = 200
)

// tasks adds the reporter to what is told of tasks in batch mode. Of those that run for the
// first time one for each chain is told, of those that run again all are.
func (r *reporter) tasks(next func(scheduler.TaskEvent)) func(scheduler.TaskEvent) {
	ran := map[flow.TaskID]bool{}
	seen := map[flow.ChainID]bool{}
	return func(e scheduler.TaskEvent) {
		text := e.Message
		switch e.Kind {
		case "started":
			if !ran[e.Task] {
				ran[e.Task] = true
				if seen[e.Task.Chain] {
					text = ""
				} else {
					text += ", the first of its chain"
				}
				seen[e.Task.Chain] = true
			}
		case "finished":
			text = ""
		}
		if text != "" {
			r.update(func() { r.note(text) })
		}
		if next != nil {
			next(e)
		}
	}
}

// note appends a line, under the lock.
func (r *reporter) note(text string) {
	text = strings.ReplaceAll(text, "\n", " ")
	if len(text) > maxNote {
		text = strings.ToValidUTF8(text[:maxNote], "") + "…"
	}
	var lines []string
	if r.mu.now.Notes != "" {
		lines = strings.Split(r.mu.now.Notes, "\n")
	}
	lines = append(lines, text)
	r.mu.now.Notes = strings.Join(lines[max(0, len(lines)-maxNotes):], "\n")
	r.mu.now.Noted++
}

func (r *reporter) waits(reason string) { r.update(func() { r.mu.waiting = reason }) }

// between says whether the end of the scheduler is not that of the job.
func (r *reporter) between(yes bool) { r.update(func() { r.mu.rescales = yes }) }

// scaled tells how many slots the next scheduler wants.
func (r *reporter) scaled(slots int) {
	r.update(func() {
		r.mu.rescales = false
		r.mu.state = job.Created
		r.mu.now.Slots = slots
	})
}

// mute says nothing any more: what becomes of the job is not this process's any longer.
func (r *reporter) mute() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.mu.muted = true
}

// listener has the reporter told what happens to the job.
func (r *reporter) listener() scheduler.Listener {
	return scheduler.Listener{
		State: func(s job.State, cause *flow.Failure) {
			if cause != nil && errors.Is(cause, store.ErrFenced) {
				r.mute()
			}
			r.update(func() {
				r.mu.state = s
				switch {
				case s == job.Running:
					r.mu.cause = ""
				case cause != nil:
					r.mu.cause = cause.Error()
				}
			})
		},
		Committed: func(b flow.Barrier) { r.update(func() { r.mu.now.Epoch = uint64(b.Epoch) }) },
		Restored: func(x scheduler.Restored) {
			r.update(func() {
				r.mu.now.Attempt, r.mu.now.Epoch = uint64(x.Attempt), uint64(x.Epoch)
				if x.Finished {
					r.mu.before = fmt.Sprintf("the job had already finished with checkpoint %d, so there was nothing to do; submit it with --fresh to run it again from scratch", x.Epoch)
				}
			})
		},
		Read: func(x scheduler.Read) {
			r.update(func() {
				r.note(fmt.Sprintf("attempt %d: checkpoint %d restored, %s from local files, %s from storage", x.Attempt, x.Epoch, size.Format(x.Local), size.Format(x.Storage)))
			})
		},
		Told: func(_ flow.OperatorID, text string) { r.update(func() { r.note(text) }) },
		Restarting: func(next flow.Attempt, _ time.Duration, _ *flow.Failure) {
			r.update(func() {
				r.mu.now.Attempt = uint64(next)
				r.mu.now.Restarts++
			})
		},
	}
}
