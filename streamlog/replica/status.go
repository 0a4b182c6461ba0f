package replica

import (
	"cmp"
	"encoding/json"
	"errors"
	"maps"
	"slices"
)

// Status describes the replicas as of the latest survey.
type Status struct {
	Fragments int
	// UnderReplicated counts the fragments with fewer than [Factor] complete and reachable replicas, and Unavailable
	// those with none.
	UnderReplicated, Unavailable int
	// Nodes has those with replicas of the shard and, for the root, all others that are up.
	Nodes []NodeStatus
}

// NodeStatus describes one node.
type NodeStatus struct {
	Node
	// Problem is why the node is not used, or nil.
	Problem error
	// Replicas and Bytes are what the catalog assigns to the node.
	Replicas    int
	Bytes, Free int64
	// Behind means that one of those replicas is missing or incomplete.
	Behind bool
	// Irreplaceable counts those replicas of whose fragments no other node has a complete and reachable replica.
	Irreplaceable int
}

// wireNodeStatus has the problem as text.
type wireNodeStatus struct {
	plainNodeStatus
	Problem string `json:",omitempty"`
}

type plainNodeStatus NodeStatus

// MarshalJSON implements [json.Marshaler].
func (n NodeStatus) MarshalJSON() ([]byte, error) {
	wire := wireNodeStatus{plainNodeStatus: plainNodeStatus(n)}
	if n.Problem != nil {
		wire.Problem = n.Problem.Error()
	}
	return json.Marshal(wire)
}

// UnmarshalJSON implements [json.Unmarshaler].
func (n *NodeStatus) UnmarshalJSON(data []byte) error {
	var wire wireNodeStatus
	err := json.Unmarshal(data, &wire)
	*n = NodeStatus(wire.plainNodeStatus)
	if wire.Problem != "" {
		n.Problem = errors.New(wire.Problem)
	}
	return err
}

// MergeStatus returns the status of all shards together.
func MergeStatus(root Status, others ...Status) (total Status) {
	nodes := map[string]NodeStatus{}
	for _, s := range slices.Concat([]Status{root}, others) {
		total.Fragments += s.Fragments
		total.UnderReplicated += s.UnderReplicated
		total.Unavailable += s.Unavailable
		for _, n := range s.Nodes {
			sum, known := nodes[n.ID]
			if !known {
				sum = NodeStatus{Node: n.Node, Free: n.Free}
			}
			sum.Problem = cmp.Or(sum.Problem, n.Problem)
			sum.Replicas += n.Replicas
			sum.Bytes += n.Bytes
			sum.Behind = sum.Behind || n.Behind
			sum.Irreplaceable += n.Irreplaceable
			nodes[n.ID] = sum
		}
	}
	total.Nodes = slices.SortedFunc(maps.Values(nodes), func(a, b NodeStatus) int { return cmp.Compare(a.ID, b.ID) })
	return total
}

func (l *leader) status(all []tracked, found inventory) Status {
	s := Status{Fragments: len(all)}
	replicas := map[string]int{}
	sizes := map[string]int64{}
	behind := map[string]bool{}
	irreplaceable := map[string]int{}
	for _, f := range all {
		holders := found.complete(f.fragment)
		complete := len(holders)
		if complete < Factor || f.Open && f.degraded {
			s.UnderReplicated++
		}
		if complete == 0 {
			s.Unavailable++
		}
		for _, node := range f.Nodes {
			replicas[node]++
			behind[node] = behind[node] || !slices.Contains(holders, node)
			sizes[node] += f.End - f.Start
			if complete == 0 || complete == 1 && holders[0] == node {
				irreplaceable[node]++
			}
		}
	}
	l.locked(func() {
		for _, id := range slices.Sorted(maps.Keys(l.mu.nodes)) {
			if n := l.mu.nodes[id]; !n.Down && l.o.Shard == rootShard || replicas[id] > 0 {
				status := NodeStatus{n.Node, n.problem(), replicas[id], sizes[id], n.free, behind[id], irreplaceable[id]}
				if status.Problem == nil && n.free < max(l.o.MinFree, 1) {
					status.Problem = errors.New("its disk is full (streams.min_free)")
				}
				s.Nodes = append(s.Nodes, status)
			}
		}
	})
	return s
}
