// Package health has the HTTP API's types for the health of a cluster: how many failures it tolerates, and which agents
// reduce that number. They are plain data.
package health

import "github.com/weirflow/weir/api"

// NodeUnwritable is shown instead of ready for an agent that cannot write to its data directory. It is never stored.
const NodeUnwritable api.NodeStatus = "unwritable"

// Cluster describes the redundancy of a cluster, as the leader sees it.
type Cluster struct {
	// Tolerance is the number of further agents that may fail at the same time without an outage or a loss of data. It is the
	// lower of VoterTolerance and ReplicaTolerance.
	Tolerance int `json:"tolerance"`
	// Voters is the number of servers that elect the leader.
	Voters int `json:"voters"`
	// HealthyVoters is the number of voters that are up, have caught up with the leader, and can write.
	HealthyVoters int `json:"healthy_voters"`
	// VoterTolerance is the number of healthy voters beyond a majority.
	VoterTolerance int `json:"voter_tolerance"`
	// ReplicaTolerance is the number of agents with stream data that may fail. It is absent if the agents' disks hold no streams.
	ReplicaTolerance *int `json:"replica_tolerance,omitempty"`
	// ReplicaProblem is why ReplicaTolerance is 0.
	ReplicaProblem string `json:"replica_problem,omitempty"`
	// StreamProblem is why some partitions of streams that are spread have no leader. Tolerance is then 0.
	StreamProblem string `json:"stream_problem,omitempty"`
	// Nodes lists all servers and brokers, and the other workers that have a problem, sorted by name.
	Nodes []Node `json:"nodes"`
}

// Role is an agent's part in electing the leader.
type Role string

// The roles of agents.
const (
	Leader   Role = "leader"
	Voter    Role = "voter"
	NonVoter Role = "non-voter" // a new server that is catching up
	Rejected Role = "rejected"  // a server that was not allowed to join
	Worker   Role = "worker"
)

// Node describes the health of an agent.
type Node struct {
	ID   api.NodeID `json:"id"`
	Name string     `json:"name"`
	Role Role       `json:"role"`
	// Shards lists the shards of stream storage that a broker owns, if the streams are spread. Shard 0 is the leader's.
	Shards []int `json:"shards,omitempty"`
	// Problem is empty if the agent is healthy.
	Problem string `json:"problem,omitempty"`
}
