// Package async implements async I/O: operators that call an external system for each record, with many requests in
// flight at once.
//
// Terms:
//
//   - call: one request to the external system, for one record or for several records with the same lookup key. With
//     retries, a call consists of several attempts.
//   - capacity: the maximum number of records in the operator that are waiting for a response or for their turn to be
//     emitted.
//   - order: the structure that decides which completed record may be emitted next; see below.
//
// A call runs on a worker goroutine; the number of workers equals the highest number of concurrent calls so far. A
// completed call is added to a list and the task receives mail. Everything else runs on the task's goroutine:
//
//	Receive ──► order ─────────────────────────► emit, advance watermark
//	   │          ▲ finish                            ▲
//	   └► call ···┴··· landed ··· mail ···► drain ────┘
//
// An ordered operator emits records in input order. An unordered operator emits them as soon as possible, but never
// across a watermark: only the records between two watermarks can be reordered.
//
// An operator that is at capacity waits in Task.Yield, in the middle of a batch, and so does one whose input has ended.
// A barrier does not wait: in-flight records are stored in the checkpoint, and their calls are repeated after a
// restore. The barrier waits for the calls to complete only if the record type cannot be serialized, or if the job has
// a transactional source.
//
// Invariants:
//
//  1. Each record is either emitted once, with its original timestamp, or rejected once.
//  2. A watermark is emitted after all records that preceded it, and before all records that followed it.
//  3. Neither the number of records in the operator nor the number of in-flight calls exceeds the capacity.
//  4. When Close returns, no goroutine is left, unless a user function ignores its context, which the error then
//     reports.
//
// These operators must be the head of their chain: while one yields, mail for another operator of the same task could
// re-enter it.
package async
