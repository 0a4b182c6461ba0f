// Package scheduler runs one job, as Flink's JobMaster does: it deploys tasks, assigns splits, triggers and commits
// checkpoints (epochs), and restarts or ends the job.
//
// Pure state machines make the decisions: job.Machine (job and task states), split.Assigner (split assignment) and
// checkpoint.Coordinator (checkpoints). A [Scheduler] is the event loop around them. Tasks, enumerators and committers
// post to its inbox, and it executes the actions that the state machines return.
//
// Each attempt has its own checkpoint coordinator, sources and committers. With a [Storage], an attempt starts as
// follows:
//
//	claim the storage ─► read the latest manifest or the savepoint ─► assign state to tasks ─► repeat the sinks' commit
//	─► remove uncommitted output ─► restore enumerators ─► deploy ─► all tasks run ─► start sources and checkpoints
//
// A checkpoint completes as follows:
//
//	all tasks acknowledge ─► reconcile record counts ─► write the manifest (the commit point)
//	─► sinks publish ─► notify the tasks ─► remove obsolete files
//
// A job in batch mode has a [Batch] instead of a Scheduler (batch*.go). Both commit sink output through a publisher
// (publisher.go), and report to a [Listener].
//
// Invariants:
//
//  1. Only the event loop, which is the goroutine of Run, accesses the state machines.
//  2. The event loop never blocks. Split discovery, commits and savepoint copies do their I/O on other goroutines.
//  3. Run returns only after those goroutines have ended. An attempt starts only after those of the previous one have.
//  4. No split is assigned before all tasks are running.
//  5. A source's unassigned splits are recorded in the same loop iteration that sends the barrier. Splits and barriers
//     reach a task in order, so a checkpoint holds each split once.
//  6. Sinks publish a checkpoint's output only after its manifest is written. The output of the latest manifest is
//     published before any task of the next attempt runs.
package scheduler
