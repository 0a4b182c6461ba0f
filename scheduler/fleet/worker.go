package fleet

import (
	"errors"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/flow"
)

// Deploy distributes a deployment over the executors. It returns an error if there are too few slots. If an executor
// rejects its part, those tasks are reported as failed, so that the scheduler cancels the other tasks as usual.
func (f *Fleet) Deploy(m *api.Deploy) error {
	f.mu.Lock()
	parts, err := f.mu.roster.Deploy(m)
	workers := make([]api.Worker, len(parts))
	for i, p := range parts {
		workers[i] = f.mu.workers[p.To]
	}
	f.mu.Unlock()
	if err != nil {
		return &flow.Failure{Domain: flow.DomainExternal, Retryable: true, Message: err.Error(), Cause: err}
	}
	for i, p := range parts {
		if err := workers[i].Deploy(p.Deploy); err != nil {
			Refused(&reports{f, p.To}, p.Deploy, err)
		}
	}
	return nil
}

// Refused reports the tasks of a rejected deployment as failed.
func Refused(s api.Scheduler, m *api.Deploy, err error) {
	failure := &api.Failure{Domain: uint8(flow.DomainUser), Message: err.Error(), Cause: err}
	if f, ok := errors.AsType[*flow.Failure](err); ok {
		failure.Operator = string(f.Operator)
		failure.Name = f.Name
		failure.Domain = uint8(f.Domain)
		failure.Retryable = f.Retryable
	}
	for _, t := range m.Tasks {
		s.TaskState(&api.TaskState{Attempt: m.Attempt, Task: t, State: api.Failed, Failure: failure})
	}
}

// toAll calls do for each executor.
func (f *Fleet) toAll(do func(api.Worker)) {
	f.mu.Lock()
	ids := f.mu.roster.All()
	workers := make([]api.Worker, len(ids))
	for i, id := range ids {
		workers[i] = f.mu.workers[id]
	}
	f.mu.Unlock()
	for _, w := range workers {
		do(w)
	}
}

// toOwner calls do for the executor of a task.
func (f *Fleet) toOwner(attempt uint64, t api.Task, do func(api.Worker)) {
	f.mu.Lock()
	id, ok := f.mu.roster.Owner(attempt, t)
	w := f.mu.workers[id]
	f.mu.Unlock()
	if ok {
		do(w)
	}
}

// toOwners calls do for each executor that runs some of the tasks. If tasks is nil, it calls do for all executors.
func (f *Fleet) toOwners(attempt uint64, tasks []api.Task, do func(api.Worker, []api.Task)) {
	if tasks == nil {
		f.toAll(func(w api.Worker) { do(w, nil) })
		return
	}
	f.mu.Lock()
	shares, _ := f.mu.roster.Split(attempt, tasks)
	workers := make([]api.Worker, len(shares))
	for i, s := range shares {
		workers[i] = f.mu.workers[s.To]
	}
	f.mu.Unlock()
	for i, s := range shares {
		do(workers[i], s.Tasks)
	}
}

// InjectBarrier is sent to the executors of the source tasks.
func (f *Fleet) InjectBarrier(m *api.InjectBarrier) {
	f.toOwners(m.Attempt, m.Tasks, func(w api.Worker, tasks []api.Task) {
		part := *m
		part.Tasks = tasks
		w.InjectBarrier(&part)
	})
}

// AbortEpoch is sent to all executors.
func (f *Fleet) AbortEpoch(m *api.AbortEpoch) { f.toAll(func(w api.Worker) { w.AbortEpoch(m) }) }

// Committed is sent to all executors.
func (f *Fleet) Committed(m *api.Committed) { f.toAll(func(w api.Worker) { w.Committed(m) }) }

// AddSplits is sent to the task's executor.
func (f *Fleet) AddSplits(m *api.AddSplits) {
	f.toOwner(m.Attempt, m.Task, func(w api.Worker) { w.AddSplits(m) })
}

// NoMoreSplits is sent to the task's executor.
func (f *Fleet) NoMoreSplits(m *api.NoMoreSplits) {
	f.toOwner(m.Attempt, m.Task, func(w api.Worker) { w.NoMoreSplits(m) })
}

// NoSplitYet is sent to the task's executor.
func (f *Fleet) NoSplitYet(m *api.NoSplitYet) {
	f.toOwner(m.Attempt, m.Task, func(w api.Worker) { w.NoSplitYet(m) })
}

// Align is sent to all executors.
func (f *Fleet) Align(m *api.Align) { f.toAll(func(w api.Worker) { w.Align(m) }) }

// StopSources is sent to all executors.
func (f *Fleet) StopSources(m *api.StopSources) { f.toAll(func(w api.Worker) { w.StopSources(m) }) }

// FinishTasks is sent to the tasks' executors.
func (f *Fleet) FinishTasks(m *api.FinishTasks) {
	f.toOwners(m.Attempt, m.Tasks, func(w api.Worker, tasks []api.Task) {
		w.FinishTasks(&api.FinishTasks{Attempt: m.Attempt, Tasks: tasks})
	})
}

// CancelTasks is sent to the tasks' executors. Tasks of a lost executor have already been reported. Tasks that were
// never deployed are reported as cancelled here.
func (f *Fleet) CancelTasks(m *api.CancelTasks) {
	f.mu.Lock()
	unknown := f.mu.roster.Unknown(m.Attempt, m.Tasks)
	s := f.mu.scheduler
	f.mu.Unlock()
	f.toOwners(m.Attempt, m.Tasks, func(w api.Worker, tasks []api.Task) {
		w.CancelTasks(&api.CancelTasks{Attempt: m.Attempt, Tasks: tasks})
	})
	for _, t := range unknown {
		s.TaskState(&api.TaskState{Attempt: m.Attempt, Task: t, State: api.Cancelled})
	}
}

var _ api.Worker = (*Fleet)(nil)
