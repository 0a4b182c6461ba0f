package place

import (
	"cmp"
	"slices"

	"github.com/weirflow/weir/api"
)

// Preference says that a row of slots would rather be where a subtask ran before, and how much.
type Preference struct {
	Location
	Weight int64
}

// whole is the weight of a subtask that finds all of its key groups. Many parallelisms
// divide it.
const whole = 5040

// Preferences are those of a subtask of a chain whose subtasks ran in these places before; there may be
// more or fewer of them than now. Each counts by how much of the subtask's key groups it had.
func Preferences(before []Location, parallelism, subtask int) (votes []Preference) {
	was := len(before)
	for o, seat := range before {
		// Subtask i of n has the groups from i/n up to (i+1)/n: in parts of was*parallelism.
		both := min((subtask+1)*was, (o+1)*parallelism) - max(subtask*was, o*parallelism)
		if both > 0 && seat != (Location{}) {
			votes = append(votes, Preference{seat, int64(both) * whole / int64(was)})
		}
	}
	return votes
}

// Claim gives rows to the hosts that they vote for, as far as these have slots: the result
// has a host for each row, -1 for those that find none. Those that find their process come
// before those that find their disk, and those that find more before those that find less.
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
			if at[c.row] < 0 && left[c.host] > 0 {
				at[c.row] = c.host
				left[c.host]--
			}
		}
	}
	return at
}

// claim is that of a row to a host.
type claim struct {
	row, host int
	weight    int64
}

// claims sums the votes of a row by host, in the order of the votes.
func claims(row int, votes []Preference, of func(Location) []int) (all []claim) {
	for _, v := range votes {
		for _, h := range of(v.Location) {
			i := slices.IndexFunc(all, func(c claim) bool { return c.host == h })
			if i < 0 {
				i = len(all)
				all = append(all, claim{row: row, host: h})
			}
			all[i].weight += v.Weight
		}
	}
	return all
}
