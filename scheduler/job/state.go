package job

import "fmt"

// State is the state of a job.
type State uint8

const (
	// Created: the job is known and nothing was started.
	Created State = iota
	// Deploying: tasks are being started.
	Deploying
	// Running: all tasks run.
	Running
	// Finishing: all sources have ended. The tasks are draining, and the final checkpoint follows.
	Finishing
	// Stopping is Finishing after a Stop.
	Stopping
	// Cancelling: the tasks are being cancelled at the user's request.
	Cancelling
	// Failing: the tasks are being cancelled because something failed.
	Failing
	// Restarting: all tasks have ended, and the restart delay is running.
	Restarting
	// Finished: all input was processed and all results are committed.
	Finished
	// Stopped: the user stopped or suspended the job. After a Stop, the results of all input that was read are
	// committed.
	Stopped
	// Cancelled: the user ended the job without draining it.
	Cancelled
	// Failed: the job ended because of a failure.
	Failed
)

var stateNames = [...]string{"created", "deploying", "running", "finishing", "stopping", "cancelling", "failing",
	"restarting", "finished", "stopped", "cancelled", "failed"}

// String is the state's name in lower case.
func (s State) String() string {
	if int(s) < len(stateNames) {
		return stateNames[s]
	}
	return fmt.Sprintf("state(%d)", uint8(s))
}

// Terminal reports whether a job never leaves s.
func (s State) Terminal() bool { return s >= Finished }

// TaskState is the state of one attempt of a task.
type TaskState uint8

const (
	// TaskCreated: the task is known and nothing was started.
	TaskCreated TaskState = iota
	// TaskDeploying: the task is being started.
	TaskDeploying
	// TaskRunning: the task's loop runs.
	TaskRunning
	// TaskDrained: the task has processed all its inputs to their end. It keeps running to handle barriers.
	TaskDrained
	// TaskFinished: the task ended successfully.
	TaskFinished
	// TaskFailed: the task ended because of a failure.
	TaskFailed
	// TaskCancelled: the task ended because it was cancelled.
	TaskCancelled
)

var taskStateNames = [...]string{"created", "deploying", "running", "drained", "finished", "failed", "cancelled"}

// String is the state's name in lower case.
func (s TaskState) String() string {
	if int(s) < len(taskStateNames) {
		return taskStateNames[s]
	}
	return fmt.Sprintf("task-state(%d)", uint8(s))
}

// Terminal reports whether a task in s has ended.
func (s TaskState) Terminal() bool { return s >= TaskFinished }
