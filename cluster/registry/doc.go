// Package registry is the cluster's replicated state machine. It holds the nodes, jobs, allocations, artifacts,
// schedules and events. The servers agree on a log of commands (cluster/raft), and each applies them to its own
// Registry.
//
//	Encode(&PutAllocs{...}) ─► raft ─► Apply(index, entry) on every server ─► Result
//	                                     │
//	     View(): an immutable snapshot ◄─┴─► Watch(index): closed by the next change
//
// An entry is an encoded command with its timestamp and author. A record is the state of one node, job, allocation or
// artifact. A record's index is the log index of its last change that affects scheduling, like Nomad's modify index. A
// scheduling command carries the index of the view that it was based on, and is rejected if a record that it concerns
// has changed since (optimistic concurrency control).
//
// Invariants:
//
//  1. Apply is deterministic: it uses no clock, randomness or map order. Replicas that have applied the same entries
//     are equal.
//  2. Apply returns a Result for any input, and never panics. A rejected command changes nothing.
//  3. An ended allocation never runs again. An ended job changes only through a new version, or a request to run again.
//  4. An allocation is placed only on a ready node with enough free slots.
//  5. A job's term never decreases, and each new coordinator increases it.
//  6. A job report is accepted only from the coordinator of the job's latest term and version.
//  7. Memory is bounded by the constants in limits.go.
//  8. A replica that encounters a command from a newer release reports that (Behind), and stops taking snapshots, so
//     that it can apply the command from the log after an upgrade.
//
// A Registry is safe for concurrent use, but calls of Apply and Restore must be serialized. It starts no goroutine.
// Records are copy-on-write: views share them, and return copies.
package registry
