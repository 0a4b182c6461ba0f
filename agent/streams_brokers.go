package agent

import (
	"cmp"
	"hash/crc32"
	"net/url"
	"slices"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/cluster/gossip"
	"github.com/weirflow/weir/streamlog/kafka"
	"github.com/weirflow/weir/streamlog/replica"
)

// brokerID derives an id from the name of an agent. The Java client uses the ids above 2^30 for its coordinators.
func brokerID(name string) int32 { return int32(1 + crc32.ChecksumIEEE([]byte(name))%(1<<30-1)) }

// brokers returns the advertised addresses of a listener on the live brokers.
func (a *Agent) brokers(listener string) map[int32]string {
	all := map[int32]string{}
	for _, m := range a.members() {
		address := cmp.Or(m.Streams.Advertise, m.Streams.Kafka)
		if listener != "" {
			addresses, _ := url.ParseQuery(m.Streams.Listeners) // An unreadable address is absent.
			address = addresses.Get(listener)
		}
		if m.Status == gossip.Alive && address != "" && (m.Node.Server || m.Streams.Storage == a.streams.meta.Storage) {
			all[brokerID(m.Node.Name)] = address
		}
	}
	return all
}

// kafkaReplicas implements the field Replicas of kafka.Options.
func (s *streams) kafkaReplicas() []kafka.Replica {
	a := s.agent
	var status replica.Status
	if root := s.open.Load(); root != nil {
		status = *cmp.Or(s.recentReplicas(root), &status)
	} else if served := s.servedShards(); len(served) > 0 {
		status = *cmp.Or(served[0].recentReplicas(), &status)
	}
	status.Nodes = slices.Clone(status.Nodes)
	if len(status.Nodes) < replica.Factor { // The first survey is due within a second. With a bucket, each live broker can read everything.
		for _, n := range s.standIns() {
			if !slices.ContainsFunc(status.Nodes, func(other replica.NodeStatus) bool { return other.ID == n.ID }) {
				status.Nodes = append(status.Nodes, replica.NodeStatus{Node: n})
			}
		}
	}
	for i, n := range status.Nodes {
		if n.Name != n.ID || a.raft == nil {
			continue
		}
		if known := a.raft.Registry().View().Node(api.NodeID(n.ID)); known != nil { // Gossip does not know it.
			status.Nodes[i].Name = known.Info.Name
		}
	}
	return summariseReplicas(a.node.Name, status)
}

// standIns returns the brokers that could take over from this one.
func (s *streams) standIns() (nodes []replica.Node) {
	for _, b := range s.table.Load().Brokers {
		nodes = append(nodes, replica.Node{ID: b.Agent, Name: b.Name, Down: b.Down})
	}
	if nodes != nil || s.agent.raft == nil {
		return nodes
	}
	for _, server := range s.agent.raft.Servers() {
		m, ok := s.agent.member(server.ID)
		nodes = append(nodes, replica.Node{ID: server.ID, Name: cmp.Or(m.Node.Name, server.ID), Down: !ok || m.Status != gossip.Alive})
	}
	return nodes
}

// summariseReplicas describes the replicas of all fragments as those of one partition. It lists the leader, as clients expect,
// and then prefers the agents whose replicas are not in sync, so that Kafka's monitoring sees every fault. It sorts the nodes.
func summariseReplicas(leader string, status replica.Status) []kafka.Replica {
	inSync := func(n replica.NodeStatus) bool { return !n.Down && n.Problem == nil && !n.Behind }
	rank := func(n replica.NodeStatus) int {
		return slices.Index([]bool{n.Replicas > 0 && !inSync(n), n.Replicas > 0, inSync(n), true}, true)
	}
	slices.SortFunc(status.Nodes, func(a, b replica.NodeStatus) int {
		return cmp.Or(cmp.Compare(rank(a), rank(b)), cmp.Compare(b.Replicas, a.Replicas), cmp.Compare(a.Name, b.Name))
	})
	all := []kafka.Replica{{ID: brokerID(leader), InSync: true}}
	for _, n := range status.Nodes {
		r := kafka.Replica{ID: brokerID(n.Name), InSync: inSync(n), Offline: n.Down}
		if n.Name == leader {
			all[0].InSync = all[0].InSync && rank(n) > 0
		} else if len(all) < replica.Factor && !slices.ContainsFunc(all, func(other kafka.Replica) bool { return other.ID == r.ID }) {
			all = append(all, r)
		}
	}
	// A fragment that was written while an agent was away has no third replica yet. That agent has the fewest.
	if len(all) == replica.Factor && status.UnderReplicated > 0 && !slices.ContainsFunc(all, func(r kafka.Replica) bool { return !r.InSync }) {
		all[len(all)-1].InSync = false
	}
	slices.SortFunc(all[1:], func(a, b kafka.Replica) int { return cmp.Compare(a.ID, b.ID) })
	return all
}
