// Package split assigns the splits of a source to its subtasks. The enumerator discovers splits, an [Assigner] assigns
// them, and the caller sends the assignments to the tasks.
//
// The assigner knows only a split's [ID]. The caller stores its contents and its restored position, and adds restored
// splits with Found, like new ones.
//
// A split is queued until it is assigned, and then owned by a subtask until Finished. A subtask is live after Register.
//
// Invariants:
//
//  1. A split is queued, owned by one live subtask, or finished. Only finished splits can be forgotten.
//  2. Splits are assigned in the order in which they were found.
//  3. Each live subtask receives [NoMore] once, when discovery has ended and all splits are finished. A subtask that
//     runs out of splits does not receive it earlier, because flow.Frontier.Siblings relies on all subtasks ending
//     together. Until then that subtask must be marked idle, or it holds back the watermark.
//
// Bounded splits are assigned on demand, so that a fast subtask reads more of them. Splits that are read concurrently
// are spread evenly. A subtask holds back the watermark until it is marked idle, because it may be about to receive a
// split with old records.
//
// Nothing here starts a goroutine, reads a clock or does I/O. An Assigner is not safe for concurrent use.
package split
