// Package operator is the contract between user code and the runtime, and the
// operators that come built in.
//
// An [Operator] is one instance of a graph's operator inside one task. It has two
// halves. The typed half is its inlets and outlets: batches arrive at a
// [Receiver] and leave by an [Output], by direct typed calls, with no interface
// value for a record. The untyped half is the Operator interface: the task that
// owns the chain calls it for everything that is not a record.
//
// A task hands control records along its chain itself, operator by operator from
// the head on: an operator does not forward a watermark, it handles it, emits
// what follows from it, and returns the watermark that the next operator sees.
//
// Invariants:
//
//  1. All calls to an operator come from its task's goroutine, one at a time.
//     [Task.Mail] and [Task.Wake] are the only methods other goroutines may call.
//  2. A batch given to Receive is lent for the call; see [flow.Batch].
//  3. When an operator returns from any call, what it emitted during the call has
//     left it: no operator holds a partly filled batch between calls.
//  4. An error returned from a call fails the task. A panic in user code is caught
//     by the task and becomes a failure that names the operator and the record.
//
// # Optional interfaces
//
// The task looks whether an operator has these methods as well, and calls them
//
//   - at each barrier, and before the first record after a restart: [Keeper]; after a barrier that
//     returned something: [Stager]
//   - when there is nothing else to do: [Idler], [Holder], [Planner]
//   - when the job is to end before its input does: [Stopper]
//   - when something has failed, for the message: [Failer], [Positioner], [RecordPositioner]
//   - when the job's side has decided who reads what: [SplitReceiver], [SplitWaiter]
//   - when the chain is built, and at the watermarks of ports that stand aside: [Sided]
//
// Connectors have others:
//
//   - readers, when an epoch is committed: [EpochReader]; when a split is silent: [QueueReader],
//     [FetchReader]; when a function has failed on a record: [PlaceReader]; when metrics are read: [BacklogReader]
//   - enumerators, after Restore: [Chooser]
//   - writers, when the input has ended: [Flusher]
//   - committers, when an attempt begins: [Recoverer]; before each commit: [Auditor]; at each epoch
//     and restart: [Totaler]; after the last commit of a run: [Ender]; when the job has ended: [Clearer]
//
// The guide docs/guide/writing-connectors.md says what they are for.
//
// # Why batches
//
// Counters, error checks and type assertions cost once for a batch, and one indirect call for each record is left: the
// user's function. At 1,024 records a batch still fits the processor's cache; 4,096 gain a tenth at four times the memory
// in every partition. A [Cursor] notes the index of the record in hand, one store for each: after a panic or an error, the
// last operator of the chain with a cursor set is the one to blame.
//
// A func(T) T on a struct of six fields takes 20 ns, since the compiler copies it in wider units than those just written
// and each load waits for the stores; a func(*T) takes 1.5 ns. So sdk has Update and FilterMap, which read a record where
// it lies. Pointers as records would push each to the heap, and a user who kept one would see it change.
//
// # Generic code
//
// A program compiles the engine's generic code anew for each of its types, at each build. So what depends on no type is
// compiled once, and generic functions are a thin skin around it: look-ups by key in state, the loop that divides a batch
// in shuffle, the loops over a batch here. Write a new operator as if there were one type of record, then make only that
// loop and the calls of users' functions generic. Prefer functions to generic types with methods, which are all compiled
// whether called or not. Package flow/layout moves values of types that the compiler does not know, and [flow.Rows] is a
// batch without its type. A test in internal/lint refuses more generic lines in a package than its limit; whoever raises
// one says why.
package operator
