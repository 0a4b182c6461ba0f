package job

import (
	"fmt"
	"strings"
	"time"

	"github.com/weirflow/weir/flow"
)

// Event is something that happened to a job: one of [Start], [TaskUpdate], [Stop],
// [Cancel], [Suspend], [NothingLeft], [EpochCommitted], [CommitFailed] and [RestartDue].
type Event interface {
	fmt.Stringer
	event()
}

// Start starts the job.
type Start struct{}

// TaskUpdate reports the new state of a task attempt.
type TaskUpdate struct {
	Task    flow.TaskID
	Attempt flow.Attempt
	State   TaskState
	// Failure is the cause, if State is TaskFailed.
	Failure *flow.Failure
}

// Stop requests that the sources stop and the job is drained.
type Stop struct{}

// Cancel requests that the job ends immediately.
type Cancel struct{}

// Suspend requests that the job ends immediately, to resume later from its latest checkpoint. It proceeds like Cancel,
// but ends as Stopped.
type Suspend struct{}

// NothingLeft reports that the attempt was restored from a final checkpoint, so that no task will be deployed.
type NothingLeft struct{ Attempt flow.Attempt }

// EpochCommitted reports a committed checkpoint. Final is true for the one that TriggerFinal requested.
type EpochCommitted struct {
	Attempt flow.Attempt
	Epoch   flow.Epoch
	Final   bool
}

// CommitFailed reports that the checkpoint coordinator has given up, after a failed commit or too many aborted
// checkpoints.
type CommitFailed struct {
	Attempt flow.Attempt
	Epoch   flow.Epoch
	Failure *flow.Failure
}

// RestartDue reports that the delay of a [ScheduleRestart] has passed.
type RestartDue struct{ Attempt flow.Attempt }

func (Start) event()          {}
func (TaskUpdate) event()     {}
func (Stop) event()           {}
func (Cancel) event()         {}
func (Suspend) event()        {}
func (NothingLeft) event()    {}
func (EpochCommitted) event() {}
func (CommitFailed) event()   {}
func (RestartDue) event()     {}

// String is for scripts and logs.
func (Start) String() string { return "start" }

// String is for scripts and logs.
func (e TaskUpdate) String() string {
	s := fmt.Sprintf("task %s (attempt %d) is %s", e.Task, e.Attempt, e.State)
	if e.Failure != nil {
		s += ": " + e.Failure.Text()
	}
	return s
}

// String is for scripts and logs.
func (Stop) String() string { return "stop" }

// String is for scripts and logs.
func (Cancel) String() string { return "cancel" }

// String is for scripts and logs.
func (Suspend) String() string { return "suspend" }

// String is for scripts and logs.
func (e NothingLeft) String() string { return fmt.Sprintf("nothing left (attempt %d)", e.Attempt) }

// String is for scripts and logs.
func (e EpochCommitted) String() string {
	s := fmt.Sprintf("epoch %d (attempt %d) committed", e.Epoch, e.Attempt)
	if e.Final {
		s += ", the final one"
	}
	return s
}

// String is for scripts and logs.
func (e CommitFailed) String() string {
	s := fmt.Sprintf("epoch %d (attempt %d) failed", e.Epoch, e.Attempt)
	if e.Failure != nil {
		s += ": " + e.Failure.Text()
	}
	return s
}

// String is for scripts and logs.
func (e RestartDue) String() string { return fmt.Sprintf("restart due (attempt %d)", e.Attempt) }

// Action is an instruction to the caller: one of [DeployTask], [StopSources], [TriggerFinal], [CancelTask],
// [FinishTasks], [ScheduleRestart] and [Changed]. Actions must be executed in order.
type Action interface {
	fmt.Stringer
	action()
}

// DeployTask starts a task attempt, whose states the caller must report. The task is TaskDeploying from now on.
type DeployTask struct {
	Task    flow.TaskID
	Attempt flow.Attempt
}

// StopSources ends the input of these tasks at their current position. All of them have been deployed.
type StopSources struct{ Tasks []flow.TaskID }

// TriggerFinal triggers the final checkpoint.
type TriggerFinal struct{ Attempt flow.Attempt }

// CancelTask ends a task immediately. The task may still be deploying.
type CancelTask struct {
	Task    flow.TaskID
	Attempt flow.Attempt
}

// FinishTasks ends all tasks, after the final checkpoint is committed.
type FinishTasks struct{ Attempt flow.Attempt }

// ScheduleRestart requests a [RestartDue] after Delay. Attempt is the number of the new attempt.
type ScheduleRestart struct {
	Attempt flow.Attempt
	Delay   time.Duration
}

// Changed reports the job's new state. For Failing, Restarting and Failed, Cause is the attempt's first failure. For
// Finished and Stopped, it is a failure after the final commit, if any. After a Cancel or Suspend, it is the failure
// whose restart that request prevented, if any.
type Changed struct {
	State State
	Cause *flow.Failure
}

func (DeployTask) action()      {}
func (StopSources) action()     {}
func (TriggerFinal) action()    {}
func (CancelTask) action()      {}
func (FinishTasks) action()     {}
func (ScheduleRestart) action() {}
func (Changed) action()         {}

// String is for scripts and logs.
func (a DeployTask) String() string { return fmt.Sprintf("deploy %s (attempt %d)", a.Task, a.Attempt) }

// String is for scripts and logs.
func (a StopSources) String() string {
	var b strings.Builder
	b.WriteString("stop sources")
	for _, t := range a.Tasks {
		b.WriteString(" " + t.String())
	}
	return b.String()
}

// String is for scripts and logs.
func (a TriggerFinal) String() string { return fmt.Sprintf("trigger final (attempt %d)", a.Attempt) }

// String is for scripts and logs.
func (a CancelTask) String() string { return fmt.Sprintf("cancel %s (attempt %d)", a.Task, a.Attempt) }

// String is for scripts and logs.
func (a FinishTasks) String() string { return fmt.Sprintf("finish tasks (attempt %d)", a.Attempt) }

// String is for scripts and logs.
func (a ScheduleRestart) String() string {
	return fmt.Sprintf("restart as attempt %d after %s", a.Attempt, a.Delay)
}

// String is for scripts and logs.
func (a Changed) String() string {
	if a.Cause != nil {
		return fmt.Sprintf("job is %s: %s", a.State, a.Cause)
	}
	return "job is " + a.State.String()
}
