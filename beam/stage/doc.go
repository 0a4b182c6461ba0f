// Package stage has the operators that execute a translate.Plan on the engine, and builds their graph.
//
// Terms:
//
//   - A chunk is a run of encoded elements of a collection. Stages send each other chunks.
//   - A keyed element is a view of one element in a chunk, with the position of its key. Keyed exchanges carry these.
//   - A stage runs the user's code on SDK workers, one bundle at a time.
//   - A bundle attempt is one execution of a bundle on a worker. A failed bundle is retried.
//   - A shard is the part of an attempt for a subset of the keys, in a stateful stage. Each shard is one Fn API bundle.
//   - A slot is the state of a key and window: see package window.
//   - An epoch is the engine's term for a checkpoint and the interval that it closes.
//
// Invariants:
//
//  1. A stage has nothing in flight between bundles, and no bundle is open at a checkpoint barrier.
//  2. A bundle's output is emitted only when the bundle has succeeded, unless it exceeds Options.Output. In that case a
//     failure fails the task, and the job resumes from its last checkpoint.
//  3. A stage's output watermark does not advance while a bundle is open.
//  4. Memory is bounded: a bundle's input by the bundle limits, its output by Options.Output plus the worker's
//     in-flight limit, and a group by Options.Group. Pending output that blocks other users of the worker is spilled to
//     a file.
//  5. Graph rejects a plan that these operators cannot execute.
//
// An operator belongs to its task's goroutine. Workers and JobMetrics are safe for concurrent use. Events from an SDK
// worker are queued, and the task handles them through its mailbox.
//
// Files:
//
//   - the graph: graph.go, options.go, unsupported.go;
//   - a stage and its bundles: stage.go, bundle.go, attempt.go, shard.go, workers.go, finalizations.go; the next four
//     items are optional features of a stage (feature.go);
//   - user state and timers: keys*.go, user_*.go on top of bags.go, lists.go and multimaps.go, timers.go,
//     cache_tokens.go, sorted_input.go;
//   - side inputs: side_*.go, panes.go;
//   - splittable DoFns: splittable.go, residuals.go, split_results.go, truncate.go;
//   - state-backed iterables for large groups: large_groups.go, group_assembler.go;
//   - elements between stages: chunk.go, chunker.go, chunk_writer.go, exchange.go, element.go;
//   - GroupByKey: group*.go, merge.go, worker_call.go;
//   - sources: impulse.go, one_split.go, teststream*.go; stable input: stable_input.go.
//
// # Elements and bundles
//
// The next worker reads exactly the bytes that the previous one sent. Chunks are forwarded, rebalanced for a reshuffle,
// or broadcast to a side input. Individual elements are parsed only before a GroupByKey or a stateful stage, where the
// encoded key is hashed and compared as bytes.
//
// A bundle ends after 10,000 elements, 4 MB or 1 s, when the task is idle, and before a barrier or a watermark that
// fires timers. Its state changes are buffered like its output, so a failed bundle can be retried, for four attempts in
// total. Metrics are committed with checkpoints, like the records of a transactional sink, so committed metrics are
// exact across failures.
//
// # Time
//
// A stage's output watermark is the minimum of its input watermark and the holds of its timers, its residuals and its
// open bundle. When all input has ended, or the job is drained, processing-time timers fire immediately, as in the
// Flink and Spark runners. Timers that they set fire immediately too, for ten rounds, and then wait for their time.
// Elements in no window, which sliding windows with gaps produce, are dropped from the worker's output and counted as
// weir:dropped_in_no_window.
//
// # State and side inputs
//
// Go and Java DoFns block on each state request, so a bundle is divided into 32 shards that a worker processes
// concurrently. Each shard has a cache token: while the shard's bundles succeed on the same worker, that worker may
// reuse the state that it has read and written. The Java and Python SDKs do, and so does the Go SDK with package
// statecache.
//
// Each subtask holds a whole side input in memory, by window, and workers read it in pages. Main input elements whose
// side inputs are not ready are buffered in keyed state. In a checkpointed job, a log upstream of the broadcast stores
// each side input once for all subtasks.
//
// A group larger than a megabyte is sent as a state-backed iterable to workers that support it. Go workers do not, and
// receive whole groups of up to 256 MB.
package stage
