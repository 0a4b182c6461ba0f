package registry

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/weirflow/weir/api"
)

func (cmd *PutAllocs) apply(c *change) error {
	j := c.s.jobs[cmd.Job]
	if j == nil {
		return rejectf(ErrNotFound, "job %.100q", cmd.Job)
	}
	if j.Index > cmd.At {
		return rejectf(ErrConflict, "job %s changed at index %d, after %d", cmd.Job, j.Index, cmd.At)
	}
	if err := cmd.checkStatus(j); err != nil {
		return err
	}
	for _, id := range cmd.Stop {
		if a := c.s.allocs[id]; a == nil || a.Alloc.Job != cmd.Job {
			return rejectf(ErrNotFound, "allocation %.100q of job %s", id, cmd.Job)
		}
	}
	term, err := cmd.checkPlace(c, j)
	if err != nil {
		return err
	}
	if err := c.checkCapacity(cmd); err != nil {
		return err
	}
	c.result.Repeat = !c.put(cmd, term)
	return nil
}

func (cmd *PutAllocs) checkStatus(j *Job) error {
	switch cmd.Status {
	case "", api.JobPending, api.JobStarting, api.JobRunning, api.JobStopping,
		api.JobFinished, api.JobStopped, api.JobCancelled, api.JobFailed:
	default:
		return rejectf(ErrRefused, "%.40q is not a job status", cmd.Status)
	}
	if j.Status.Ended() && (len(cmd.Place) > 0 || cmd.Status != "" && cmd.Status != j.Status) {
		return rejectf(ErrRefused, "job %s is %s", j.Name, j.Status)
	}
	if cmd.Status.Ended() && len(cmd.Place) > 0 {
		return rejectf(ErrRefused, "job %s cannot be %s and be given executors", j.Name, cmd.Status)
	}
	return nil
}

// checkPlace validates each new allocation, and returns the job's term after their placement.
func (cmd *PutAllocs) checkPlace(c *change, j *Job) (term uint64, err error) {
	term = j.Term
	coordinators := 0
	for i := range cmd.Place {
		if a := &cmd.Place[i]; a.Coordinator {
			if a.Term <= j.Term {
				return 0, rejectf(ErrRefused, "a new coordinator of job %s has term %d, and the job had %d", j.Name, a.Term, j.Term)
			}
			term = a.Term
			coordinators++
		}
	}
	if coordinators > 1 {
		return 0, rejectf(ErrRefused, "job %s is given %d coordinators", j.Name, coordinators)
	}
	seen := make(map[api.AllocID]bool, len(cmd.Place))
	for i := range cmd.Place {
		a := &cmd.Place[i]
		if err := checkName("an allocation", string(a.ID)); err != nil {
			return 0, err
		}
		switch {
		case seen[a.ID] || c.s.allocs[a.ID] != nil:
			return 0, rejectf(ErrRefused, "allocation %s already exists", a.ID)
		case a.Job != j.Name:
			return 0, rejectf(ErrRefused, "allocation %s belongs to job %.100q, but the decision is about job %s", a.ID, a.Job, j.Name)
		case a.Version != j.Spec().Version:
			return 0, rejectf(ErrConflict, "allocation %s has version %d, but job %s has version %d",
				a.ID, a.Version, j.Name, j.Spec().Version)
		case a.Slots < 1:
			return 0, rejectf(ErrRefused, "allocation %s has %d slots", a.ID, a.Slots)
		case a.Term != term:
			return 0, rejectf(ErrRefused, "allocation %s has term %d, and job %s has %d", a.ID, a.Term, j.Name, term)
		case a.Stop:
			return 0, rejectf(ErrRefused, "allocation %s is both new and marked to be stopped", a.ID)
		}
		seen[a.ID] = true
	}
	return term, nil
}

// checkCapacity checks that the target nodes are unchanged, are ready and have enough free slots.
func (c *change) checkCapacity(cmd *PutAllocs) error {
	if c.s.live+len(cmd.Place) > MaxAllocs {
		return rejectf(ErrLimit, "there are %d executors; the limit is %d", c.s.live, MaxAllocs)
	}
	free := map[api.NodeID]int{}
	for i := range cmd.Place {
		a := &cmd.Place[i]
		n := c.s.nodes[a.Node]
		if n == nil {
			return rejectf(ErrNotFound, "node %.100q", a.Node)
		}
		if n.Index > cmd.At {
			return rejectf(ErrConflict, "node %s changed at index %d, after %d", n.Info.Name, n.Index, cmd.At)
		}
		if !n.Usable() {
			return rejectf(ErrRefused, "node %s is %s", n.Info.Name, n.Status)
		}
		if _, ok := free[a.Node]; !ok {
			free[a.Node] = n.Info.Slots - c.s.used(n)
		}
		if a.Slots > free[a.Node] {
			return rejectf(ErrConflict, "allocation %s needs %d slots of node %s, which has %d free",
				a.ID, a.Slots, n.Info.Name, max(free[a.Node], 0))
		}
		free[a.Node] -= a.Slots
	}
	return nil
}

