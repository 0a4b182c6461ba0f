package job

import (
	"fmt"

	"github.com/weirflow/weir/flow"
)

// step collects the actions of one call of [Machine.Step]. The event's handler updates the state and emits the direct
// consequences. advance then makes all transitions that follow from the task states: a short job may go from Deploying
// to its final checkpoint on one event.
type step struct {
	m    *Machine
	acts []Action
}

func (s *step) emit(a Action) { s.acts = append(s.acts, a) }

func (s *step) enter(state State) {
	s.m.state = state
	s.emit(Changed{state, s.m.cause})
}

// deploy starts all tasks of the machine's attempt.
func (s *step) deploy() {
	m := s.m
	m.stopSent, m.triggered, m.final = false, false, false
	if m.stop {
		s.enter(Stopping)
	} else {
		s.enter(Deploying)
	}
	for i := range m.tasks {
		m.tasks[i].state = TaskDeploying
		s.emit(DeployTask{m.tasks[i].ID, m.attempt})
	}
}

func (s *step) taskUpdate(e TaskUpdate) {
	m := s.m
	i, ok := m.index[e.Task]
	if !ok || e.State > TaskCancelled {
		return
	}
	t := &m.tasks[i]
	// Task states only advance. Ignore late and duplicate updates, and those of tasks that were never deployed.
	if t.state == TaskCreated || t.state.Terminal() || e.State <= t.state {
		return
	}
	t.state = e.State
	switch e.State {
	case TaskFailed:
		f := e.Failure
		if f == nil {
			f = &flow.Failure{Message: "it failed; no reason was given"}
		}
		if f.Task == (flow.TaskID{}) {
			g := *f
			g.Task = e.Task
			f = &g
		}
		s.fail(f)
	case TaskFinished:
		if !m.final {
			s.fail(&flow.Failure{Task: e.Task, Message: "it finished before the final checkpoint was committed"})
		}
	case TaskCancelled:
		if !m.final {
			s.fail(&flow.Failure{Task: e.Task, Retryable: true, Message: "it was cancelled, but not by the job's scheduler"})
		}
	}
}

// fail handles a failure. The first one ends the attempt. Later ones, and those during a cancellation, are ignored.
func (s *step) fail(f *flow.Failure) {
	m := s.m
	switch m.state {
	case Deploying, Running, Finishing, Stopping:
		if m.cause == nil {
			m.cause = f
		}
		if m.final {
			// The results are committed, and the other tasks are already finishing.
			return
		}
		s.enter(Failing)
		s.cancelTasks()
	}
}

func (s *step) cancelTasks() {
	for i := range s.m.tasks {
		if t := &s.m.tasks[i]; !t.state.Terminal() {
			s.emit(CancelTask{t.ID, s.m.attempt})
		}
	}
}

func (s *step) requestStop() {
	m := s.m
	switch m.state {
	case Created:
		m.stop = true
		s.endCreated(Stopped)
	case Deploying, Running:
		m.stop = true
		s.enter(Stopping)
	case Failing, Restarting:
		// The next attempt stops as soon as it is deployed. The job can be drained only by resuming from its last
		// checkpoint.
		m.stop = true
	}
}

// requestCancel cancels the job. If suspend is true, the job ends as Stopped and can resume.
func (s *step) requestCancel(suspend bool) {
	m := s.m
	switch m.state {
	case Created:
		m.cancel, m.suspend = true, suspend
		s.endCreated(s.cancelled())
	case Deploying, Running, Finishing, Stopping:
		m.cancel, m.suspend = true, suspend
		if !m.final {
			s.enter(Cancelling)
		}
		s.cancelTasks()
	case Failing:
		m.suspend = suspend && (m.suspend || !m.cancel)
		m.cancel = true
	case Restarting:
		m.cancel, m.suspend = true, suspend
		s.enter(s.cancelled())
	}
}

// cancelled is the state in which a cancelled job ends.
func (s *step) cancelled() State {
	if s.m.suspend {
		return Stopped
	}
	return Cancelled
}

// nothingLeft ends an attempt that has no work.
func (s *step) nothingLeft() {
	m := s.m
	if m.state != Deploying && m.state != Stopping {
		return
	}
	for i := range m.tasks {
		if m.tasks[i].state != TaskDeploying {
			return
		}
	}
	for i := range m.tasks {
		m.tasks[i].state = TaskFinished
	}
	m.triggered, m.final = true, true
	if m.state == Deploying {
		s.enter(Finishing)
	}
}

// endCreated ends a job that was never started.
func (s *step) endCreated(state State) {
	for i := range s.m.tasks {
		s.m.tasks[i].state = TaskCancelled
	}
	s.enter(state)
}

func (s *step) epochCommitted(e EpochCommitted) {
	m := s.m
	switch m.state {
	case Deploying, Running, Finishing, Stopping, Cancelling, Failing:
		m.failures = 0
		if !e.Final || !m.triggered || m.final {
			return
		}
		m.final = true
		if m.state == Finishing || m.state == Stopping {
			s.emit(FinishTasks{m.attempt})
		}
	}
}

// advance makes the transitions that follow from the states of the tasks.
func (s *step) advance() {
	m := s.m
	sources, all := TaskCancelled, TaskCancelled // the least advanced states
	for i := range m.tasks {
		t := &m.tasks[i]
		all = min(all, t.state)
		if t.Source {
			sources = min(sources, t.state)
		}
	}
	if m.state == Deploying && all >= TaskRunning {
		s.enter(Running)
	}
	if m.state == Running && sources >= TaskDrained {
		s.enter(Finishing)
	}
	if m.state == Stopping && all >= TaskRunning && !m.stopSent {
		m.stopSent = true
		if sources < TaskDrained {
			s.stopSources()
		}
	}
	if (m.state == Finishing || m.state == Stopping) && all >= TaskDrained && !m.triggered {
		m.triggered = true
		s.emit(TriggerFinal{m.attempt})
	}
	if all < TaskFinished {
		return
	}
	switch m.state {
	case Finishing, Stopping, Cancelling, Failing:
		s.end()
	}
}

func (s *step) stopSources() {
	var a StopSources
	for i := range s.m.tasks {
		if t := &s.m.tasks[i]; t.Source && t.state < TaskDrained {
			a.Tasks = append(a.Tasks, t.ID)
		}
	}
	s.emit(a)
}

// end chooses the next state after all tasks of the attempt have ended.
func (s *step) end() {
	m := s.m
	switch {
	case m.final && m.stop:
		s.enter(Stopped)
	case m.final:
		s.enter(Finished)
	case m.state == Cancelling:
		s.enter(s.cancelled())
	case m.state == Failing:
		m.failures++
		d := m.restart.Decide(m.failures, m.cause)
		switch {
		case d.Restart && m.cancel:
			s.enter(s.cancelled())
		case d.Restart:
			s.enter(Restarting)
			s.emit(ScheduleRestart{m.attempt + 1, d.Delay})
		default:
			if d.Why != "" {
				f := *m.cause
				f.Message = f.Text() + " (" + d.Why + ")"
				m.cause = &f
			}
			s.enter(Failed)
		}
	default:
		panic(fmt.Sprintf("job %s: all tasks ended in %s without a final epoch and without a failure", m.job, m.state))
	}
}
