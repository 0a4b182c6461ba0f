package place

import (
	"fmt"
	"math/big"
	"slices"
)

// shrink chooses the executors to keep when a job has more slots than it wants. It keeps as many slots as possible
// without exceeding want. It prefers the coordinator, if that fits, then executors on schedulable nodes, then the
// oldest.
func (f *Fleet) shrink(now []Executor, want int) (keep, surplus []Executor) {
	if sum(now) <= want {
		return now, nil
	}
	order := slices.Clone(now) // now is ordered by sorted
	slices.SortStableFunc(order, func(a, b Executor) int { return f.stopFirst(a) - f.stopFirst(b) })
	// A greedy pass is usually exact. Otherwise the subset-sum problem is solved below.
	left := want
	for _, e := range order {
		if e.Slots <= left {
			keep = append(keep, e)
			left -= e.Slots
		} else {
			surplus = append(surplus, e)
		}
	}
	if left == 0 {
		return keep, surplus
	}
	keep = nil
	surplus = nil
	left = want
	if order[0].Coordinator && order[0].Slots <= left {
		keep = order[:1:1]
		left = left - order[0].Slots
		order = order[1:]
	}
	// Bit n of reach[i] is set if a subset of order[i:] has n slots in total.
	reach := make([]*big.Int, len(order)+1)
	reach[len(order)] = big.NewInt(1)
	mask := new(big.Int).Lsh(big.NewInt(1), uint(left)+1)
	mask.Sub(mask, big.NewInt(1))
	for i := len(order) - 1; i >= 0; i-- {
		reach[i] = new(big.Int).Lsh(reach[i+1], uint(order[i].Slots))
		reach[i].Or(reach[i], reach[i+1])
		reach[i].And(reach[i], mask)
	}
	best := reach[0].BitLen() - 1
	for i, e := range order {
		if e.Slots <= best && reach[i+1].Bit(best-e.Slots) == 1 {
			keep = append(keep, e)
			best -= e.Slots
		} else {
			surplus = append(surplus, e)
		}
	}
	return keep, surplus
}

// stopFirst returns 1 for workers on unschedulable nodes, which are stopped first, and otherwise 0.
func (f *Fleet) stopFirst(e Executor) int { return boolToInt(!e.Coordinator && f.Closed(e.Node) != "") }

// unplaced returns the plan for a job that does not fit, with an explanation.
func (f *Fleet) unplaced(j Job, all []Executor, need, available int) Plan {
	ending := 0
	var free, soon, closed []string
	for i := range f.nodes {
		n := &f.nodes[i]
		if j.Zone != "" && n.Zone != j.Zone {
			continue
		}
		if n.Closed != "" {
			closed = append(closed, n.label()+" is "+n.Closed)
			continue
		}
		if !j.hasRelease(n) {
			closed = append(closed, fmt.Sprintf("%s is on release %s instead of %s", n.label(), n.Release, j.Release))
			continue
		}
		if c := f.candidate(n.ID); c.free > 0 {
			free = append(free, fmt.Sprintf("%d on %s", c.free, n.label()))
		}
		if n.Ending > 0 {
			ending += n.Ending
			soon = append(soon, n.label())
		}
	}
	why := fmt.Sprintf("needs %s", slots(j.Slots))
	if has := j.Slots - need; has > 0 {
		why = fmt.Sprintf("needs %d more slots (has %d of %d)", need, has, j.Slots)
		if need == 1 {
			why = fmt.Sprintf("needs 1 more slot (has %d of %d)", has, j.Slots)
		}
	}
	if j.Zone != "" {
		why += fmt.Sprintf(" in zone %s", j.Zone)
	}
	others := func(left []string) string { return fmt.Sprintf("others on %d nodes", len(left)) }
	switch {
	case len(free) == 0:
		why += ", none is free"
	case available == 1:
		why += ", 1 is free: " + list(free, 5, others)
	default:
		why += fmt.Sprintf(", %d are free: %s", available, list(free, 5, others))
	}
	if ending > 0 {
		nodes := list(soon, 5, func(left []string) string { return fmt.Sprintf("%d others", len(left)) })
		why += fmt.Sprintf("; %s will be free when executors on %s have exited", slots(ending), nodes)
	}
	if len(closed) > 0 {
		why += "; " + list(closed, 3, func(left []string) string {
			return fmt.Sprintf("%d more are unschedulable", len(left))
		})
	}
	return Plan{Keep: all, Missing: need - available, Soon: available+ending >= need, Reason: why}
}

func slots(n int) string {
	if n == 1 {
		return "1 slot"
	}
	return fmt.Sprintf("%d slots", n)
}