// used counts the slots of a node's live allocations.
func (s *state) used(n *Node) (slots int) {
	for _, id := range n.Allocs {
		slots += s.allocs[id].Alloc.Slots
	}
	return slots
}

// put applies a validated command, and reports whether anything has changed.
func (c *change) put(cmd *PutAllocs, term uint64) (changed bool) {
	moves := slices.ContainsFunc(cmd.Stop, c.isDrainedWorker)
	stopped := c.stop(cmd.Stop)
	j := c.s.jobs[cmd.Job].clone()
	j.Moving = term == j.Term && (j.Moving || moves && j.Status == api.JobRunning)
	reason := api.Shorten(cmd.Reason, MaxText)
	status := cmd.Status != "" && cmd.Status != j.Status
	if status || reason != "" && reason != j.Reason && !j.Status.Ended() {
		j.Reason = reason
		changed = true
	}
	if !changed && stopped == 0 && len(cmd.Place) == 0 {
		return false
	}
	if term != j.Term {
		j.Restarted, j.Report.Restarts = j.Restarted+j.Report.Restarts, 0 // the new coordinator counts from 0
		if c.lostCoordinator(j) {
			j.Restarted++
		}
		j.Summary = nil // the new coordinator may also number attempts from 1
	}
	if len(cmd.Place) > 0 && j.Started == 0 {
		j.Started = c.time
	}
	j.Term, j.Index = term, c.index
	for i := range cmd.Place {
		a := cmd.Place[i]
		c.s.allocs[a.ID] = &Alloc{
			Alloc: a, Status: api.AllocStatus{Alloc: a.ID, State: api.AllocPending}, Made: c.index, Placed: c.time, Since: c.time,
		}
		n := c.s.nodes[a.Node].clone()
		at, _ := slices.BinarySearch(n.Allocs, a.ID)
		n.Allocs = slices.Insert(n.Allocs, at, a.ID)
		c.s.nodes[a.Node] = n
		c.s.live++
		j.Allocs = append(j.Allocs, a.ID)
	}
	c.s.sortByCreation(j.Allocs)
	c.s.jobs[cmd.Job] = j
	if n := len(cmd.Place); n > 0 || stopped > 0 {
		c.addEvent(Event{Kind: EventPlaced, Job: cmd.Job, Text: fmt.Sprintf("%d executors placed, %d told to stop; term %d", n, stopped, term)})
	}
	if status {
		c.setJobStatus(cmd.Job, cmd.Status, reason)
	} else {
		c.followRun(cmd.Job) // the reason may have changed
	}
	return true
}

// lostCoordinator reports whether the latest coordinator of the job's version ended without being told to stop. It is
// told to stop when a new version is submitted, or when its node is drained.
func (c *change) lostCoordinator(j *Job) bool {
	return slices.ContainsFunc(j.Allocs, func(id api.AllocID) bool {
		a := &c.s.allocs[id].Alloc
		return a.Coordinator && !a.Stop && a.Term == j.Term && a.Version == j.Spec().Version
	})
}

// isDrainedWorker reports whether an allocation is a worker on a draining node that has not been told to stop yet.
func (c *change) isDrainedWorker(id api.AllocID) bool {
	a := c.s.allocs[id]
	if a == nil || !a.Live() || a.Alloc.Stop || a.Alloc.Coordinator {
		return false
	}
	n := c.s.nodes[a.Alloc.Node]
	return n != nil && n.Status == api.NodeDraining
}

// sortByCreation sorts allocations in an order that can be rebuilt from a snapshot: j.9 precedes j.10.
func (s *state) sortByCreation(ids []api.AllocID) {
	slices.SortFunc(ids, func(x, y api.AllocID) int {
		return cmp.Or(cmp.Compare(s.allocs[x].Made, s.allocs[y].Made), cmp.Compare(len(x), len(y)), cmp.Compare(x, y))
	})
}

// stop marks allocations to be stopped, and returns how many were not marked before.
func (c *change) stop(ids []api.AllocID) (n int) {
	for _, id := range ids {
		if a := c.s.allocs[id]; a.Live() && !a.Alloc.Stop {
			a = a.clone()
			a.Alloc.Stop = true
			c.s.allocs[id] = a
			n++
		}
	}
	return n
}

