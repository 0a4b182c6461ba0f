package place

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/weirflow/weir/api"
)

func drawFleet(t *rapid.T) []Node {
	nodes := make([]Node, rapid.IntRange(1, 8).Draw(t, "nodes"))
	for i := range nodes {
		nodes[i] = Node{
			ID: api.NodeID(fmt.Sprintf("n%d", i)), Free: rapid.IntRange(0, 6).Draw(t, "free"),
			Zone: rapid.SampledFrom([]string{"x", "y", "z"}).Draw(t, "zone"),
		}
		if rapid.IntRange(0, 5).Draw(t, "closed") == 0 {
			nodes[i].Closed = "draining"
		}
	}
	return nodes
}

func drawJob(t *rapid.T, nodes []Node) Job {
	j := Job{
		Slots:       rapid.IntRange(1, 20).Draw(t, "slots"),
		PerExecutor: rapid.IntRange(0, 3).Draw(t, "per"),
		Policy:      rapid.SampledFrom([]Policy{"", Spread, Pack, Zone}).Draw(t, "policy"),
	}
	for i := range rapid.IntRange(0, 6).Draw(t, "now") {
		j.Current = append(j.Current, Executor{
			Alloc: api.AllocID(fmt.Sprintf("j.%d", i)), Node: nodes[rapid.IntRange(0, len(nodes)-1).Draw(t, "on")].ID,
			Slots: rapid.IntRange(1, 5).Draw(t, "has"), Coordinator: i == 0,
		})
	}
	for range rapid.IntRange(0, 2).Draw(t, "was") {
		j.Previous = append(j.Previous, Executor{Node: nodes[rapid.IntRange(0, len(nodes)-1).Draw(t, "on")].ID, Slots: 2})
	}
	if rapid.Bool().Draw(t, "avoids") {
		j.Avoid = []api.NodeID{nodes[rapid.IntRange(0, len(nodes)-1).Draw(t, "avoid")].ID}
	}
	return j
}

// TestPlans: what holds of every plan.
func TestPlans(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		nodes := drawFleet(t)
		j := drawJob(t, nodes)
		for _, e := range j.Current {
			if rapid.IntRange(0, 3).Draw(t, "move") == 0 {
				j.Move = append(j.Move, e.Alloc)
			}
		}
		p := NewFleet(nodes).Place(j)
		t.Logf("%+v\n%s", j, describe(p))

		reversed, again := slices.Clone(nodes), j
		slices.Reverse(reversed)
		again.Current = slices.Clone(j.Current)
		slices.Reverse(again.Current)
		if q := NewFleet(reversed).Place(again); !reflect.DeepEqual(p, q) {
			t.Fatalf("in another order: %s", describe(q))
		}
		if !p.Fits {
			if len(p.Start)+len(p.Stop) > 0 || len(p.Keep) != len(j.Current) || p.Reason == "" || p.Missing <= 0 {
				t.Fatal("a job that does not fit changes something")
			}
			return
		}
		got := sum(p.Keep)
		room := map[api.NodeID]int{}
		for _, n := range nodes {
			if n.Closed == "" {
				room[n.ID] = n.Free
			}
		}
		for _, e := range p.Stop {
			room[e.Node] += e.Slots
		}
		for _, s := range p.Start {
			got += s.Slots
			room[s.Node] -= s.Slots
			if room[s.Node] < 0 || s.Slots < 1 || (j.PerExecutor > 0 && s.Slots > j.PerExecutor) {
				t.Fatalf("start %+v", s)
			}
		}
		if got != j.Slots || len(p.Keep)+len(p.Stop) != len(j.Current) {
			t.Fatalf("%d slots, wants %d", got, j.Slots)
		}
		for _, e := range p.Keep {
			if slices.Contains(j.Move, e.Alloc) {
				t.Fatalf("%s does not move", e.Alloc)
			}
		}
	})
}

// TestSticky: after a plan is executed, the next one is empty, even with more nodes and more free slots.
func TestSticky(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		nodes := drawFleet(t)
		j := drawJob(t, nodes)
		p := NewFleet(nodes).Place(j)
		if !p.Fits {
			return
		}
		// Both run for a while, then only the new ones, then the cluster grows.
		after := j
		after.Current = slices.Concat(p.Keep, p.Stop)
		for i, s := range p.Start {
			after.Current = append(after.Current, Executor{Alloc: api.AllocID(fmt.Sprintf("j.1%d", i)), Node: s.Node, Slots: s.Slots})
		}
		kept := after
		kept.Current = slices.Concat(p.Keep, after.Current[len(j.Current):])
		nodes = append(nodes, Node{ID: "new", Free: 50, Zone: "new"})
		if q := NewFleet(nodes).Place(kept); len(q.Start)+len(q.Stop) > 0 || !q.Fits {
			t.Fatalf("after\n%s\ncomes\n%s", describe(p), describe(q))
		}
		if q := NewFleet(nodes).Place(after); len(q.Start) > 0 || !q.Fits {
			t.Fatalf("with both running, after\n%s\ncomes\n%s", describe(p), describe(q))
		}
	})
}

// TestMinimal: no way of getting there starts fewer slots, when the coordinator is kept or
// there is none; checked against all subsets.
func TestMinimal(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		nodes := drawFleet(t)
		j := drawJob(t, nodes)
		for i := range j.Current {
			j.Current[i].Coordinator = false
		}
		p := NewFleet(nodes).Place(j)
		best := 0
		for set := range 1 << len(j.Current) {
			n := 0
			for i, e := range j.Current {
				if set&(1<<i) != 0 {
					n += e.Slots
				}
			}
			if n <= j.Slots {
				best = max(best, n)
			}
		}
		if p.Fits && sum(p.Keep) != best {
			t.Fatalf("keeps %d of %d: %+v\n%s", sum(p.Keep), best, j, describe(p))
		}
	})
}

// TestPolicies checks each policy's guarantee for a new job.
func TestPolicies(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		nodes := drawFleet(t)
		j := Job{Slots: rapid.IntRange(1, 20).Draw(t, "slots"), Policy: rapid.SampledFrom([]Policy{Spread, Pack, Zone}).Draw(t, "policy")}
		p := NewFleet(nodes).Place(j)
		if !p.Fits {
			return
		}
		got, zones, room := map[api.NodeID]int{}, map[string]int{}, map[string]int{}
		for _, s := range p.Start {
			got[s.Node] += s.Slots
		}
		var free []int
		for _, n := range nodes {
			if n.Closed != "" {
				continue
			}
			free = append(free, n.Free)
			zones[n.Zone] += got[n.ID]
			room[n.Zone] += n.Free
			for _, m := range nodes {
				if j.Policy == Spread && m.Closed == "" && got[n.ID] > got[m.ID]+1 && got[m.ID] < m.Free {
					t.Fatalf("%s has %d, %s has %d of %d", n.ID, got[n.ID], m.ID, got[m.ID], m.Free)
				}
			}
		}
		for a, n := range zones {
			for b, m := range zones {
				if j.Policy == Zone && n > m+1 && m < room[b] {
					t.Fatalf("zone %s has %d, zone %s has %d of %d", a, n, b, m, room[b])
				}
			}
		}
		if j.Policy == Pack {
			slices.SortFunc(free, func(a, b int) int { return cmp.Compare(b, a) })
			fewest, n := 0, 0
			for ; n < j.Slots; fewest++ {
				n += free[fewest]
			}
			if len(got) != fewest {
				t.Fatalf("takes %d nodes, %d would do", len(got), fewest)
			}
		}
	})
}
