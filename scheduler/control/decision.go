package control

import (
	"fmt"
	"slices"
	"strings"

	"github.com/weirflow/weir/api"
)

// Decision lists the changes to make, in order: first nodes, then jobs. Each change is atomic. If the leader fails
// between two changes, the next leader derives the remaining ones again.
type Decision struct {
	Nodes []NodeChange
	Jobs  []JobChange
	// Notes explain to users what is blocked. They are not changes, and the next call repeats them.
	Notes []Note
	// Next is when to call Decide again if nothing changes, or 0 for never.
	Next int64
}

// NodeChange is a node's new status. If the node is lost or has left, its allocations are lost too.
type NodeChange struct {
	Node   api.NodeID
	Status api.NodeStatus
	Reason string
}

// JobChange is the change to one job.
type JobChange struct {
	Job string
	// Start lists new executors. At most one is a coordinator, which has a new term.
	Start []api.Alloc
	// Stop lists the executors to stop.
	Stop []api.AllocID
	// Status and Reason are the job's new status. An empty Status changes neither.
	Status api.JobStatus
	Reason string
	// Events explain the change to users.
	Events []string
	// Minor is true if only the reason has changed. The leader may delay such a change for a few seconds, so that
	// pending jobs do not flood the Raft log whenever the number of free slots changes.
	Minor bool
	// Back is the specification to roll back to, because version From could not start. Reason says why. A rollback sets
	// no other fields.
	Back *api.JobSpec
	From uint64
	// Forget removes the job and its allocations.
	Forget bool
}

// Note explains why something is blocked while its job keeps running.
type Note struct {
	Node api.NodeID
	Job  string
	Text string
}

// Empty reports whether there is nothing to do.
func (d *Decision) Empty() bool { return len(d.Nodes) == 0 && len(d.Jobs) == 0 }

// String lists the changes, one per line.
func (d *Decision) String() string {
	var b strings.Builder
	for _, n := range d.Nodes {
		fmt.Fprintf(&b, "node %s is %s", n.Node, n.Status)
		if n.Reason != "" {
			fmt.Fprintf(&b, ": %s", n.Reason)
		}
		b.WriteString("\n")
	}
	for _, j := range d.Jobs {
		if j.Back != nil {
			fmt.Fprintf(&b, "%s: back to version %d: %s\n", j.Job, j.Back.Version, j.Reason)
			continue
		}
		for _, id := range j.Stop {
			fmt.Fprintf(&b, "%s: stop %s\n", j.Job, id)
		}
		for _, a := range j.Start {
			fmt.Fprintf(&b, "%s: start %s\n", j.Job, describe(a))
		}
		for _, e := range j.Events {
			fmt.Fprintf(&b, "%s: event: %s\n", j.Job, e)
		}
		if j.Status != "" {
			fmt.Fprintf(&b, "%s: is %s", j.Job, j.Status)
			if j.Reason != "" {
				fmt.Fprintf(&b, ": %s", j.Reason)
			}
			b.WriteString("\n")
		}
		if j.Forget {
			fmt.Fprintf(&b, "%s: forget\n", j.Job)
		}
	}
	for _, n := range d.Notes {
		b.WriteString("note: ")
		if n.Node != "" {
			fmt.Fprintf(&b, "node %s, ", n.Node)
		}
		fmt.Fprintf(&b, "job %s: %s\n", n.Job, n.Text)
	}
	return b.String()
}

func describe(a api.Alloc) string {
	s := fmt.Sprintf("%s: %d on %s, version %d, term %d", a.ID, a.Slots, a.Node, a.Version, a.Term)
	if a.Coordinator {
		s += ", coordinator"
	}
	if a.Try > 0 {
		s += fmt.Sprintf(", try %d", a.Try)
	}
	return s
}

func (c *Cluster) applyNode(n NodeChange) {
	for _, node := range c.Nodes {
		if node.ID == n.Node {
			node.Status = n.Status
		}
	}
	if n.Status != api.NodeLost && n.Status != api.NodeLeft {
		return
	}
	for _, a := range c.Allocs {
		if a.Node == n.Node && a.live() {
			a.lose(c.Now, n)
		}
	}
}

func (a *Alloc) lose(now int64, n NodeChange) {
	a.Status.State = api.AllocLost
	a.Since = now
	a.Status.Exit = fmt.Sprintf("node %s is %s", n.Node, n.Status)
}

// forget removes a job and its allocations.
func (c *Cluster) forget(job string) {
	c.Jobs = slices.DeleteFunc(c.Jobs, func(j *Job) bool { return j.Spec.Name == job })
	c.Allocs = slices.DeleteFunc(c.Allocs, func(a *Alloc) bool { return a.Job == job })
}

// applyRollback resubmits the earlier specification as the job's next version.
func (j *Job) applyRollback(ch *JobChange, now int64) {
	j.Spec = *ch.Back
	j.Spec.Version = ch.From + 1
	j.Before = nil
	j.Wants = 0
	j.Restarts = 0
	j.Status = api.JobPending
	j.Reason = ""
	j.Since = now
	j.WishAt = now
}

// newAlloc returns the record of a newly placed allocation.
func newAlloc(a api.Alloc, now int64) *Alloc {
	return &Alloc{Alloc: a, Status: api.AllocStatus{Alloc: a.ID, State: api.AllocPending}, Since: now, Placed: now}
}
