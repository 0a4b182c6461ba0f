package registry

import (
	"cmp"
	"maps"
	"slices"

	"github.com/weirflow/weir/api"
)

// View is an immutable snapshot of the state, and is safe for concurrent use. Its methods return copies, ordered by
// name or ID unless stated otherwise.
type View struct{ s *state }

// Index returns the log index of the view's last change. Commands based on the view pass it as At.
func (v *View) Index() uint64 { return v.s.index }

// Node returns an agent, or nil.
func (v *View) Node(id api.NodeID) *Node {
	if n := v.s.nodes[id]; n != nil {
		return n.clone()
	}
	return nil
}

// Nodes returns all agents, including lost and departed ones.
func (v *View) Nodes() []*Node { return records(v.s.nodes, (*Node).clone) }

// Used returns the number of slots that live allocations occupy on a node.
func (v *View) Used(id api.NodeID) int {
	if n := v.s.nodes[id]; n != nil {
		return v.s.used(n)
	}
	return 0
}

// Job returns a job, or nil.
func (v *View) Job(name string) *Job {
	if j := v.s.jobs[name]; j != nil {
		return j.clone()
	}
	return nil
}

// Jobs returns all jobs, including recently ended ones.
func (v *View) Jobs() []*Job { return records(v.s.jobs, (*Job).clone) }

// Alloc returns an allocation, or nil.
func (v *View) Alloc(id api.AllocID) *Alloc {
	if a := v.s.allocs[id]; a != nil {
		return a.clone()
	}
	return nil
}

// Allocs returns all retained allocations.
func (v *View) Allocs() []*Alloc { return records(v.s.allocs, (*Alloc).clone) }

// AllocsOf returns a job's live and recently ended allocations, in order of creation.
func (v *View) AllocsOf(job string) []*Alloc {
	if j := v.s.jobs[job]; j != nil {
		return v.s.allocList(j.Allocs)
	}
	return nil
}

// AllocsOn returns an agent's live allocations.
func (v *View) AllocsOn(node api.NodeID) []*Alloc {
	if n := v.s.nodes[node]; n != nil {
		return v.s.allocList(n.Allocs)
	}
	return nil
}

// Control returns the control address of a job's latest coordinator, or "" while that is not listening.
func (v *View) Control(job string) string {
	j := v.s.jobs[job]
	if j == nil {
		return ""
	}
	for _, id := range j.Allocs {
		if a := v.s.allocs[id]; a.Alloc.Coordinator && a.Alloc.Term == j.Term && a.Live() {
			return a.Status.Control
		}
	}
	return ""
}

// Mark captures the records that concern one agent: its node, its allocations, and their jobs. A job's record also
// changes with the status of its coordinator. A Mark does not retain the view.
type Mark struct {
	id     api.NodeID
	node   *Node
	allocs []*Alloc
	jobs   []*Job // the job of each allocation
}

// Mark captures the records that concern a node.
func (v *View) Mark(node api.NodeID) *Mark {
	m := &Mark{id: node, node: v.s.nodes[node]}
	if m.node == nil {
		return m
	}
	for _, id := range m.node.Allocs {
		a := v.s.allocs[id]
		m.allocs = append(m.allocs, a)
		m.jobs = append(m.jobs, v.s.jobs[a.Alloc.Job])
	}
	return m
}

// Still reports whether none of the marked records has changed. Records are copy-on-write, so it only compares
// pointers, and is cheap enough to call after every change.
func (v *View) Still(m *Mark) bool {
	if v.s.nodes[m.id] != m.node {
		return false // this includes added and ended allocations
	}
	for i, a := range m.allocs {
		if v.s.allocs[a.Alloc.ID] != a || v.s.jobs[a.Alloc.Job] != m.jobs[i] {
			return false
		}
	}
	return true
}

func (s *state) allocList(ids []api.AllocID) []*Alloc {
	list := make([]*Alloc, len(ids))
	for i, id := range ids {
		list[i] = s.allocs[id].clone()
	}
	return list
}

// Artifact returns a program, or nil.
func (v *View) Artifact(hash string) *Artifact {
	if a := v.s.artifacts[hash]; a != nil {
		c := *a
		return &c
	}
	return nil
}

// Artifacts returns all programs.
func (v *View) Artifacts() []*Artifact {
	return records(v.s.artifacts, func(a *Artifact) *Artifact { c := *a; return &c })
}

// Events returns the cluster's events, oldest first. Each job has its own.
func (v *View) Events() []Event { return slices.Clone(v.s.events) }

// records copies the values of a map in the order of its keys.
func records[K cmp.Ordered, V any](m map[K]*V, clone func(*V) *V) []*V {
	list := make([]*V, 0, len(m))
	for _, k := range slices.Sorted(maps.Keys(m)) {
		list = append(list, clone(m[k]))
	}
	return list
}
