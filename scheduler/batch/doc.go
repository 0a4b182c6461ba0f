// Package batch schedules a job with blocking exchanges: it decides when and where each task runs, and what to
// recompute after a failure or the loss of an intermediate result.
//
// A unit is one subtask of a chain, and is scheduled and restarted independently. An attempt is one execution of a
// unit, and has a unique number. An output is the shuffle data that an attempt has written for its consumers. It is
// stored on a node, and outlives the executor that wrote it. A unit is finished when its latest attempt has succeeded,
// even if its output is lost later.
//
//	          all producers finished,                     all units
//	          none of their outputs lost      succeeded   finished
//	waiting ──────────────────────► running ──────────► finished ──────► commit
//	   ▲                               │                   │
//	   └── delayed ◄── failed ─────────┘                   │
//	   └───────────── output lost and needed, or an input was recomputed
//
// A [Machine] maps events to actions, without a goroutine, clock or I/O. [Splits] does the same for a source's splits.
//
// Invariants:
//
//  1. A finished unit has read the output of the latest attempt of each of its producers. All committed output
//     therefore derives from one attempt of each unit.
//  2. A finished unit runs again only if its output is lost and a pending unit needs it, or if one of its producers
//     runs again, because the new output may be partitioned differently.
//  3. Two attempts of a unit never run at the same time, unless one is on an unreachable executor.
//  4. A source subtask that runs again reads the same splits as before, so the other subtasks need not run again.
//
// Shuffle stores and sinks reject an attempt that is older than one they know. A journal in checkpoint storage
// (docs/format/journal.md) records the finished units. After a failover the next coordinator reads it, asks the agents
// which outputs they still have, and resumes. Agents serve outputs on a separate port. A consumer that cannot reach an
// agent for 3 s reports all outputs on that node as lost.
//
// If the program sets no parallelism, a chain that reads a hash exchange gets one task per 16 MB of input, up to the
// plan's parallelism.
package batch