func (cmd *UpdateAllocs) apply(c *change) error {
	if c.s.nodes[cmd.Node] == nil {
		return rejectf(ErrNotFound, "node %.100q: it has to register first", cmd.Node)
	}
	for i := range cmd.Statuses {
		switch state := cmd.Statuses[i].State; state {
		case api.AllocPending, api.AllocRunning, api.AllocEnded, api.AllocFailed, api.AllocLost:
		default:
			return rejectf(ErrRefused, "%.40q is not an allocation state", state)
		}
	}
	changed := false
	for _, status := range cmd.Statuses {
		a := c.s.allocs[status.Alloc]
		if a == nil || a.Alloc.Node != cmd.Node || !a.Live() {
			if !status.State.Ended() {
				c.result.Unwanted = append(c.result.Unwanted, status.Alloc)
			}
			continue
		}
		// Apply the job report first: it may be the final report of a coordinator that has exited.
		if status.Job != nil && c.applyReport(a, status.Job) {
			changed = true
		}
		if c.updateAlloc(c.s.allocs[status.Alloc], status) {
			changed = true
		}
	}
	c.result.Repeat = !changed
	return nil
}

// updateAlloc applies the reported status of a live allocation, and reports whether anything has changed.
func (c *change) updateAlloc(was *Alloc, status api.AllocStatus) bool {
	summary := status.Summary
	status.Job = nil
	status.Summary = ""
	status.Exit = api.Shorten(status.Exit, MaxText)
	status.Data, status.Control = api.Shorten(status.Data, MaxText), api.Shorten(status.Control, MaxText)
	if n := len(status.Lines); n > MaxLines {
		status.Lines = status.Lines[n-MaxLines:]
	}
	status.Lines = slices.Clone(status.Lines)
	for i, line := range status.Lines {
		status.Lines[i] = api.Shorten(line, MaxLine)
	}
	if status.State == api.AllocPending && was.Status.State == api.AllocRunning {
		return false // a stale report
	}
	if sameStatus(&status, &was.Status) {
		return false
	}
	a := was.clone()
	a.Status = status
	if status.State != was.Status.State {
		a.Since = c.time
	}
	c.s.allocs[status.Alloc] = a
	if a.Live() {
		if a.Alloc.Coordinator {
			// Replace the job's record, so that the agents that run the job see a change; see Mark.
			c.s.jobs[a.Alloc.Job] = c.s.jobs[a.Alloc.Job].clone()
		}
		return true
	}
	c.s.live--
	if n := c.s.nodes[a.Alloc.Node]; n != nil {
		n = n.clone()
		if at, ok := slices.BinarySearch(n.Allocs, status.Alloc); ok {
			n.Allocs = slices.Delete(n.Allocs, at, at+1)
		}
		c.s.nodes[a.Alloc.Node] = n
	}
	j := c.s.jobs[a.Alloc.Job].clone()
	j.Index = c.index
	summarise(j, was, summary)
	c.s.jobs[j.Name] = j
	c.followRun(j.Name)
	text := fmt.Sprintf("executor %s on %s has %s", status.Alloc, a.Alloc.Node, status.State)
	if status.State == api.AllocLost {
		text = fmt.Sprintf("executor %s on %s is lost", status.Alloc, a.Alloc.Node)
	}
	if status.Exit != "" {
		text += ": " + status.Exit
	}
	c.addEvent(Event{Kind: EventExecutor, Job: j.Name, Node: a.Alloc.Node, Alloc: status.Alloc, Text: text})
	c.pruneAllocs(j.Name)
	return true
}

func sameStatus(x, y *api.AllocStatus) bool {
	return x.State == y.State && x.PID == y.PID && x.Data == y.Data && x.Control == y.Control &&
		x.Exit == y.Exit && x.ExitCode == y.ExitCode && slices.Equal(x.Lines, y.Lines)
}

// pruneAllocs removes a job's earliest ended allocations above MaxAllocsEnded. It keeps the latest allocation, from
// which the next one's number is derived, and the latest coordinator, whose end counts as a restart.
func (c *change) pruneAllocs(job string) {
	j := c.s.jobs[job]
	over := -MaxAllocsEnded
	var ended []api.AllocID
	for i, id := range j.Allocs {
		a := c.s.allocs[id]
		if a.Live() {
			continue
		}
		over++
		if i < len(j.Allocs)-1 && (!a.Alloc.Coordinator || a.Alloc.Term != j.Term) {
			ended = append(ended, id)
		}
	}
	if over <= 0 {
		return
	}
	slices.SortStableFunc(ended, func(x, y api.AllocID) int { return cmp.Compare(c.s.allocs[x].Since, c.s.allocs[y].Since) })
	ended = ended[:over]
	j = j.clone()
	j.Allocs = slices.DeleteFunc(j.Allocs, func(id api.AllocID) bool { return slices.Contains(ended, id) })
	for _, id := range ended {
		delete(c.s.allocs, id)
	}
	c.s.jobs[job] = j
}
