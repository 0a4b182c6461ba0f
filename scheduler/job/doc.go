// Package job is the lifecycle of a job and its tasks, as a pure state machine that maps events to actions. The caller
// deploys tasks, drives the checkpoint coordinator and notifies the user.
//
// The states of a job:
//
//	Created ── Start ──► Deploying ── all run ──► Running ── sources ended ──► Finishing ──► Finished
//	                         └───────── Stop ────────┴──────► Stopping ─────────────────────► Stopped
//	any of these ── Cancel ──► Cancelling ── all tasks ended ──► Cancelled, or Stopped after a Suspend
//	any of these ── failure ─► Failing ───── all tasks ended ──► Failed
//	                                              └► Restarting ── RestartDue ──► Deploying
//
// Every successful end takes the same path. The sources end, by themselves or after a Stop. Each task processes its
// remaining input and becomes Drained. Then the final checkpoint is triggered, and after its commit the tasks finish.
// The final barrier is sent after the last task is drained, not right after the last record, so that regular
// checkpoints continue during a long drain and the final one is short.
//
// NothingLeft takes a Deploying job straight through Finishing to Finished: an earlier attempt committed the final
// checkpoint.
//
// The states of a task:
//
//	TaskCreated → TaskDeploying → TaskRunning → TaskDrained → TaskFinished
//	                  └───────────────┴──────────────┴──────► TaskFailed, TaskCancelled
//
// Invariants:
//
//  1. Every pair of state and event is defined. An event that is impossible, late or from another attempt changes
//     nothing.
//  2. Finished, Stopped, Cancelled and Failed are terminal. In these states all tasks have ended.
//  3. The first failure is the root cause. Failures that result from cancellation are ignored.
//  4. Once the final checkpoint is committed, the job ends as Finished or Stopped, whatever fails later. Its results
//     are published, and a user who saw Failed would run it again and duplicate them.
//
// The caller has two duties. It reports a terminal state for every task of the attempt, which is TaskFailed if the
// task's process is lost. It also reports the outcome of a commit in progress before the end of the last task.
//
// Nothing here starts a goroutine, reads a clock or does I/O. A Machine is not safe for concurrent use.
package job
