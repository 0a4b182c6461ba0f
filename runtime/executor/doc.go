// Package executor supervises the executors of an agent: it starts a process for each allocation, sends it its
// configuration and commands, reads its events, stops it, and stores its output.
//
//	Apply ─► Manager ── one goroutine for each allocation ── lifecycle (pure state machine)
//	                          │ spawn, stdin: config, commands      ▲ fd 3: events
//	                          ▼                                     │ wait: exit status
//	                     executor (own process group, own directory, own log)
//
// An executor's standard input begins with api.ExecutorConfig, as one line of JSON; the following lines are
// api.ExecutorCommands. It writes api.ExecutorEvents to file descriptor 3, one per line. Its standard output and
// standard error go to its log.
//
// The leader's desired state for an agent is a set of api.Assignments. An executor is ready once it has reported its
// addresses. To stop it, the Manager closes its input, sends SIGTERM after a grace period, and SIGKILL after another.
//
// Invariants:
//
//  1. An executor dies with its agent: by a signal from the kernel on Linux, and by the end of its input everywhere.
//     Its descendants are killed with it, or at the latest by the next Manager in the same directory.
//  2. Every process is reaped. Its process group has been killed when its exit is reported. Close returns when no
//     process is left.
//  3. A Manager starts an allocation only once, however often Apply repeats it.
//  4. An executor's output and events are untrusted: lines, events, logs and reasons are bounded, and invalid events
//     are skipped and noted in the log. An executor that prints faster than the disk can write is blocked. A full disk
//     only drops log lines, and the log records the gap.
//  5. An executor's environment has only the variables that are listed for it, not the rest of the agent's. Secrets go
//     only into the environment, and only for jobs of the tokens that may use them. Their values are masked in the
//     executor's output and reports.
//  6. Names of jobs, allocations and secrets are validated before they become part of a path.
//  7. Updates are coalesced: a report or command that a newer one has superseded is not sent.
//  8. A spare (see Manager.Prestart) receives no configuration, and so needs no lease. An allocation adopts it only if
//     it would start an identical process. Otherwise the spare is gone before the allocation's process starts.
//
// All methods of Manager may be called from any goroutine. Options.Report and Options.Answer are called from the
// allocation's goroutine, one call at a time for each allocation, and block only that allocation.
package executor
