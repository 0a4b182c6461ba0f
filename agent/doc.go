// Package agent is the cluster daemon. It combines membership (cluster/gossip), consensus and scheduling (cluster/raft,
// scheduler/control) and the supervision of executors (runtime/executor).
//
//	           orders, lease                      assignments
//	leader ◄────────────────► link ──────────────────────────► executor.Manager ── processes
//	  │ scheduler/control        reports: statuses, answers         │
//	  └─ raft: registry                    ▲────────────────────────┘
//
// The link is an agent's connection to the leader. A heartbeat (api.Report) carries the statuses of the agent's
// executors. The response (api.Orders) carries their complete desired state, and a lease: the time for which the agent
// may run them without another response.
//
// Invariants:
//
//  1. An agent starts no executor without a lease, and its executors are dead before the lease expires.
//  2. An agent ignores orders that are older than those it has applied.
//  3. The leader has only soft state: durable state is in the registry, and heartbeats repeat the rest.
//  4. Each scheduling decision is based on one view of the registry. If the registry rejects a command, the leader
//     decides again on a new view.
//
// agent.go starts the agent, and run.go runs it. backend*.go implements the HTTP API of a server. The leader is in
// leader.go, status.go, lost_agent.go, autoscale*.go and collect_programs.go, and the agent's side of the heartbeat
// protocol is in link.go. Requests between agents are in members.go, forward.go, programs.go and gossip_keys.go. Stream
// storage is in streams*.go, and the SQL server in database*.go.
//
// The leader and the link run their own goroutines; their methods may be called from any goroutine.
package agent
