// Package control is the cluster leader's reconciliation logic, as a pure function. [Decide] compares the desired and
// the actual state of all nodes, jobs and allocations, and returns the changes to make. The leader calls it again after
// every change, and at the time that the decision names.
//
//	registry view ──┐
//	heartbeats ─────┼─► Cluster ─► Decide ─► Decision ─► Raft commands
//	clock ──────────┘
//
// The leader's loop is
//
//	v := registry.View()
//	d := control.Decide(control.From(v, heard, now, version), options)
//	propose each of d.Commands(v.Index(), ...); a rejected command is decided again
//	wait for a registry change, a heartbeat from a node that had none, or d.Next
//
// Regular heartbeats need no new decision, because d.Next is no later than the earliest lease expiry.
//
// A node is lost when its lease expires. An executor that was told to stop is ending, and holds its slots until it has
// exited. A job is moving while its executors migrate off a draining node. A try counts a job's consecutive executor
// failures.
//
// The loop is level-triggered: each step depends on the current state, not on earlier steps.
//
//	submitted ─► pending ── fits ──► executors are placed: starting ── the coordinator reports ─► running
//	                ▲                          ▲
//	                │ no free slots            │ free slots
//	                └──── an executor has exited or is lost ◄── running
//	running ── stop or save, sent to the coordinator ─► stopping ── it reports ─► stopped: executors are stopped
//	any ── cancel, sent to the coordinator; executors are stopped after a timeout ─► cancelled
//	any ── too many consecutive executor failures ─► failed
//	a new version that never ran ── fails, or cannot start ─► the previous version is resubmitted (rollback)
//
// Invariants:
//
//  1. Decide is deterministic and stateless, so a new leader continues correctly whichever of the old leader's changes
//     were committed.
//  2. Decide converges: once a decision is applied, the next one for the same time changes only status reasons.
//  3. A job has at most one coordinator per term, and every new coordinator gets a new term.
//  4. Slots are allocated only on ready nodes, and never beyond their capacity. Executors that are ending or
//     unreachable hold their slots until they are known to be gone.
//  5. A job gets all its missing slots, or none.
//  6. The coordinator decides whether its job is running and how it ends. If the coordinator is lost, only it is
//     replaced; the job's other executors keep running.
//
// [ChooseOwners] does the same for the shards of stream storage.
//
// Nothing here starts a goroutine, reads a clock or does I/O. Times are Unix microseconds on the leader's clock. If
// that clock steps back, no wait takes more than twice as long.
package control
