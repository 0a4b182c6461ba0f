// Package operator defines the contract between user code and the runtime, and contains the built-in operators.
//
// An [Operator] is one instance of a job graph's operator within one task. Its interface has two parts. The typed part
// consists of its input and output ports (inlets and outlets): batches arrive at a [Receiver] and leave through an
// [Output], by direct typed calls, without boxing records. The untyped part is the Operator interface, which the task
// that owns the chain calls for everything other than records.
//
// The task itself passes control records along its chain, one operator at a time, starting at the head. An operator
// does not forward a watermark: it handles the watermark, emits the resulting records, and returns the watermark for
// the next operator.
//
// Invariants:
//
//  1. All calls to an operator come from its task's goroutine, one at a time. [Task.Mail] and [Task.Wake] are the only
//     methods that other goroutines may call.
//  2. A batch passed to Receive is valid only during the call; see [flow.Batch].
//  3. When an operator returns from a call, everything that it emitted during the call has been sent downstream: no
//     operator holds a partly filled batch between calls.
//  4. An error returned from a call fails the task. The task recovers a panic in user code and reports it as a failure
//     that names the operator and the record.
//
// # Optional interfaces
//
// The task checks whether an operator also implements these interfaces, and calls them:
//
//   - at each barrier, and before the first record after a restart: [Keeper]; after a barrier that returned a
//     committable: [Stager]
//   - when the task has no other work: [Idler], [Holder], [Planner]
//   - when the job is stopped before the end of its input: [Stopper]
//   - after a failure, to build the error message: [Failer], [Positioner], [RecordPositioner]
//   - when the scheduler has assigned splits: [SplitReceiver], [SplitWaiter]
//   - when the chain is built, and on watermarks of side inputs: [Sided]
//
// Connectors have further optional interfaces:
//
//   - readers, when a checkpoint is committed: [EpochReader]; when a split has no records: [QueueReader],
//     [FetchReader]; when a user function has failed on a record: [PlaceReader]; when metrics are read: [BacklogReader];
//     when a split is assigned: [BackfillReader]
//   - enumerators, after Restore: [Chooser]
//   - writers, when the watermark advances: [WatermarkWriter]
//   - writers, when the input has ended: [Flusher]
//   - committers, when an attempt starts: [Recoverer]; before each commit: [Auditor]; at each checkpoint and restart:
//     [Totaler]; after the last commit of a run: [Ender]; when the job has ended: [Clearer]; after a start from a
//     savepoint: [Resyncer]; instead of Commit: [AtomicCommitter]
//
// docs/guide/writing-connectors.md explains their purpose.
//
// # Why batches
//
// Counters, error checks and type assertions are paid once per batch, which leaves one indirect call per record: the
// user's function. A batch of 1,024 records still fits in the CPU cache; 4,096 records are a tenth faster, but need
// four times the memory in every partition. A [Cursor] tracks the index of the current record, with one memory write
// per record. After a panic or an error, the failure is attributed to the last operator in the chain whose cursor is
// set.
//
// A func(T) T on a struct of six fields takes 20 ns, because the compiler copies the struct in wider units than those
// just written, so each load waits for the stores; a func(*T) takes 1.5 ns. That is why sdk has Update and FilterMap,
// which access a record in place. Using pointers as records would move every record to the heap, and a user who
// retained one would see it change.
//
// # Generic code
//
// A program instantiates the engine's generic code for each of its types, in every build. Type-independent code is
// therefore compiled once, and generic functions are thin wrappers around it: the key lookups in state, the loop that
// partitions a batch in shuffle, and the loops over a batch here. Write a new operator as if there were a single record
// type, then make only that loop and the calls to user functions generic. Prefer functions to generic types with
// methods, because all methods are compiled whether or not they are called. Package flow/layout moves values whose
// types are unknown at compile time, and [flow.Rows] is an untyped batch. A test in internal/lint limits the number of
// generic lines in each package; a change that raises a limit must give the reason.
package operator
