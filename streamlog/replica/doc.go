// Package replica stores the files of a log on the disks of several machines. docs/internals/stream-replication.md
// explains the protocol.
//
// A file is a chain of fragments. A fragment is a run of journal entries with up to three replicas, each a file on the
// [Disk] of a node. The [Catalog] lists the fragments and their nodes; appends do not pass through it. One leader at a
// time writes, and the catalog gives each leader a higher epoch. Each shard of the log has its own catalog, leader and
// epochs, and its own directory on each disk. ring.go explains how the shards share the disks.
//
// The protocol (leader.go, write.go, recover.go, read.go, repair.go and place.go) has no goroutines, clocks or I/O. It
// exchanges messages through a port, which [Store] implements with the network and the tests with a seeded scheduler.
//
// Invariants:
//
//  1. An entry is acknowledged only after two replicas have synced it.
//  2. A shard's directory persists an epoch before it executes a request of that epoch, and then rejects all lower epochs.
//  3. No acknowledged entry lies beyond the end of a closed fragment, and that end never moves.
//  4. A replica exists before the catalog lists it, so a missing replica is a lost one and never counts as empty.
//  5. All replicas of a fragment have the same bytes at the same position, so copying between them is always safe.
//  6. A replica is deleted only if the catalog of its shard does not list it.
//  7. Timeouts affect only availability.
package replica
