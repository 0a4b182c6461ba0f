// Package gossip provides membership and failure detection for a cluster's agents, using hashicorp/memberlist (SWIM).
// Its view is only eventually consistent, and may be stale or wrong. The authoritative state is in cluster/registry.
//
//	seeds ─► Gossip ◄─ UDP, TCP ─► other agents
//	            │
//	            ├─► Members: alive, failed and departed agents
//	            └─► Events: membership changes
//
// A member is an agent, identified by its node ID. Its meta is the metadata that it advertises, in at most 512 bytes. A
// member has failed if it does not respond, and has left if it announced its departure. A seed is an initial contact:
// an address, a DNS name, or a file that lists them.
//
// Invariants:
//
//  1. Without a key, gossip listens only on loopback, unless Options.Open allows more. With a key, messages that no key
//     of the keyring decrypts are dropped.
//  2. Metadata is validated before it is sent and when it is received. A member with invalid metadata is rejected.
//  3. Members and Events return copies, because the library modifies its own list while it is being read.
//  4. The event queue is bounded. A slow reader receives Missed, and must then call Members.
//  5. Seeds that are not members are retried with backoff, up to Options.Rejoin, so that a partitioned cluster heals.
//
// A Gossip is safe for concurrent use. Open starts its goroutines, and Close ends them. The library's goroutines end
// within its timeouts.
package gossip
