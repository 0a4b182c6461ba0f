package place

import (
	"cmp"
	"slices"

	"github.com/weirflow/weir/api"
)

// Location is where a subtask ran.
type Location struct {
	Alloc api.AllocID // the executor, which may have ended
	Node  api.NodeID  // keeps the local state files after the executor has ended
}

// Host is an executor that can run tasks.
type Host struct {
	Alloc api.AllocID
	Node  api.NodeID
	Slots int
}

// Preference is a slot's weighted preference for a location where one of its subtasks ran before.
type Preference struct {
	Location
	Weight int64
}

// fullWeight is the weight of a location that holds all key groups of a subtask. It is divisible by many parallelisms.
const fullWeight = 5040

// Preferences returns the preferences of one subtask. before lists where the chain's subtasks ran last, possibly at
// another parallelism. Each location is weighted by the share of the subtask's key groups that it held.
func Preferences(before []Location, parallelism, subtask int) (votes []Preference) {
	was := len(before)
	for o, location := range before {
		// Subtask i of n owns the key groups from i/n to (i+1)/n. The overlap is in units of 1/(was*parallelism).
		overlap := min((subtask+1)*was, (o+1)*parallelism) - max(subtask*was, o*parallelism)
		if overlap > 0 && location != (Location{}) {
			votes = append(votes, Preference{location, int64(overlap) * fullWeight / int64(was)})
		}
	}
	return votes
}

// Claim assigns slots to the hosts that they prefer, within each host's capacity. It returns a host index for each
// slot, or -1. A match on the executor takes precedence over a match on the node, and a higher weight over a lower one.
func Claim(votes [][]Preference, hosts []Host) []int {
	at, left := make([]int, len(votes)), make([]int, len(hosts))
	for r := range at {
		at[r] = -1
	}
	byAlloc := map[api.AllocID][]int{}
	byNode := map[api.NodeID][]int{}
	for i, h := range hosts {
		left[i] = max(0, h.Slots)
		byAlloc[h.Alloc] = append(byAlloc[h.Alloc], i)
		byNode[h.Node] = append(byNode[h.Node], i)
	}
	for _, of := range []func(Location) []int{
		func(s Location) []int { return byAlloc[s.Alloc] },
		func(s Location) []int { return byNode[s.Node] },
	} {
		var all []claim
		for r, vs := range votes {
			if at[r] < 0 {
				all = append(all, claims(r, vs, of)...)
			}
		}
		slices.SortStableFunc(all, func(a, b claim) int { return cmp.Compare(b.weight, a.weight) })
		for _, c := range all {
			if at[c.slot] < 0 && left[c.host] > 0 {
				at[c.slot] = c.host
				left[c.host]--
			}
		}
	}
	return at
}

// claim is a slot's total preference for one host.
type claim struct {
	slot, host int
	weight     int64
}

// claims sums a slot's preferences by host, in order of first occurrence.
func claims(slot int, votes []Preference, of func(Location) []int) (all []claim) {
	for _, v := range votes {
		for _, h := range of(v.Location) {
			i := slices.IndexFunc(all, func(c claim) bool { return c.host == h })
			if i < 0 {
				i = len(all)
				all = append(all, claim{slot: slot, host: h})
			}
			all[i].weight += v.Weight
		}
	}
	return all
}
