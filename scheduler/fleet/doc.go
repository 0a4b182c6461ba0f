// Package fleet presents a job's executors as one api.Worker, so that a scheduler deploys to a cluster exactly as it
// deploys to the worker in its own process.
//
// An executor is a member from Join until Leave; if it reconnects under the same name, it is a new member. A slot runs
// one subtask of each chain. A deployment is the tasks of one attempt, each assigned to an executor.
//
// [Roster] makes the decisions, without a goroutine, clock or I/O. [Fleet] consults the roster under a lock, and calls
// the executors and the scheduler after releasing it.
//
//	scheduler ── Deploy ──► Fleet ──┬─► executor a: its tasks, and the locations of all tasks
//	                                └─► executor b: …
//	          ◄── TaskState, Ack … ─┴── (only for the executor's own tasks)
//
// Invariants:
//
//  1. The end of each task is reported exactly once: by its executor, or as a failure if the executor leaves first.
//  2. No message from an executor is forwarded after it has left.
//  3. Messages to an executor are sent in the order in which the scheduler issued them.
//  4. Subtasks with the same index run on the same executor, so forward exchanges stay within a process.
//
// Fleet is safe for concurrent use, but only the scheduler's goroutine may call the methods of api.Worker.
package fleet
