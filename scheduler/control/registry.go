package control

import (
	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/cluster/registry"
)

// Heard is the leader's heartbeat state of an agent. It is not replicated. See Node for the fields.
type Heard struct {
	At           int64
	Dead, Leaves bool
	Unwritable   bool
}

// From builds a Cluster from a registry view. A node that is missing from heard has sent no heartbeat, so a new leader
// must list every node, with the start of its term as the heartbeat.
func From(v *registry.View, heard map[api.NodeID]Heard, now int64, version string) *Cluster {
	c := &Cluster{Now: now, Version: version}
	owners := handingOver(v)
	for _, n := range v.Nodes() {
		h := heard[n.Info.ID]
		c.Nodes = append(c.Nodes, &Node{
			Node: n.Info, Status: n.Status, Heard: h.At, Dead: h.Dead, Leaves: h.Leaves, Unwritable: h.Unwritable, DrainBy: n.DrainBy,
			OwnsShards: owners[n.Info.ID],
		})
	}
	for _, j := range v.Jobs() {
		job := &Job{
			Spec: *j.Spec(), Wish: j.Wish, Slots: j.Scale.Parallelism, Status: j.Status, Reason: j.Reason, Since: j.Since, Term: j.Term,
		}
		if j.Reported >= job.Spec.Submitted { // otherwise the report is of the previous version
			job.Wants, job.Restarts = j.Report.Slots, j.Restarts(j.Report)
		}
		if n := len(j.Versions); n > 1 {
			if v, before := &j.Versions[n-1], &j.Versions[n-2]; v.Over == api.JobRunning && !v.Ran && !v.Same(before) && v.Spec.FreshSince() == 0 {
				job.Before = &before.Spec
			}
		}
		for i := len(j.Events) - 1; i >= 0 && job.WishAt == 0; i-- {
			if k := j.Events[i].Kind; k == registry.EventWish || k == registry.EventSubmitted {
				job.WishAt = j.Events[i].Time
			}
		}
		c.Jobs = append(c.Jobs, job)
	}
	for _, a := range v.Allocs() {
		c.Allocs = append(c.Allocs, &Alloc{Alloc: a.Alloc, Status: a.Status, Since: a.Since, Placed: a.Placed})
	}
	return c
}

// Commands converts the decision to registry commands, to be proposed in order. at is the index of the view that the
// decision was based on. If a node is lost or has left, only node commands are returned: they change jobs, so the job
// commands would conflict, and are decided again on the next view. Minor changes are omitted unless reasons is true.
func (d *Decision) Commands(at uint64, reasons bool) []registry.Command {
	var cmds []registry.Command
	lost, back := false, "" // a job that is rolled back is placed on the next view
	for _, n := range d.Nodes {
		cmds = append(cmds, &registry.SetNodeStatus{Node: n.Node, Status: n.Status, Reason: n.Reason, At: at})
		lost = lost || gone(n.Status)
	}
	if lost {
		return cmds
	}
	for i := range d.Jobs {
		j := &d.Jobs[i]
		switch {
		case j.Back != nil:
			back = j.Job
			spec := j.Back.Again()
			spec.By = j.Back.By // the submitter determines the secrets that the job may use
			cmds = append(cmds, &registry.AddEvent{Job: j.Job, Kind: registry.EventBack, Text: j.Reason},
				&registry.SubmitJob{Spec: spec, If: j.From})
			continue
		case j.Job == back:
			continue
		case j.Forget:
			cmds = append(cmds, &registry.ForgetJob{Job: j.Job})
			continue
		case j.Minor && (!reasons || j.Reason == ""): // the registry would ignore an empty reason
			continue
		}
		for _, text := range j.Events {
			cmds = append(cmds, &registry.AddEvent{Job: j.Job, Kind: registry.EventPlaced, Text: text})
		}
		cmds = append(cmds, &registry.PutAllocs{Job: j.Job, At: at, Place: j.Start, Stop: j.Stop, Status: j.Status, Reason: j.Reason})
	}
	return cmds
}
