package agent

import (
	"slices"
	"strings"
	"testing"

	"github.com/weirflow/weir/streamlog/replica"
)

func TestSummariseReplicas(t *testing.T) {
	node := func(name string, replicas int, behind bool) replica.NodeStatus {
		return replica.NodeStatus{Node: replica.Node{Name: name}, Replicas: replicas, Behind: behind}
	}
	type nodes = []replica.NodeStatus
	names := map[int32]string{brokerID("a"): "a", brokerID("b"): "b", brokerID("c"): "c", brokerID("d"): "d"}
	// The leader is a, and a capital letter is a replica that is not in sync.
	for want, status := range map[string]replica.Status{
		"acd": {Nodes: nodes{node("a", 9, false), node("b", 0, false), node("c", 9, false), node("d", 9, false)}},
		"Dab": {UnderReplicated: 1, Nodes: nodes{node("a", 9, false), node("b", 9, false), node("c", 8, false), node("d", 1, true)}},
		"Bac": {UnderReplicated: 1, Nodes: nodes{node("a", 9, false), node("b", 8, false), node("c", 9, false)}},
		"Abc": {UnderReplicated: 1, Nodes: nodes{node("a", 9, true), node("b", 9, false), node("c", 9, false)}},
		"Cab": {UnderReplicated: 9, Nodes: nodes{node("a", 9, false), node("b", 9, false), node("c", 9, true), node("c", 0, false)}},
	} {
		var got []string
		for _, r := range summariseReplicas("a", status) {
			name := names[r.ID]
			if !r.InSync {
				name = strings.ToUpper(name)
			}
			got = append(got, name)
		}
		slices.Sort(got)
		if strings.Join(got, "") != want {
			t.Errorf("got %v, want %s", got, want)
		}
	}
}
