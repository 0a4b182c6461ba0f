package agent

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/api/health"
	"github.com/weirflow/weir/cluster/gossip"
	"github.com/weirflow/weir/cluster/registry"
	"github.com/weirflow/weir/streamlog/replica"
)

// serverState is what the leader knows about a server in the Raft configuration.
type serverState struct {
	gossip.Member
	voter bool
	// down means that gossip or the scheduler has lost the server, and lagging that it does not acknowledge the log.
	down, lagging bool
	drained       bool
	// minority has the configuration keys in which it differs from most servers.
	minority string
}

// fault returns why the server cannot stand in for a failed one, or "".
func (s serverState) fault() string {
	switch {
	case s.down:
		return "it is down"
	case s.Disk != gossip.DiskOK:
		return diskProblem(s.Disk)
	case s.lagging || !s.voter:
		return "it has not caught up with the leader"
	}
	return ""
}

// problem is like fault, but includes a configuration that only keeps the server from leading.
func (s serverState) problem() string {
	if s.fault() == "" && s.minority != "" {
		return "its configuration differs from that of most servers in " + s.minority
	}
	return s.fault()
}

// serverStates must be called on the leader.
func (a *Agent) serverStates() (all []serverState) {
	v := a.raft.Registry().View()
	members := a.members()
	servers := a.raft.Servers()
	for _, peer := range a.raft.Peers() {
		id := api.NodeID(peer.ID)
		m, _ := findMember(members, id)
		s := serverState{Member: m, voter: peer.Voter, lagging: !peer.CaughtUp, down: m.Status != gossip.Alive}
		if !s.down {
			s.minority = minorityKeys(m, servers, members)
		}
		if n := v.Node(id); n != nil {
			s.Node.Name = n.Info.Name
			s.down = s.down || n.Gone()
			s.drained = n.Status == api.NodeDraining || n.Status == api.NodeDrained
		}
		s.down = s.down && id != a.node.ID // A new leader may not have registered again yet.
		s.Node.ID = id
		s.Node.Name = cmp.Or(s.Node.Name, peer.ID)
		all = append(all, s)
	}
	return all
}

// findServer finds a server by its ID or name. Of two with the same name, it prefers one that is up.
func findServer(all []serverState, id api.NodeID) (found serverState, ok bool) {
	for _, s := range all {
		if s.Node.ID == id {
			return s, true
		}
		if s.Node.Name == string(id) && (!ok || found.down) {
			found = s
			ok = true
		}
	}
	return found, ok
}

// countVoters returns the number of voters, and how many of them are healthy.
func countVoters(all []serverState) (voters, healthy int) {
	for _, s := range all {
		if s.voter {
			voters++
		}
		if s.fault() == "" {
			healthy++
		}
	}
	return voters, healthy
}

// replicaShortage returns why replicated streams cannot tolerate a failure, or "" if they tolerate one. They never
// tolerate two, however many agents there are, because two replicas acknowledge a write.
func replicaShortage(status *replica.Status) string {
	if status == nil {
		return "the leader has not surveyed the stream replicas; weir stream status shows why"
	}
	usable := 0
	for _, n := range status.Nodes {
		if n.Problem == nil {
			usable++
		}
	}
	switch {
	case usable < replica.Factor:
		return fmt.Sprintf("the streams need %d healthy agents with replicas, and have %d", replica.Factor, usable)
	case status.UnderReplicated > 0:
		return fmt.Sprintf("%d of %d fragments are under-replicated", status.UnderReplicated, status.Fragments)
	}
	return ""
}

// replicaStatus surveys the replicas, or returns the latest periodic survey. It returns nil if there is no result.
func (a *Agent) replicaStatus(survey bool) *replica.Status {
	if a.streams == nil {
		return nil
	}
	open := a.streams.open.Load()
	if open == nil || open.Replicas == nil {
		return nil
	}
	if !survey {
		return a.streams.recentReplicas(open)
	}
	status, complete, _ := a.streams.surveyReplicas(open)
	if !complete {
		return nil
	}
	return &status
}

// hasLocalStreams reports whether this server's disk has the only copy of the streams.
func (a *Agent) hasLocalStreams() bool { return a.streams != nil && a.streams.isLocal() }

