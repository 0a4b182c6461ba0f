package place

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/weirflow/weir/api"
)

// Policy says which nodes get a job's new executors.
type Policy string

const (
	// Spread assigns each slot to the node where the job has the fewest. That limits the effect of losing a node, and
	// the contention for disks.
	Spread Policy = "spread"
	// Pack uses as few nodes as possible (bin packing). That reduces network traffic, and leaves other nodes empty for
	// jobs that need a whole node.
	Pack Policy = "pack"
	// Zone assigns each slot to the zone where the job has the fewest, and spreads within that zone.
	Zone Policy = "zone"
)

// ParsePolicy parses a policy's name. The empty string means Spread.
func ParsePolicy(s string) (Policy, error) {
	switch p := Policy(s); p {
	case "":
		return Spread, nil
	case Spread, Pack, Zone:
		return p, nil
	}
	return "", fmt.Errorf("place: unknown policy %q: use spread, pack or zone", s)
}

// Node is an agent with slots.
type Node struct {
	ID   api.NodeID
	Name string // for messages; default: the ID
	Zone string
	// Release is the version of the node's weir binary.
	Release string
	// Free is the number of unallocated slots.
	Free int
	// Ending is the number of slots of executors that were told to stop and have not yet exited.
	Ending int
	// Closed is the reason why the node is unschedulable, such as "draining". It is empty for a schedulable node.
	Closed string
}

// label returns the node's name for messages.
func (n *Node) label() string { return cmp.Or(n.Name, string(n.ID)) }

// Executor is one of a job's processes.
type Executor struct {
	Alloc       api.AllocID
	Node        api.NodeID
	Slots       int
	Coordinator bool
}

// Job is a placement request.
type Job struct {
	Slots int // the desired total, at least 1
	// PerExecutor is the maximum number of slots of one executor. Default 0: unlimited.
	PerExecutor int
	Zone        string // only nodes of that zone. Default "": any
	Policy      Policy // Default "": Spread
	// Release restricts new executors to nodes of that release. Default "": any.
	Release string
	// Current lists the job's executors, except those that were told to stop.
	Current []Executor
	// Previous lists ended executors whose local state is still useful, most recently ended first. Replacements are
	// placed on the same nodes if those have free slots.
	Previous []Executor
	// Avoid lists nodes to use only as a last resort.
	Avoid []api.NodeID
	// Move lists the current executors that must be replaced by new ones on schedulable nodes.
	Move []api.AllocID
}

// hasRelease reports whether a node has the release that the job requires.
func (j *Job) hasRelease(n *Node) bool { return j.Release == "" || n.Release == j.Release }

// Start is an executor to start.
type Start struct {
	Node  api.NodeID
	Slots int
}

// Plan is the placement decision for one job. If the job fits, the slots of Keep and Start add up to Job.Slots.
type Plan struct {
	Keep  []Executor
	Stop  []Executor
	Start []Start
	// Fits is false if there are too few free slots. Keep then holds all current executors, and Stop and Start are
	// empty.
	Fits bool
	// Missing is the number of slots that could not be placed.
	Missing int
	// Soon is true if the job will fit once the executors that are stopping have exited.
	Soon bool
	// Reason says why the job does not fit.
	Reason string
}

// Fleet tracks the free slots of all nodes during one scheduling pass. Jobs are placed one after another, and each
// accepted plan is subtracted with [Fleet.Take], so no slot is given to two jobs.
type Fleet struct {
	nodes []Node // by ID
	index map[api.NodeID]int

	candidates  []candidate // scratch space, reused between jobs
	items       []*candidate
	candidateOf []int // each node's index in candidates, or -1
}

// NewFleet accepts nodes in any order. If an ID occurs twice, the first node is used.
func NewFleet(nodes []Node) *Fleet {
	f := &Fleet{nodes: slices.Clone(nodes), index: make(map[api.NodeID]int, len(nodes))}
	slices.SortStableFunc(f.nodes, func(a, b Node) int { return cmp.Compare(a.ID, b.ID) })
	f.nodes = slices.CompactFunc(f.nodes, func(a, b Node) bool { return a.ID == b.ID })
	for i := range f.nodes {
		f.index[f.nodes[i].ID] = i
	}
	f.candidateOf = make([]int, len(f.nodes))
	return f
}

