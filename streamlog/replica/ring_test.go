package replica

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// fleet is a set of agents whose disks are about 70 % full, except the last, which has the free space newest.
type fleet struct {
	agents, brokers, zones int
	newest                 int64
}

// place opens a fragment for each broker. It returns their number on each disk, and the requests of one survey by each.
func (f fleet) place(t *testing.T) (open []int, surveys int) {
	random := rand.New(rand.NewPCG(1, 2))
	var nodes []Node
	var free []int64
	for i := range f.agents {
		nodes = append(nodes, Node{ID: fmt.Sprint(random.Uint64()), Name: fmt.Sprint(i), Zone: fmt.Sprint(i % f.zones), Writes: i < f.brokers})
		free = append(free, 3000+random.Int64N(100))
	}
	free[f.agents-1] = f.newest
	open = make([]int, f.agents)
	for i, self := range nodes[:f.brokers] {
		l := &leader{o: Options{Self: self.ID, Shard: i + 1, MinFree: 100}, random: random.Uint64N}
		_ = l.load(Contents{})
		l.setNodes(nodes)
		for i, n := range nodes {
			l.observe(reply{request: &request{Op: opList, Node: n.ID}, Free: free[i]})
		}
		placed := l.place()
		zones := map[string]bool{}
		for _, n := range l.statesLocked(placed) {
			number, _ := strconv.Atoi(n.Name)
			open[number]++
			zones[n.Zone] = true
		}
		if len(placed) != Factor || len(zones) != min(f.zones, Factor) || l.improve(placed, 0) != nil || l.misplaced(placed) {
			t.Errorf("%+v: a fragment is on %v, in the zones %v", f, placed, slices.Collect(maps.Keys(zones)))
		}
		surveys += len(l.surveyRequests())
	}
	return open, surveys
}

func TestRing(t *testing.T) {
	for f, want := range map[fleet]struct{ busiest, newest int }{
		{3, 3, 1, 3000}: {3, 3}, {4, 4, 1, 3000}: {3, 3}, {8, 8, 1, 3000}: {3, 3},
		{8, 8, 1, 10_000}: {3, 3}, {8, 8, 2, 10_000}: {3, 3}, {9, 9, 3, 10_000}: {3, 3}, {8, 8, 8, 10_000}: {3, 3},
		{20, 20, 1, 0}:   {4, 0}, // a full disk
		{20, 20, 1, 1e6}: {5, 5}, // a much larger one
		{20, 1, 1, 4000}: {1, 1}, // a single shard uses all disks
		{30, 6, 3, 1e6}:  {2, 2},
	} {
		if open, _ := f.place(t); slices.Max(open) != want.busiest || open[f.agents-1] != want.newest {
			t.Errorf("%+v: the disks have %v open fragments, want %+v", f, open, want)
		}
	}
}

// TestPlacement simulates clusters of WEIR_STREAM_AGENTS brokers, which an empty one has just joined.
func TestPlacement(t *testing.T) {
	for _, size := range strings.Fields("10 " + os.Getenv("WEIR_STREAM_AGENTS")) {
		agents, _ := strconv.Atoi(size)
		for _, zones := range []int{1, 3} {
			open, surveys := fleet{agents, agents, zones, 10_000}.place(t)
			t.Logf("%d agents in %d zones: busiest disk / mean %.2f; %.0f surveys of a disk a second, with those of the root",
				agents, zones, float64(slices.Max(open))/Factor, float64(surveys+agents)/scrubPause.Seconds())
			if slices.Max(open) > Factor+1 || surveys > 7*agents {
				t.Error("the placement has missed its goals")
			}
		}
	}
}
