package place

import (
	"strings"

	"github.com/weirflow/weir/api"
)

// candidate is a node that may get executors of the job.
type candidate struct {
	node     int // index in Fleet.nodes
	free     int // slots still available
	has      int // the job's slots on the node, including newly assigned ones
	assigned int
	avoid    bool
}

func (c *candidate) assign(n int) {
	c.free -= n
	c.has += n
	c.assigned += n
}

// findCandidates collects the feasible nodes, and returns the total of their free slots.
func (f *Fleet) findCandidates(j Job, keep []Executor) (available int) {
	f.candidates = f.candidates[:0]
	for i := range f.nodes {
		f.candidateOf[i] = -1
		if n := &f.nodes[i]; n.Closed == "" && (j.Zone == "" || n.Zone == j.Zone) && j.hasRelease(n) {
			f.candidateOf[i] = len(f.candidates)
			f.candidates = append(f.candidates, candidate{node: i, free: max(0, n.Free)})
			available += max(0, n.Free)
		}
	}
	for _, e := range keep {
		if c := f.candidate(e.Node); c != nil {
			c.has += e.Slots
		}
	}
	for _, id := range j.Avoid {
		if c := f.candidate(id); c != nil {
			c.avoid = true
		}
	}
	return available
}

// reclaim counts the slots of executors that will be stopped as free.
func (f *Fleet) reclaim(surplus []Executor) (available int) {
	for _, e := range surplus {
		if c := f.candidate(e.Node); c != nil {
			c.free += e.Slots
			available += e.Slots
		}
	}
	return available
}

func (f *Fleet) candidate(id api.NodeID) *candidate {
	if i, ok := f.index[id]; ok && f.candidateOf[i] >= 0 {
		return &f.candidates[f.candidateOf[i]]
	}
	return nil
}

// preferPrevious assigns slots to the nodes of ended executors, so that their replacements find the local state. It
// considers only as many of the most recently ended slots as are needed, because older ones have already been replaced.
func (f *Fleet) preferPrevious(j Job, need *int) {
	missed := *need
	for _, e := range j.Previous {
		n := min(e.Slots, missed)
		missed -= n
		if c := f.candidate(e.Node); c != nil && !c.avoid {
			n = min(n, c.free)
			c.assign(n)
			*need -= n
		}
	}
}

// spread assigns each slot to the node where the job has the fewest.
func (f *Fleet) spread(need int) {
	h := heap[*candidate]{less: f.fewer, items: f.items[:0]}
	for i := range f.candidates {
		if f.candidates[i].free > 0 {
			h.items = append(h.items, &f.candidates[i])
		}
	}
	f.items = h.items
	h.fill(need, (*candidate).assignOne)
}

// assignOne assigns one slot, and reports whether the node has more.
func (c *candidate) assignOne() bool {
	c.assign(1)
	return c.free > 0
}

// fewer orders candidates for spreading: avoided nodes last, then by fewest slots of the job, then by most free slots.
func (f *Fleet) fewer(a, b *candidate) bool {
	if a.avoid != b.avoid {
		return b.avoid
	}
	if a.has != b.has {
		return a.has < b.has
	}
	if a.free != b.free {
		return a.free > b.free
	}
	return a.node < b.node
}

// zone is the candidates of one zone.
type zone struct {
	name  string
	has   int
	nodes heap[*candidate]
}

// byZone assigns each slot to the zone, and within it to the node, where the job has the fewest.
func (f *Fleet) byZone(need int) {
	zones := map[string]*zone{}
	var sorted []*zone
	for i := range f.candidates {
		c := &f.candidates[i]
		name := f.nodes[c.node].Zone
		z := zones[name]
		if z == nil {
			z = &zone{name: name, nodes: heap[*candidate]{less: f.fewer}}
			zones[name] = z
			sorted = append(sorted, z)
		}
		z.has += c.has
		if c.free > 0 {
			z.nodes.items = append(z.nodes.items, c)
		}
	}
	h := heap[*zone]{less: func(a, b *zone) bool {
		// A zone with only avoided nodes left comes last.
		if x, y := a.nodes.items[0].avoid, b.nodes.items[0].avoid; x != y {
			return y
		}
		if a.has != b.has {
			return a.has < b.has
		}
		return a.name < b.name
	}}
	for _, z := range sorted {
		if len(z.nodes.items) > 0 {
			z.nodes.init()
			h.items = append(h.items, z)
		}
	}
	h.fill(need, func(z *zone) bool {
		z.has++
		z.nodes.next((*candidate).assignOne)
		return len(z.nodes.items) > 0
	})
}

// pack uses as few nodes as possible. It prefers nodes that already run the job, then the smallest node that fits all
// remaining slots (best fit), and otherwise the largest.
func (f *Fleet) pack(need int) {
	for need > 0 {
		var pick *candidate
		for i := range f.candidates {
			if c := &f.candidates[i]; c.free > 0 && (pick == nil || c.denser(pick, need)) {
				pick = c
			}
		}
		n := min(need, pick.free)
		pick.assign(n)
		need -= n
	}
}

// denser reports whether pack prefers c to b for need slots.
func (c *candidate) denser(b *candidate, need int) bool {
	switch {
	case c.avoid != b.avoid:
		return b.avoid
	case (c.has > 0) != (b.has > 0):
		return c.has > 0
	case (c.free >= need) != (b.free >= need):
		return c.free >= need
	case c.free >= need:
		return c.free < b.free
	}
	return c.free > b.free
}

func boolToInt(b bool) int {
	if b {
		return 1
	}
	return 0
}

// heap is a binary heap. container/heap would box its items.
type heap[T any] struct {
	items []T
	less  func(a, b T) bool
}

func (h *heap[T]) init() {
	for i := len(h.items)/2 - 1; i >= 0; i-- {
		h.down(i)
	}
}

// fill calls next need times.
func (h *heap[T]) fill(need int, take func(T) (more bool)) {
	h.init()
	for range need {
		h.next(take)
	}
}

// next passes the first item to take, and removes the item if it has no capacity left.
func (h *heap[T]) next(take func(T) (more bool)) {
	if !take(h.items[0]) {
		last := len(h.items) - 1
		h.items[0] = h.items[last]
		h.items = h.items[:last]
	}
	h.down(0)
}

func (h *heap[T]) down(i int) {
	for {
		first := i
		for c := 2*i + 1; c <= 2*i+2 && c < len(h.items); c++ {
			if h.less(h.items[c], h.items[first]) {
				first = c
			}
		}
		if first == i {
			return
		}
		h.items[i], h.items[first] = h.items[first], h.items[i]
		i = first
	}
}

// list joins at most most parts with commas, and summarises the others with rest.
func list(parts []string, most int, rest func(left []string) string) string {
	if len(parts) <= most {
		return strings.Join(parts, ", ")
	}
	return strings.Join(parts[:most], ", ") + " and " + rest(parts[most:])
}
