package replica

import (
	"cmp"
	"maps"
	"slices"
)

// ring divides the disks among the leaders of the shards, without any coordination. All leaders arrange the nodes in the
// same circle, in which the zones alternate and the writers are evenly spaced. A leader uses the arc from its own node to
// the second writer after it, so each disk is in at most three arcs:
//
//	nodes        A  x  B  y  C  z  D      (A to D lead shards)
//	arc of A     A  x  B  y  C
//	arc of B           B  y  C  z  D
//
// With one or two writers, the arc is the whole circle. If each leader chose the most free space among all disks, all
// would write to the newest. Random choices even out only over many fragments, and a shard has one that takes writes.
type ring struct {
	self string
	// nodes begin with the leader's own. Draining ones are not on the circle, and come last.
	nodes []*nodeState
	// arc is the number of the first nodes that are the leader's.
	arc   int
	zones int
}

// arrange returns the ring as one node sees it. The order depends only on what all leaders know.
func arrange(all map[string]*nodeState, self string) ring {
	var writers, others, draining []*nodeState
	zones := map[string]bool{}
	for _, id := range slices.Sorted(maps.Keys(all)) {
		switch n := all[id]; {
		case n.Down:
			continue
		case n.Draining && id != self:
			draining = append(draining, n)
			continue
		case n.Writes || id == self:
			writers = append(writers, n)
		default:
			others = append(others, n)
		}
		zones[all[id].Zone] = true
	}
	circle := interleave(alternateZones(writers), alternateZones(others))
	start := max(slices.Index(circle, all[self]), 0)
	r := ring{self: self, nodes: slices.Concat(circle[start:], circle[:start], draining), zones: len(zones)}
	for passed := 0; r.arc < len(circle) && passed < Factor; r.arc++ {
		if r.arc == 0 || r.nodes[r.arc].Writes {
			passed++
		}
	}
	return r
}

func alternateZones(nodes []*nodeState) []*nodeState {
	byZone := map[string][]*nodeState{}
	for _, n := range nodes {
		byZone[n.Zone] = append(byZone[n.Zone], n)
	}
	var groups [][]*nodeState
	for _, zone := range slices.Sorted(maps.Keys(byZone)) {
		groups = append(groups, byZone[zone])
	}
	return interleave(groups...)
}

// interleave merges groups so that the members of each are evenly spaced.
func interleave(groups ...[]*nodeState) []*nodeState {
	position := map[*nodeState]float64{}
	for g, group := range groups {
		for i, n := range group {
			position[n] = float64(i*len(groups)+g) / float64(len(group))
		}
	}
	merged := slices.Concat(groups...)
	slices.SortStableFunc(merged, func(a, b *nodeState) int { return cmp.Compare(position[a], position[b]) })
	return merged
}

// countOutside counts the nodes that are not in the arc.
func (r ring) countOutside(ids []string) int {
	count := len(ids)
	for _, n := range r.nodes[:r.arc] {
		if slices.Contains(ids, n.ID) {
			count--
		}
	}
	return count
}

// candidate is a node that may receive a replica, with its free space as far as that counts.
type candidate struct {
	*nodeState
	room int64
}

type candidates []candidate

// spares is the number of healthy candidates beyond [Factor].
const spares = 2

// candidates returns the arc, and as many of the following nodes as it takes to have spares and enough zones. The leader's
// own disk counts twice, because reading from it is cheaper. The first healthy disk beyond the arc counts a quarter, so it
// relieves only one that is much fuller, and each further one counts less.
func (r ring) candidates(healthy func(*nodeState) bool) (found candidates) {
	zones := make([]string, 0, Factor)
	count := 0
	distance := int64(0)
	for i, n := range r.nodes {
		room := n.free / 2
		switch enough := count >= Factor+spares; {
		case n.ID == r.self:
			room = n.free
		case i < r.arc:
		case enough && len(zones) >= min(r.zones, Factor):
			return found
		case enough && slices.Contains(zones, n.Zone):
			continue
		default:
			room /= 4 + distance
			if healthy(n) {
				distance++
			}
		}
		found = append(found, candidate{n, room})
		if !healthy(n) {
			continue
		}
		count++
		if len(zones) < Factor && !slices.Contains(zones, n.Zone) {
			zones = append(zones, n.Zone)
		}
	}
	return found
}

// best returns the best eligible node to add to some others, or nil. It prefers another zone, and then room.
func (among candidates) best(others []*nodeState, eligible func(*nodeState) bool) *nodeState {
	var best candidate
	for _, c := range among {
		if !eligible(c.nodeState) || slices.Contains(others, c.nodeState) {
			continue
		}
		if best.nodeState == nil || cmp.Or(inZone(others, c.nodeState)-inZone(others, best.nodeState), cmp.Compare(best.room, c.room)) < 0 {
			best = c
		}
	}
	return best.nodeState
}

// inZone counts the nodes that share the zone of n.
func inZone(nodes []*nodeState, n *nodeState) (count int) {
	for _, other := range nodes {
		if other.Zone == n.Zone {
			count++
		}
	}
	return count
}
