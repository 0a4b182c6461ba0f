package job

import (
	"errors"
	"fmt"

	"github.com/weirflow/weir/flow"
)

// TaskInfo describes a task of the plan.
type TaskInfo struct {
	ID flow.TaskID
	// Source is true if the task ends by itself or on StopSources, not at the end of an input. Such a task reads
	// splits, or has an operator that runs until it is stopped.
	Source bool
}

// Machine is the state machine of one job. It starts a new attempt, or enters a terminal state, only after all tasks of
// the current attempt have ended, so attempts never overlap. It triggers the final checkpoint at most once per attempt,
// after all tasks are drained, so that checkpoint covers all output.
type Machine struct {
	job     flow.JobID
	attempt flow.Attempt
	restart RestartPolicy
	state   State
	tasks   []task
	index   map[flow.TaskID]int

	cause    *flow.Failure // of the attempt, or of the job once it has ended
	failures int           // consecutive failed attempts

	stop      bool // a stop was requested
	cancel    bool // a cancel was requested
	suspend   bool // the cancel is a suspend
	stopSent  bool // StopSources was emitted in this attempt
	triggered bool // TriggerFinal was emitted in this attempt
	final     bool // the final checkpoint is committed
}

type task struct {
	TaskInfo
	state TaskState
}

// New returns a machine in the state Created. attempt is the number of the first attempt. A nil policy is NoRestart.
func New(job flow.JobID, attempt flow.Attempt, tasks []TaskInfo, restart RestartPolicy) (*Machine, error) {
	if restart == nil {
		restart = NoRestart{}
	}
	m := &Machine{job: job, attempt: attempt, restart: restart, index: make(map[flow.TaskID]int, len(tasks))}
	source := false
	for i, t := range tasks {
		if _, twice := m.index[t.ID]; twice {
			return nil, fmt.Errorf("job %s: task %s is listed twice", job, t.ID)
		}
		m.index[t.ID] = i
		m.tasks = append(m.tasks, task{TaskInfo: t})
		source = source || t.Source
	}
	if !source {
		return nil, errors.New("job " + string(job) + ": it has no source task, so it would never end")
	}
	return m, nil
}

// Attempt is the number of the current attempt.
func (m *Machine) Attempt() flow.Attempt { return m.attempt }

// State is the job's state.
func (m *Machine) State() State { return m.state }

// Suspended reports whether the job was suspended instead of drained, so that it can resume.
func (m *Machine) Suspended() bool { return m.suspend && !m.final }

// Cause is the first failure of the attempt, or nil.
func (m *Machine) Cause() *flow.Failure { return m.cause }

// Step applies an event and returns the actions to execute.
func (m *Machine) Step(e Event) []Action {
	var s step
	s.m = m
	switch e := e.(type) {
	case Start:
		if m.state == Created {
			s.deploy()
		}
	case TaskUpdate:
		if e.Attempt == m.attempt {
			s.taskUpdate(e)
		}
	case Stop:
		s.requestStop()
	case Cancel:
		s.requestCancel(false)
	case Suspend:
		s.requestCancel(true)
	case NothingLeft:
		if e.Attempt == m.attempt {
			s.nothingLeft()
		}
	case EpochCommitted:
		if e.Attempt == m.attempt {
			s.epochCommitted(e)
		}
	case CommitFailed:
		if e.Attempt == m.attempt {
			f := e.Failure
			if f == nil {
				f = &flow.Failure{Message: fmt.Sprintf("checkpoint %d cannot be committed; no reason was given", e.Epoch)}
			}
			s.fail(f)
		}
	case RestartDue:
		if m.state == Restarting && e.Attempt == m.attempt+1 {
			m.attempt++
			m.cause = nil
			s.deploy()
		}
	}
	s.advance()
	return s.acts
}
