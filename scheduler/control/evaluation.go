package control

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/scheduler/place"
)

// evaluation is one call of Decide. It applies each change to the cluster immediately, so that later decisions account
// for earlier ones.
type evaluation struct {
	c        *Cluster
	o        Options
	fleet    *place.Fleet
	nodes    map[api.NodeID]*Node
	allocsOf map[string][]*Alloc // by job, in order of creation
	// moving holds the jobs that are migrating off draining nodes.
	moving  map[string]bool
	waiting int // jobs that lack slots
	// anyWritable is true if some node could take over from an unwritable one.
	anyWritable bool
	d           Decision
}

// Decide returns the changes to make now, and applies them to c. A caller that needs the old state must copy it first.
func Decide(c *Cluster, o Options) Decision {
	o.EnsureDefaults()
	c.sort()
	r := &evaluation{
		c: c, o: o, nodes: make(map[api.NodeID]*Node, len(c.Nodes)),
		allocsOf: make(map[string][]*Alloc, len(c.Jobs)), moving: map[string]bool{},
	}
	for _, n := range c.Nodes {
		r.nodes[n.ID] = n
	}
	for _, a := range c.Allocs {
		r.allocsOf[a.Job] = append(r.allocsOf[a.Job], a)
	}
	r.checkLeases()
	r.anyWritable = slices.ContainsFunc(c.Nodes, func(n *Node) bool {
		return n.Status == api.NodeReady && n.Slots > 0 && !n.Unwritable && !skewed(n.Version, c.Version)
	})
	r.buildFleet()
	for _, j := range c.Jobs {
		co := coordinator(j, r.active(j))
		j.hasCoordinator = co != nil && co.Status.State == api.AllocRunning
		if !j.Status.Ended() {
			r.detectMigration(j)
			if j.Status == api.JobPending {
				r.waiting++
			}
		}
	}
	for _, j := range c.Jobs {
		if ch := (JobChange{Job: j.Spec.Name}); r.rollBack(j, &ch) {
			r.d.Jobs = append(r.d.Jobs, ch)
			j.applyRollback(&ch, c.Now)
		}
		ch := JobChange{Job: j.Spec.Name}
		r.reconcileJob(j, &ch)
		if len(ch.Start)+len(ch.Stop) > 0 || ch.Status != "" || ch.Forget {
			ch.Minor = ch.Minor && len(ch.Start)+len(ch.Stop) == 0
			r.d.Jobs = append(r.d.Jobs, ch)
		}
	}
	for i := range r.d.Jobs {
		if r.d.Jobs[i].Forget {
			c.forget(r.d.Jobs[i].Job)
		}
	}
	return r.d
}

// wakeAt requests another call of Decide at the given time.
func (r *evaluation) wakeAt(at int64) {
	if at > r.c.Now && (r.d.Next == 0 || at < r.d.Next) {
		r.d.Next = at
	}
}

// since returns the time elapsed since at. A timestamp in the future comes from another clock, and gives 0.
func (r *evaluation) since(at int64) time.Duration {
	return time.Duration(max(0, r.c.Now-at)) * time.Microsecond
}

// elapsed reports whether d has passed since at, and otherwise requests a call for when it has. A timestamp more than d
// in the future comes from an earlier leader's clock, and counts as elapsed.
func (r *evaluation) elapsed(at int64, d time.Duration) bool {
	if r.since(at) >= d || at-r.c.Now > d.Microseconds() {
		return true
	}
	r.wakeAt(at + d.Microseconds())
	return false
}

// checkLeases marks nodes as lost, left or drained.
func (r *evaluation) checkLeases() {
	running := map[api.NodeID]int{}
	for _, a := range r.c.Allocs {
		if n := r.nodes[a.Node]; a.live() && (n == nil || gone(n.Status)) {
			a.lose(r.c.Now, NodeChange{Node: a.Node, Status: api.NodeLost}) // the registry has already done so
		}
		if a.live() {
			running[a.Node]++
		}
	}
	for _, n := range r.c.Nodes {
		if gone(n.Status) {
			continue // until it registers again
		}
		switch silent := r.since(n.Heard) > r.o.Lease; {
		case n.Leaves:
			r.setNodeStatus(n, api.NodeLeft, "it announced its departure")
			continue
		case n.Dead:
			r.setNodeStatus(n, api.NodeLost, "its agent has exited")
			continue
		case silent:
			r.setNodeStatus(n, api.NodeLost, fmt.Sprintf("no heartbeat for %s", r.o.Lease))
			continue
		}
		r.wakeAt(min(n.Heard, r.c.Now) + r.o.Lease.Microseconds() + 1)
		if n.Status == api.NodeDraining && running[n.ID] == 0 && !n.OwnsShards {
			r.setNodeStatus(n, api.NodeDrained, "")
		}
	}
}

