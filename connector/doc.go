// Package connector builds sources and sinks from functions that may block on an external system. Its subdirectories
// contain the built-in connectors.
//
// [Source] takes a function that lists splits and a function that fetches the records of a split from a given position.
// It manages goroutines, prefetching, positions, backoff after errors, rate limits and the end of each split.
//
// [Sink] takes a function that writes a batch of rows. It stages the rows until their checkpoint completes, and manages
// batching, ordering and retries.
//
// The guide docs/guide/writing-connectors.md begins with an example of each. For more control than the settings of this
// package offer, implement [operator.Source] and [operator.Sink] directly.
//
// Invariants:
//
//  1. The position in a checkpoint is the position after the last record that was emitted into the job, never after a
//     record that was only prefetched.
//  2. Prefetched records are bounded in bytes, although a page in flight may exceed the bound. The pages of a paused
//     split do not count, so that they cannot block the fetching of other splits.
//  3. Nothing is retried indefinitely: a persistent error fails the task, and a non-retryable error fails it
//     immediately.
//  4. A function that panics fails its task, not the process.
//
// Sources and sinks are immutable values. Their functions are called on goroutines that this package owns and that end
// with the task.
package connector