// Free returns the number of free slots of a node, or 0 if the node is unknown.
func (f *Fleet) Free(id api.NodeID) int {
	if i, ok := f.index[id]; ok {
		return f.nodes[i].Free
	}
	return 0
}

// Closed returns the reason why a node is unschedulable, or "".
func (f *Fleet) Closed(id api.NodeID) string {
	if i, ok := f.index[id]; ok {
		return f.nodes[i].Closed
	}
	return "not known"
}

// Take allocates slots of a node. It panics if too few are free, which means that the plan came from another Fleet.
func (f *Fleet) Take(id api.NodeID, slots int) {
	i, ok := f.index[id]
	if !ok || f.nodes[i].Free < slots {
		panic(fmt.Sprintf("place: %d slots of node %s were given away, %d are free", slots, id, f.Free(id)))
	}
	f.nodes[i].Free -= slots
}

// End records that an executor was told to stop, so that its slots will soon be free.
func (f *Fleet) End(id api.NodeID, slots int) {
	if i, ok := f.index[id]; ok {
		f.nodes[i].Ending += slots
	}
}

// Place returns the plan for one job. It allocates nothing: the caller calls Take when it executes the plan.
//
// An executor cannot be resized. A job that scales down keeps as many slots as possible, but may need one executor
// stopped and a smaller one started. If no other slots are free, the stopped executor's slots count as free for its own
// job, and that Start must wait for the Stop.
func (f *Fleet) Place(j Job) Plan {
	all := sorted(j.Current)
	stay, move := all, []Executor(nil)
	if len(j.Move) > 0 {
		stay = nil
		for _, e := range all {
			if slices.Contains(j.Move, e.Alloc) {
				move = append(move, e)
			} else {
				stay = append(stay, e)
			}
		}
	}
	keep, surplus := f.shrink(stay, j.Slots)
	need := j.Slots - sum(keep)
	if need == 0 {
		return Plan{Keep: keep, Stop: append(move, surplus...), Fits: true}
	}
	available := f.findCandidates(j, keep)
	if available < need {
		available += f.reclaim(surplus)
	}
	if available < need {
		return f.unplaced(j, all, need, available)
	}
	f.preferPrevious(j, &need)
	switch j.Policy {
	case Pack:
		f.pack(need)
	case Zone:
		f.byZone(need)
	default:
		f.spread(need)
	}
	return Plan{Keep: keep, Stop: append(move, surplus...), Start: f.starts(j.PerExecutor), Fits: true}
}

// sorted puts the coordinator first, and the other executors in start order. Allocation IDs sort numerically: j.9
// precedes j.10.
func sorted(executors []Executor) []Executor {
	s := slices.Clone(executors)
	slices.SortFunc(s, func(a, b Executor) int {
		if a.Coordinator != b.Coordinator {
			if a.Coordinator {
				return -1
			}
			return 1
		}
		return cmp.Or(cmp.Compare(len(a.Alloc), len(b.Alloc)), cmp.Compare(a.Alloc, b.Alloc))
	})
	return s
}

func sum(executors []Executor) int {
	n := 0
	for _, e := range executors {
		n += e.Slots
	}
	return n
}

// starts divides the slots assigned to each node into executors.
func (f *Fleet) starts(per int) []Start {
	var s []Start
	for _, c := range f.candidates {
		for left := c.assigned; left > 0; {
			n := left
			if per > 0 {
				n = min(n, per)
			}
			s = append(s, Start{f.nodes[c.node].ID, n})
			left -= n
		}
	}
	slices.SortStableFunc(s, func(a, b Start) int { return cmp.Compare(a.Node, b.Node) })
	return s
}
