package control

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/weirflow/weir/api"
)

// draining reports whether the executor's node is draining or drained, or is evacuated of the executor's job.
func (r *evaluation) draining(a *Alloc) bool {
	n := r.nodes[a.Node]
	return n != nil && (n.Status == api.NodeDraining || n.Status == api.NodeDrained || r.evacuated(n) && r.resumable(a.Job))
}

// evacuated reports whether executors leave a node because it cannot write. If no node can, they stay and may still be
// placed there: not every job needs the disk.
func (r *evaluation) evacuated(n *Node) bool {
	return n.Unwritable && n.Status == api.NodeReady && r.anyWritable
}

// resumable reports whether a job has checkpoints. Any other would fail or start again if it were moved.
func (r *evaluation) resumable(job string) bool {
	return slices.ContainsFunc(r.c.Jobs, func(j *Job) bool { return j.Spec.Name == job && j.Spec.State != "" })
}

// drainCause returns the word for the state of an executor's node, given the word for a drain that a user has requested.
func (r *evaluation) drainCause(a *Alloc, requested string) string {
	if r.evacuated(r.nodes[a.Node]) {
		return "unwritable"
	}
	return requested
}

// detectMigration marks a job as moving if it has both executors on draining nodes and their replacements, or if it has
// left those nodes and is not running again yet.
func (r *evaluation) detectMigration(j *Job) {
	active := r.active(j)
	surplus := slotsOf(active) > j.requiredSlots()
	for _, a := range r.allocsOf[j.Spec.Name] {
		if !r.draining(a) || a.Version != j.Spec.Version {
			continue
		}
		switch {
		case a.live() && !a.Stop && surplus, a.live() && a.Stop,
			!a.live() && a.Stop && j.Status != api.JobRunning && !r.elapsed(a.Since, r.o.Settle):
			r.moving[j.Spec.Name] = true
		}
	}
}

// migrate moves a fully placed job off draining nodes, one job at a time. Replacements start first, and the old
// executors stop once those are running. The job therefore restarts from its latest checkpoint without waiting for
// processes to start. The coordinator stops last, together with the old workers, and its successor is placed
// immediately, in the next term.
func (r *evaluation) migrate(j *Job, ch *JobChange) {
	name := j.Spec.Name
	active := r.active(j)
	w := r.placementRequest(j, active, nil)
	var co *Alloc
	settled := true
	for _, a := range active {
		settled = settled && a.Status.State == api.AllocRunning
		switch {
		case !r.draining(a):
		case a.Coordinator && a.Term == j.Term:
			co = a
		default:
			w.Move = append(w.Move, a.ID)
		}
	}
	if co == nil && len(w.Move) == 0 || !settled || slotsOf(active) != j.requiredSlots() {
		return
	}
	if len(r.moving) > 0 && !r.moving[name] {
		return // another job is migrating
	}
	last := len(w.Move) == 0
	if last {
		w.Move = append(w.Move, co.ID)
	}
	plan := r.fleet.Place(w)
	if !plan.Fits {
		for _, a := range active {
			if r.draining(a) {
				r.d.Notes = append(r.d.Notes, Note{a.Node, name, "to move off the node, the job " + plan.Reason})
				break
			}
		}
		return
	}
	r.moving[name] = true
	if last {
		r.stop(ch, co)
		r.recordMigration(ch, co)
		r.start(j, ch, plan.Start, true, 0)
		r.setStatus(j, ch, api.JobStarting, fmt.Sprintf("moving its coordinator off %s, which is %s", co.Node, r.drainCause(co, "draining")))
		return
	}
	r.start(j, ch, plan.Start, false, 0)
	ch.Events = append(ch.Events, fmt.Sprintf("%s started, to replace those on draining nodes", executors(len(plan.Start))))
}

// recordMigration adds one event for each draining node that the job leaves.
func (r *evaluation) recordMigration(ch *JobChange, a *Alloc) {
	if !r.draining(a) {
		return
	}
	text := fmt.Sprintf("moved from %s: the node is %s", cmp.Or(r.nodes[a.Node].Name, string(a.Node)), r.drainCause(a, "drained"))
	if !slices.Contains(ch.Events, text) {
		ch.Events = append(ch.Events, text)
	}
}

// enforceDrainDeadline stops the executors on nodes whose drain deadline has passed.
func (r *evaluation) enforceDrainDeadline(j *Job, ch *JobChange) {
	for _, a := range r.active(j) {
		by := r.nodes[a.Node].DrainBy
		if by == 0 || !r.draining(a) {
			continue
		}
		r.wakeAt(by)
		if by <= r.c.Now {
			r.stop(ch, a)
			ch.Events = append(ch.Events, fmt.Sprintf("stopping executor %s: the drain deadline of %s has passed", a.ID, a.Node))
		}
	}
}
