// Package task runs one subtask of an operator chain, on one goroutine with a mailbox.
//
// The task loop calls all user code, one event at a time: batches from the input gates or the source, control records,
// timers and mail. User code therefore needs no locks.
//
//	       mail ──────────┐
//	       timers ────────┤
//	gates ─ aligner ──────┼──► head ► op ► op ► writers
//	       frontier ──────┘
//
// Records pass along the chain through typed calls that the task does not see. The task forwards everything else. For a
// watermark, it calls the operators in topological order, each with the watermark that its predecessor returned. For a
// barrier, it calls all operators, and then sends the barrier after their output.
//
// While a writer has no credit, the loop reads no input, but still handles mail. When there is no input, it flushes the
// writers and parks. A batch is therefore sent when it is full or the task is idle, and no buffer timeout is needed.
//
// Time is measured only around parking: a parked task is backpressured if a writer has no credit, and otherwise idle.
// The remaining time is busy time.
//
// The head operator may have side inputs (operator.Sided). Each has its own frontier, whose watermark only the head
// sees.
//
// A checkpoint (an epoch) has two phases. In the synchronous phase, between two records, the task freezes its keyed
// state, copies the small operator state, forwards the barrier and resumes. In the asynchronous phase, a goroutine
// writes the snapshot to storage and acknowledges the checkpoint. The state backend does its deferred work in steps
// between batches, for a bounded share of the time.
//
// A source task defers a barrier while its source is inside a transaction; see deferral.
//
// A restore loads the keyed state, opens all operators, and restores their operator state, before the first record.
//
// State queries (package queryable) are answered between batches. A parked task lends its state to the caller instead.
// While queries arrive, the loop also polls the process's connections for them; see frames.Poll.
//
// A source may drive the job's clock; see operator.Settled. Processing time is then frozen, and advances only at
// barriers: a task fires the timers that are due at the old time before it forwards the barrier, and those that are due
// at the new time afterwards.
//
// Invariants:
//
//  1. Only the goroutine of Run calls operators.
//  2. Each barrier passes through every task of the job, including tasks whose input has ended: a task runs until it is
//     told to finish, or is cancelled.
//  3. A panic fails the task with an error that names the operator; the process survives.
//  4. Run returns when the operators are closed and the task's goroutines have exited.
//  5. Each aligned checkpoint is acknowledged, declined, or aborted by the coordinator. Checkpoints are acknowledged in
//     order. The committables of a failed checkpoint are included in the next one.
package task