func gone(s api.NodeStatus) bool { return s == api.NodeLost || s == api.NodeLeft }

// setNodeStatus changes a node's status.
func (r *evaluation) setNodeStatus(n *Node, status api.NodeStatus, reason string) {
	change := NodeChange{n.ID, status, reason}
	r.d.Nodes = append(r.d.Nodes, change)
	r.c.applyNode(change)
}

// buildFleet computes the free slots of each node.
func (r *evaluation) buildFleet() {
	used, ending := map[api.NodeID]int{}, map[api.NodeID]int{}
	for _, a := range r.c.Allocs {
		if a.live() {
			used[a.Node] += a.Slots
			if a.Stop {
				ending[a.Node] += a.Slots
			}
		}
	}
	nodes := make([]place.Node, 0, len(r.c.Nodes))
	for _, n := range r.c.Nodes {
		if n.Slots <= 0 {
			continue
		}
		p := place.Node{ID: n.ID, Name: n.Name, Zone: n.Zone, Release: n.Version, Free: max(0, n.Slots-used[n.ID]), Ending: ending[n.ID]}
		switch {
		case n.Status != api.NodeReady:
			p.Closed = string(n.Status)
		case r.evacuated(n):
			p.Closed = "unwritable"
		case skewed(n.Version, r.c.Version):
			p.Closed = fmt.Sprintf("on release %s, which is incompatible with the leader's %s", n.Version, r.c.Version)
		}
		nodes = append(nodes, p)
	}
	r.fleet = place.NewFleet(nodes)
}

// skewed reports whether two releases are more than one minor release apart. An unparsable version is compatible with
// all.
func skewed(a, b string) bool {
	majorA, minorA, okA := release(a)
	majorB, minorB, okB := release(b)
	return okA && okB && (majorA != majorB || max(minorA-minorB, minorB-minorA) > 1)
}

func release(s string) (major, minor int, ok bool) {
	first, rest, _ := strings.Cut(strings.TrimPrefix(s, "v"), ".")
	second, _, _ := strings.Cut(rest, ".")
	major, errMajor := strconv.Atoi(first)
	minor, errMinor := strconv.Atoi(second)
	return major, minor, errMajor == nil && errMinor == nil
}

// stop tells an executor to stop.
func (r *evaluation) stop(ch *JobChange, a *Alloc) {
	if a.live() && !a.Stop {
		a.Stop = true
		ch.Stop = append(ch.Stop, a.ID)
		r.fleet.End(a.Node, a.Slots)
	}
}

// start places executors. If a coordinator is needed, start prefers a node that already runs an executor of this
// version, and therefore has the program, and then the largest executor.
func (r *evaluation) start(j *Job, ch *JobChange, starts []place.Start, coordinator bool, try int) {
	last, known := 0, map[api.NodeID]bool{}
	for _, a := range r.allocsOf[j.Spec.Name] {
		last = max(last, a.number())
		if a.Version == j.Spec.Version && a.Status.State == api.AllocRunning {
			known[a.Node] = true
		}
	}
	chosen := -1
	if coordinator {
		chosen = 0
		for i, s := range starts {
			was := starts[chosen]
			if known[s.Node] != known[was.Node] {
				if known[s.Node] {
					chosen = i
				}
			} else if s.Slots > was.Slots {
				chosen = i
			}
		}
		j.Term++
	}
	for i, s := range starts {
		last++
		a := api.Alloc{
			ID: api.AllocID(fmt.Sprintf("%s.%d", j.Spec.Name, last)), Job: j.Spec.Name, Node: s.Node, Version: j.Spec.Version,
			Coordinator: i == chosen, Slots: s.Slots, Term: j.Term, Try: try,
		}
		r.fleet.Take(s.Node, s.Slots)
		ch.Start = append(ch.Start, a)
		made := newAlloc(a, r.c.Now)
		r.c.Allocs = append(r.c.Allocs, made)
		r.allocsOf[j.Spec.Name] = append(r.allocsOf[j.Spec.Name], made)
	}
}

// setStatus changes a job's status and reason.
func (r *evaluation) setStatus(j *Job, ch *JobChange, status api.JobStatus, reason string) {
	if j.Status == status && j.Reason == reason {
		return
	}
	if ch.Minor = j.Status == status && (ch.Status == "" || ch.Minor); !ch.Minor {
		j.Since = r.c.Now
	}
	j.Status = status
	j.Reason = reason
	ch.Status = status
	ch.Reason = reason
}