// clusterHealth must be called on a server that leads. survey is as in replicaStatus.
func (a *Agent) clusterHealth(survey bool) (h health.Cluster) {
	v := a.raft.Registry().View()
	switch {
	case a.hasLocalStreams():
		h.ReplicaProblem = "streams.storage is local"
	case v.StreamCatalog().ID != "" || a.streams != nil && a.streams.disk != nil:
		h.ReplicaTolerance = new(1)
		h.ReplicaProblem = replicaShortage(a.replicaStatus(survey))
	}
	if h.ReplicaProblem != "" {
		h.ReplicaTolerance = new(0)
	}
	servers := a.serverStates()
	h.Voters, h.HealthyVoters = countVoters(servers)
	h.VoterTolerance = max(0, h.HealthyVoters-(h.Voters/2+1))
	h.Tolerance = h.VoterTolerance
	if h.ReplicaTolerance != nil {
		h.Tolerance = min(h.Tolerance, *h.ReplicaTolerance)
	}
	h.Nodes = slices.Concat(describeServers(servers, a.node.ID), a.troubledOutsiders(v))
	a.streams.addBrokerHealth(&h)
	slices.SortStableFunc(h.Nodes, func(x, y health.Node) int { return cmp.Compare(x.Name, y.Name) })
	return h
}

func describeServers(all []serverState, leaderID api.NodeID) (nodes []health.Node) {
	leader, _ := findServer(all, leaderID)
	for _, s := range all {
		n := health.Node{ID: s.Node.ID, Name: s.Node.Name, Role: health.NonVoter, Problem: s.problem()}
		if s.Node.ID == leaderID {
			n.Role = health.Leader
		} else if s.voter {
			n.Role = health.Voter
		}
		if keys := differingKeys(s.Meta, leader.Meta); keys != "" && n.Problem == "" && leader.minority == "" {
			n.Problem = "its configuration differs from that of the leader in " + keys
		}
		nodes = append(nodes, n)
	}
	return nodes
}

// showRejectedFor is how long the status lists a rejected server after it has exited.
const showRejectedFor = 10 * time.Minute

// troubledOutsiders returns the rejected servers, and the workers that are lost or cannot write.
func (a *Agent) troubledOutsiders(v *registry.View) (nodes []health.Node) {
	all := a.gossipMembers()
	servers := a.raft.Servers()
	retired := v.Retired()
	disks := map[api.NodeID]gossip.DiskState{}
	for _, m := range all {
		disks[m.Node.ID] = m.Disk
		recent := m.Status == gossip.Alive || time.Since(m.Since) < showRejectedFor
		if why := joinRefusal(m, servers, all); why != "" && recent && !retired[m.Node.ID] {
			nodes = append(nodes, health.Node{ID: m.Node.ID, Name: m.Node.Name, Role: health.Rejected, Problem: why})
		}
	}
	for _, n := range currentNodes(v) {
		problem := diskProblem(disks[n.Info.ID])
		if n.Status == api.NodeLost {
			problem = "it is down"
		}
		if problem != "" && !n.Info.Server && n.Status != api.NodeLeft {
			nodes = append(nodes, health.Node{ID: n.Info.ID, Name: n.Info.Name, Role: health.Worker, Problem: problem})
		}
	}
	return nodes
}

// currentNodes returns the agents that have not been removed or replaced.
func currentNodes(v *registry.View) []*registry.Node {
	retired := v.Retired()
	return slices.DeleteFunc(v.Nodes(), func(n *registry.Node) bool { return retired[n.Info.ID] })
}

// shownStatus returns the status of an agent for users.
func shownStatus(n *registry.Node, unwritable map[api.NodeID]bool) api.NodeStatus {
	if n.Usable() && unwritable[n.Info.ID] {
		return health.NodeUnwritable
	}
	return n.Status
}

// withRetiredReplicaNodes marks the agents that will not return as draining, so that their replicas are restored
// elsewhere without waiting for streams.repair_delay.
func withRetiredReplicaNodes(nodes []replica.Node, v *registry.View) []replica.Node {
	retired := v.Retired()
	for i, n := range nodes {
		nodes[i].Draining = n.Draining || n.Down && retired[api.NodeID(n.ID)]
		delete(retired, api.NodeID(n.ID))
	}
	for id := range retired {
		info := v.Node(id).Info
		nodes = append(nodes, replica.Node{ID: string(id), Name: info.Name, Zone: info.Zone, Down: true, Draining: true})
	}
	return nodes
}
