// Package environment starts and supervises the SDK workers of a pipeline's environments.
//
// An environment says how to run the pipeline's user code: in an external worker pool (LOOPBACK, EXTERNAL), as a
// command (PROCESS), in a container (DOCKER), or in any of several (ANYOF). A [Pool] maintains a fixed number of
// workers for one environment of one job. Each worker runs in a slot, which replaces the worker when it dies.
//
// Invariants:
//
//  1. [New] rejects an environment that cannot be started on this host, and names its URN.
//  2. The pool fails, with the tail of the worker's log, if a worker does not connect within StartTimeout, or if a slot
//     needs more than Restarts replacements within RestartWindow.
//  3. Every worker has a new id, even when it replaces another.
//  4. When [Pool.Run] returns, all processes that it started and their children have exited, and external worker pools
//     have been asked to stop their workers.
//
// Run owns one goroutine per slot, and those that read process output. The other methods of a Pool are safe for
// concurrent use.
package environment
