package replica

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/weirflow/weir/streamlog/journal"
)

// healthyLocked reports whether a node should receive replicas.
func (l *leader) healthyLocked(n *nodeState) bool {
	return n.usable() && !n.Draining && n.free >= l.o.MinFree
}

// bestLocked returns the best eligible node to add to some others, or nil. It prefers another zone, and then free space.
// The leader's own disk counts twice, because reading from it is cheaper.
func (l *leader) bestLocked(others []string, eligible func(*nodeState) bool) (best *nodeState) {
	weight := func(n *nodeState) int64 {
		if n.ID == l.o.Self {
			return n.free
		}
		return n.free / 2
	}
	for _, n := range l.mu.nodes {
		if !eligible(n) || slices.Contains(others, n.ID) {
			continue
		}
		if best == nil || cmp.Or(cmp.Compare(l.inZoneLocked(others, n), l.inZoneLocked(others, best)),
			cmp.Compare(weight(best), weight(n)), cmp.Compare(n.ID, best.ID)) < 0 {
			best = n
		}
	}
	return best
}

// inZoneLocked counts the nodes that share the zone of n.
func (l *leader) inZoneLocked(nodes []string, n *nodeState) (count int) {
	for _, id := range nodes {
		if l.mu.nodes[id].Zone == n.Zone {
			count++
		}
	}
	return count
}

// place chooses the nodes of a new fragment. It uses a draining node only for lack of another. It uses a node that is
// short of space or has failed only for lack of a quorum, because even a deletion must be written.
func (l *leader) place() (nodes []string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	fill := func(count int, eligible func(*nodeState) bool) {
		for len(nodes) < count {
			n := l.bestLocked(nodes, eligible)
			if n == nil {
				return
			}
			nodes = append(nodes, n.ID)
		}
	}
	fill(Factor, l.healthyLocked)
	fill(Factor, func(n *nodeState) bool { return n.usable() && n.free >= l.o.MinFree })
	fill(quorum, (*nodeState).usable)
	if len(nodes) < quorum {
		fill(Factor, func(n *nodeState) bool { return !n.Down })
	}
	return nodes
}

// improve returns a better placement whose last node is new, or nil. It adds a missing replica, or replaces one that is
// on a draining node, on a node that has been unusable for the time delay, or in the same zone as another.
func (l *leader) improve(nodes []string, delay time.Duration) []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	eligible := func(n *nodeState) bool { return l.healthyLocked(n) && !slices.Contains(nodes, n.ID) }
	if n := l.bestLocked(nodes, eligible); n == nil {
		return nil
	} else if len(nodes) < Factor {
		return append(slices.Clone(nodes), n.ID)
	}
	var better []string
	for i, id := range nodes {
		old, others := l.mu.nodes[id], slices.Delete(slices.Clone(nodes), i, i+1)
		n := l.bestLocked(others, eligible)
		switch {
		case !old.usable() && !old.failedAt.IsZero() && l.mu.now.Sub(old.failedAt) >= delay:
			return append(others, n.ID)
		case old.Draining, better == nil && old.usable() && l.inZoneLocked(others, n) < l.inZoneLocked(others, old):
			better = slices.Concat(others, []string{n.ID})
		}
	}
	return better
}

// MaxFragments is the number of fragments at which records are rejected. It is half of what the catalog can hold.
const MaxFragments = 250_000

// free returns the space that is left for a quorum of replicas.
func (l *leader) free() int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.mu.fragments) >= MaxFragments {
		return journal.NoMoreFiles
	}
	var free []int64
	for _, n := range l.mu.nodes {
		if n.usable() {
			free = append(free, n.free)
		}
	}
	if len(free) < quorum {
		return math.MaxInt64 // writes fail for another reason
	}
	slices.Sort(free)
	return free[len(free)-quorum]
}
