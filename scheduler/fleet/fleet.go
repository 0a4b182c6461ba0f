package fleet

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/flow"
)

// ErrSlots is wrapped by the error of a deployment that lacks slots. Callers may use errors.Is.
var ErrSlots = errors.New("there are not enough slots")

// Options configure a Fleet. The zero value works.
type Options struct {
	// Waiting receives the reason why a deployment waits, such as "waiting for 2 of 4 slots", and "" when the wait
	// ends. It must not block.
	Waiting func(reason string)
	Log     *slog.Logger // default: nothing is logged
}

// Fleet routes messages between a job's scheduler and its executors. It reports the tasks of a lost executor as failed
// and drops that executor's later messages. The scheduler therefore sees exactly one end per task, and needs no failure
// detection of its own.
type Fleet struct {
	opt Options
	mu  struct {
		sync.Mutex
		roster    Roster
		workers   map[ID]api.Worker
		names     map[ID]string
		scheduler api.Scheduler
		change    chan struct{} // closed and replaced when an executor joins or leaves
	}
}

// New returns an empty fleet. Report must be called before the first deployment.
func New(opt Options) *Fleet {
	if opt.Waiting == nil {
		opt.Waiting = func(string) {}
	}
	if opt.Log == nil {
		opt.Log = slog.New(slog.DiscardHandler)
	}
	f := &Fleet{opt: opt}
	f.mu.workers = map[ID]api.Worker{}
	f.mu.names = map[ID]string{}
	f.mu.change = make(chan struct{})
	return f
}

// Report sets the scheduler to which the executors report.
func (f *Fleet) Report(s api.Scheduler) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.mu.scheduler = s
}

// Join adds an executor, and returns its id and the scheduler to which it reports. A member with the same allocation ID
// is treated as lost.
func (f *Fleet) Join(w api.Worker, h api.Hello) (ID, api.Scheduler) {
	f.mu.Lock()
	old := f.mu.roster.Named(h.Alloc)
	f.mu.Unlock()
	for _, id := range old {
		f.Leave(id, errors.New("it has reconnected"))
	}
	f.mu.Lock()
	id := f.mu.roster.Join(h)
	f.mu.workers[id] = w
	f.mu.names[id] = fmt.Sprintf("executor %s on node %s", h.Alloc, h.Node)
	f.changedLocked()
	slots, n := f.mu.roster.Slots(), len(f.mu.workers)
	f.mu.Unlock()
	f.opt.Log.Info("an executor has joined", "joined", h.Alloc, "data", h.Data, "slots", h.Slots, "executors", n, "slots of all", slots)
	return id, &reports{f, id}
}

// Leave removes an executor and reports its tasks as failed, once.
func (f *Fleet) Leave(id ID, why error) {
	f.mu.Lock()
	if f.mu.workers[id] == nil {
		f.mu.Unlock()
		return
	}
	name := f.mu.names[id]
	delete(f.mu.workers, id)
	delete(f.mu.names, id)
	attempt, lost := f.mu.roster.Leave(id)
	s := f.mu.scheduler
	f.changedLocked()
	f.mu.Unlock()
	f.opt.Log.Warn("an executor was lost", "gone", name, "why", why, "tasks", len(lost))
	for _, t := range lost {
		s.TaskState(&api.TaskState{Attempt: attempt, Task: t, State: api.Failed, Failure: &api.Failure{
			Domain: uint8(flow.DomainExternal), Retryable: true, Message: fmt.Sprintf("%s was lost: %v", name, why), Cause: why}})
	}
}

func (f *Fleet) changedLocked() {
	close(f.mu.change)
	f.mu.change = make(chan struct{})
}

// Await waits until the fleet has at least need slots.
func (f *Fleet) Await(ctx context.Context, need int) error {
	waited := false
	for {
		f.mu.Lock()
		have, change := f.mu.roster.Slots(), f.mu.change
		f.mu.Unlock()
		if have >= need {
			if waited {
				f.opt.Waiting("")
			}
			return nil
		}
		waited = true
		f.opt.Waiting(fmt.Sprintf("waiting for %d of %d slots", need-have, need))
		select {
		case <-change:
		case <-ctx.Done():
			f.opt.Waiting("")
			return fmt.Errorf("waiting for slots: %w", context.Cause(ctx))
		}
	}
}

// reports is the api.Scheduler to which one executor reports.
type reports struct {
	f  *Fleet
	id ID
}

// accept returns the scheduler, or nil if the message must be dropped.
func (r *reports) accept(attempt uint64, t api.Task, ended bool) api.Scheduler {
	r.f.mu.Lock()
	defer r.f.mu.Unlock()
	if !r.f.mu.roster.Accept(r.id, attempt, t, ended) {
		return nil
	}
	return r.f.mu.scheduler
}

func (r *reports) TaskState(m *api.TaskState) {
	ended := m.State == api.Finished || m.State == api.Failed || m.State == api.Cancelled
	if s := r.accept(m.Attempt, m.Task, ended); s != nil {
		s.TaskState(m)
	}
}

func (r *reports) Ack(m *api.Ack) {
	if s := r.accept(m.Attempt, m.Task, false); s != nil {
		s.Ack(m)
	}
}

func (r *reports) Decline(m *api.Decline) {
	if s := r.accept(m.Attempt, m.Task, false); s != nil {
		s.Decline(m)
	}
}

func (r *reports) RequestSplit(m *api.RequestSplit) {
	if s := r.accept(m.Attempt, m.Task, false); s != nil {
		s.RequestSplit(m)
	}
}

func (r *reports) FinishedSplit(m *api.FinishedSplit) {
	if s := r.accept(m.Attempt, m.Task, false); s != nil {
		s.FinishedSplit(m)
	}
}

func (r *reports) SourceWatermark(m *api.SourceWatermark) {
	if s := r.accept(m.Attempt, m.Task, false); s != nil {
		s.SourceWatermark(m)
	}
}

func (r *reports) Settle(m *api.Settle) {
	if s := r.accept(m.Attempt, m.Task, false); s != nil {
		s.Settle(m)
	}
}
