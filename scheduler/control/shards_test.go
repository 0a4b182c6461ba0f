package control

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/cluster/registry"
)

// parseBrokers reads names, each followed by its state unless it is steady.
func parseBrokers(text string) (all []Broker) {
	states := map[string]BrokerState{"": BrokerSteady, "down": BrokerDown, "stopping": BrokerStopping, "drained": BrokerUnfit,
		"unknown": BrokerUnknown, "starting": BrokerStarting, "fails": BrokerSteady}
	for word := range strings.FieldsSeq(text) {
		name, state, _ := strings.Cut(word, ":")
		b := Broker{ID: api.NodeID(name), Name: name, State: states[state], Drained: state == "drained"}
		if state == "fails" {
			b.Failed = []int{1}
		}
		all = append(all, b)
	}
	return all
}

func settleOwners(t *testing.T, brokers []Broker, shards []registry.Shard) []registry.Shard {
	t.Helper()
	for _, c := range ChooseOwners(brokers, shards, true) {
		if c.Shard > len(shards) {
			shards = append(shards, registry.Shard{})
		}
		shards[c.Shard-1] = registry.Shard{Number: c.Shard, Owner: c.Owner, Home: c.Home}
	}
	if again := ChooseOwners(brokers, shards, true); len(again) > 0 {
		t.Fatalf("%v with %v does not converge: %v", brokers, shards, *again[0])
	}
	return shards
}

func TestChooseOwners(t *testing.T) {
	var shards []registry.Shard
	for _, step := range [][2]string{
		{"a", ""},
		{"a b:starting c:starting", "a b c"},
		{"a:unknown b c:unknown", "a b c"}, // an election
		{"a:down b c", "b:visiting b c"},
		{"a:starting b c", "b:visiting b c"},
		{"a b c", "a b c"},
		{"a:fails b c", "b:visiting b c"},
		{"a:fails b:fails c:fails", "b:visiting b c"},
		{"a:down b:stopping c d", "d:visiting c:visiting c d"},
		{"a b c d:drained", "a b c a:orphan"},
		{"a b c d:drained e", "a b c e"},
		{"a b c", "a b c a:orphan"},
		{"a:stopping b:stopping c:stopping", "a:visiting b:visiting c:visiting a:orphan"},
		{"a:down b:drained c:down", "b:visiting b:orphan b:visiting b:orphan"},
	} {
		brokers := parseBrokers(step[0])
		shards = settleOwners(t, brokers, shards)
		var got []string
		for i, role := range ShardRoles(brokers, shards) {
			got = append(got, strings.TrimSuffix(fmt.Sprintf("%s:%s", shards[i].Owner, role), ":home"))
		}
		if strings.Join(got, " ") != step[1] {
			t.Fatalf("with %s the owners are %v, want %s", step[0], got, step[1])
		}
	}
}

// TestOwnersUnderChurn checks that no shard stays on a dead broker, that steady brokers serve their own, and that shards are reused.
func TestOwnersUnderChurn(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 1))
	states := []string{"", "", "", "down", "stopping", "drained", "unknown", "starting", "fails"}
	brokers := parseBrokers("a b c d e")
	shards := settleOwners(t, brokers, nil)
	for step := range 5000 {
		i := random.IntN(len(brokers))
		name := brokers[i].Name
		if random.IntN(10) == 0 {
			name = fmt.Sprint("n", step)
		}
		brokers[i] = parseBrokers(name + ":" + states[random.IntN(len(states))])[0]
		shards = settleOwners(t, brokers, shards)
		for _, b := range brokers {
			if b.State != BrokerSteady || b.Failed != nil {
				continue
			}
			atHome := slices.ContainsFunc(shards, func(s registry.Shard) bool { return s.Home == b.Name && s.Owner == b.ID })
			stranded := slices.ContainsFunc(shards, func(s registry.Shard) bool {
				return !slices.ContainsFunc(brokers, func(o Broker) bool { return o.ID == s.Owner && o.State >= BrokerUnknown })
			})
			if !atHome || stranded || len(shards) != len(brokers) {
				t.Fatalf("step %d: %v own %v", step, brokers, shards)
			}
		}
	}
}

func TestDrainWaitsForShards(t *testing.T) {
	for _, owns := range []bool{true, false} {
		d := Decide(&Cluster{Nodes: []*Node{{Node: api.Node{ID: "a"}, Status: api.NodeDraining, OwnsShards: owns}}}, Options{})
		if d.Empty() != owns {
			t.Errorf("a draining broker (with shards: %t): %s", owns, &d)
		}
	}
}
