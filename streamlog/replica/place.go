package replica

import (
	"math"
	"slices"
	"time"

	"github.com/weirflow/weir/streamlog/journal"
)

// healthyLocked reports whether a node should receive replicas.
func (l *leader) healthyLocked(n *nodeState) bool {
	return n.usable() && !n.Draining && n.free >= l.o.MinFree
}

func (l *leader) candidatesLocked() candidates { return l.mu.ring.candidates(l.healthyLocked) }

// statesLocked returns what the leader knows about some nodes.
func (l *leader) statesLocked(ids []string) []*nodeState {
	nodes := make([]*nodeState, len(ids))
	for i, id := range ids {
		nodes[i] = l.mu.nodes[id]
	}
	return nodes
}

// place chooses the nodes of a new fragment. It uses a draining node only for lack of another. It uses a node that is
// short of space or has failed only for lack of a quorum, because even a deletion must be written.
func (l *leader) place() (nodes []string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	among := l.candidatesLocked()
	fill := func(count int, eligible func(*nodeState) bool) {
		for len(nodes) < count {
			n := among.best(l.statesLocked(nodes), eligible)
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
	among := l.candidatesLocked()
	if n := among.best(l.statesLocked(nodes), eligible); n == nil {
		return nil
	} else if len(nodes) < Factor {
		return append(slices.Clone(nodes), n.ID)
	}
	var better []string
	for i, id := range nodes {
		old, others := l.mu.nodes[id], slices.Delete(slices.Clone(nodes), i, i+1)
		kept := l.statesLocked(others)
		n := among.best(kept, eligible)
		switch {
		case !old.usable() && !old.failedAt.IsZero() && l.mu.now.Sub(old.failedAt) >= delay:
			return append(others, n.ID)
		case old.Draining, better == nil && old.usable() && inZone(kept, n) < inZone(kept, old):
			better = slices.Concat(others, []string{n.ID})
		}
	}
	return better
}

// misplaced reports whether a new fragment would have fewer replicas outside the leader's arc of the ring.
func (l *leader) misplaced(nodes []string) bool {
	better := l.place()
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(better) == Factor && l.mu.ring.countOutside(better) < l.mu.ring.countOutside(nodes)
}

// MaxFragments is the number of fragments, in all shards, at which records are rejected. It is half of what the catalog can hold.
const MaxFragments = 250_000

// free returns the space that is left for a quorum of replicas.
func (l *leader) free() int64 {
	if l.o.AllFragments != nil && l.o.AllFragments() >= MaxFragments {
		return journal.NoMoreFiles
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.mu.fragments) >= MaxFragments {
		return journal.NoMoreFiles
	}
	var free []int64
	for _, n := range l.candidatesLocked() {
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
