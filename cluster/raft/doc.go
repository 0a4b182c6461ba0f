// Package raft replicates the registry across a cluster's 1, 3 or 5 servers, using hashicorp/raft. A command is
// acknowledged only after a quorum has stored it on disk.
//
//	Node.Apply(command) ─► log of a quorum ─► registry.Apply on every server ─► Result
//
// A server is an agent that is a Raft peer. A new leader has caught up when it has applied all entries of earlier
// terms. Only then is [Options.Lead] called.
//
// Invariants:
//
//  1. If Apply succeeds, every future leader applies the command, even if a minority of the disks is lost.
//  2. Lead runs on at most one server per term, and never twice at once on a server. Its context ends when the server
//     observes that it has lost leadership.
//  3. A server that cannot apply a command from a newer release (registry.Behind) transfers leadership instead of
//     leading.
//  4. The cluster is bootstrapped once, with exactly the expected number of servers, none of which has stored state.
//     The leader then changes the membership one server at a time, and only if the live servers remain a quorum. A new
//     server is a non-voter until it has caught up.
//  5. Disk errors never crash the process. The server rejects entries and withholds votes that it cannot store, and
//     recovers when the disk does. If it cannot read an entry that it has yet to apply, it stops participating.
//  6. When Close returns, all goroutines have ended or are about to, whatever the peers do.
//
// A Node is safe for concurrent use. Open starts its goroutines, and Close ends them.
package raft
