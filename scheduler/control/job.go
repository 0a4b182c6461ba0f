package control

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/scheduler/place"
)

// reconcileJob decides the change to one job.
func (r *evaluation) reconcileJob(j *Job, ch *JobChange) {
	all := r.allocsOf[j.Spec.Name]
	var live, old []*Alloc
	started := false // this version has had an executor
	for _, a := range all {
		if a.live() {
			live = append(live, a)
			if a.Version != j.Spec.Version {
				old = append(old, a)
			}
		}
		started = started || a.Version == j.Spec.Version
	}
	if j.Status.Ended() {
		r.stopAll(ch, live)
		if ch.Forget = len(live) == 0 && r.since(j.Since) >= r.o.Keep; !ch.Forget {
			r.wakeAt(j.Since + r.o.Keep.Microseconds())
		}
		return
	}
	if j.Wish == api.WishCancel {
		r.cancel(j, ch, live)
		return
	}
	if (j.Wish == api.WishStop || j.Wish == api.WishSave) && !started {
		r.stopAll(ch, old)
		r.setStatus(j, ch, api.JobStopped, "it was stopped before it started")
		return
	}
	if len(old) > 0 {
		r.stopAll(ch, old)
		r.setStatus(j, ch, api.JobPending, fmt.Sprintf("version %d is waiting for %s of the previous version to exit",
			j.Spec.Version, executors(len(old))))
		return
	}
	f := r.failures(j, all)
	if reason := f.fatal(r.o.Tries); reason != "" {
		r.setStatus(j, ch, api.JobFailed, reason)
		r.stopAll(ch, live)
		return
	}
	r.enforceDrainDeadline(j, ch)
	r.upgrade(j, ch)
	if r.reconcileSlots(j, ch, f) {
		r.migrate(j, ch)
	}
}

// rollBack rolls back to the previous version if this one cannot start, and reports whether it did.
func (r *evaluation) rollBack(j *Job, ch *JobChange) bool {
	if j.Before == nil || j.Wish != api.WishRun || j.Status == api.JobRunning {
		return false
	}
	reason := r.failures(j, r.allocsOf[j.Spec.Name]).fatal(r.o.Starts - 1)
	if j.Status == api.JobFailed || reason == "" && j.Restarts >= r.o.Starts {
		reason = j.Reason
	} else if reason == "" {
		return false
	}
	ch.Back = j.Before
	ch.From = j.Spec.Version
	ch.Reason = fmt.Sprintf("version %d could not start, and version %d was restored: %s", j.Spec.Version, j.Before.Version, reason)
	return true
}

func (r *evaluation) stopAll(ch *JobChange, allocs []*Alloc) {
	for _, a := range allocs {
		r.stop(ch, a)
	}
}

// cancel ends a job. The coordinator gets CancelWithin to close its sinks and splits cleanly. After that, or if no
// coordinator is running, the executors are stopped.
func (r *evaluation) cancel(j *Job, ch *JobChange, live []*Alloc) {
	if len(live) == 0 {
		r.setStatus(j, ch, api.JobCancelled, "")
		return
	}
	if co := coordinator(j, live); co != nil && co.Status.State == api.AllocRunning && !r.elapsed(j.WishAt, r.o.CancelWithin) {
		return
	}
	r.stopAll(ch, live)
	r.setStatus(j, ch, api.JobStopping, fmt.Sprintf("waiting for %s to exit", executors(len(live))))
}

// coordinator returns the job's current coordinator, or nil.
func coordinator(j *Job, live []*Alloc) *Alloc {
	for _, a := range live {
		if a.Coordinator && !a.Stop && a.Term == j.Term && a.Version == j.Spec.Version {
			return a
		}
	}
	return nil
}

// active returns the live executors of the job's current version that have not been told to stop.
func (r *evaluation) active(j *Job) []*Alloc {
	var active []*Alloc
	for _, a := range r.allocsOf[j.Spec.Name] {
		if a.live() && !a.Stop && a.Version == j.Spec.Version {
			active = append(active, a)
		}
	}
	return active
}

func slotsOf(allocs []*Alloc) int {
	n := 0
	for _, a := range allocs {
		n += a.Slots
	}
	return n
}

// placementRequest converts the job to a request for package place.
func (r *evaluation) placementRequest(j *Job, active []*Alloc, f *failures) place.Job {
	policy, err := place.ParsePolicy(j.Spec.Spread)
	if err != nil {
		policy = place.Spread // unreachable: submission rejects unknown policies
	}
	w := place.Job{
		Slots: j.requiredSlots(), PerExecutor: j.Spec.SlotsPerExecutor, Zone: j.Spec.Zone, Policy: policy,
		Release: r.releaseFor(j, active),
	}
	co := coordinator(j, active)
	for _, a := range active {
		w.Current = append(w.Current, place.Executor{Alloc: a.ID, Node: a.Node, Slots: a.Slots, Coordinator: a == co})
	}
	if f != nil {
		w.Previous = f.previous
		w.Avoid = f.avoid
	}
	return w
}

// reconcileSlots starts and stops executors until the job has the required slots, and reports whether it has them.
func (r *evaluation) reconcileSlots(j *Job, ch *JobChange, f *failures) bool {
	active := r.active(j)
	co := coordinator(j, active)
	if co != nil && slotsOf(active) == j.requiredSlots() {
		return true
	}
	w := r.placementRequest(j, active, f)
	plan := r.fleet.Place(w)
	if !plan.Fits {
		r.blocked(j, ch, active, co, plan)
		return false
	}
	if len(plan.Start) > 0 {
		if f.tries > 0 && !r.elapsed(f.last.Since, f.wait) {
			r.setWaiting(j, ch, co, f.retryReason())
			return false
		}
		if !r.fitsNow(plan.Start) {
			// The new executors need the slots of the job's own surplus executors, which must exit first.
			r.stopSurplus(j, ch, plan.Stop)
			return r.reconcileSlots(j, ch, f)
		}
		reason := ""
		if f.tries > 0 && !f.replaced {
			reason = f.retryReason()
			ch.Events = append(ch.Events, reason)
		}
		r.start(j, ch, plan.Start, co == nil, f.tries)
		if co == nil || j.Status == api.JobPending {
			r.setStatus(j, ch, api.JobStarting, reason)
		}
		return false
	}
	if co == nil {
		// The job has enough slots but no coordinator. Replace one executor with a coordinator.
		r.stopSurplus(j, ch, plan.Stop)
		r.stop(ch, find(active, plan.Keep[len(plan.Keep)-1].Alloc))
		return r.reconcileSlots(j, ch, f)
	}
	// Stop the surplus executors only once their replacements are running.
	for _, e := range plan.Keep {
		if find(active, e.Alloc).Status.State != api.AllocRunning && j.Status == api.JobRunning {
			return false
		}
	}
	r.stopSurplus(j, ch, plan.Stop)
	return true
}

func find(allocs []*Alloc, id api.AllocID) *Alloc {
	return allocs[slices.IndexFunc(allocs, func(a *Alloc) bool { return a.ID == id })]
}

func (r *evaluation) stopSurplus(j *Job, ch *JobChange, executors []place.Executor) {
	for _, e := range executors {
		a := find(r.allocsOf[j.Spec.Name], e.Alloc)
		r.stop(ch, a)
		r.recordMigration(ch, a)
	}
}

// fitsNow reports whether the executors fit without waiting for others to exit.
func (r *evaluation) fitsNow(starts []place.Start) bool {
	need := map[api.NodeID]int{}
	for _, s := range starts {
		need[s.Node] += s.Slots
	}
	for id, n := range need {
		if n > r.fleet.Free(id) {
			return false
		}
	}
	return true
}

// setWaiting records why a job is waiting, unless its coordinator is still running it.
func (r *evaluation) setWaiting(j *Job, ch *JobChange, co *Alloc, reason string) {
	if co == nil || j.Status != api.JobRunning && j.Status != api.JobStopping {
		status := api.JobStarting
		if j.Status == api.JobPending {
			status = api.JobPending
		}
		r.setStatus(j, ch, status, reason)
	}
}

// blocked handles a job that does not fit.
func (r *evaluation) blocked(j *Job, ch *JobChange, active []*Alloc, co *Alloc, plan place.Plan) {
	if co != nil && (j.Status == api.JobRunning || j.Status == api.JobStopping) && slotsOf(active) >= j.Wants {
		// Only a scale-up is blocked. The job keeps running with its current slots.
		r.d.Notes = append(r.d.Notes, Note{Job: j.Spec.Name, Text: plan.Reason})
		return
	}
	if j.Status != api.JobPending {
		r.waiting++
	}
	r.setStatus(j, ch, api.JobPending, plan.Reason)
	for _, a := range active {
		if n := r.nodes[a.Node]; n.Status == api.NodeDraining {
			r.stop(ch, a)
		}
	}
	// Two jobs that each hold slots that the other needs would deadlock. Released slots go to the oldest job that then
	// fits.
	if len(active) > 0 && r.waiting > 1 && !plan.Soon && r.elapsed(j.Since, r.o.Hold) {
		r.stopAll(ch, active)
		ch.Events = append(ch.Events, fmt.Sprintf("releasing %s to avoid a deadlock: this job and others are waiting for more", slots(slotsOf(active))))
	}
}

// failures summarises the recent executor failures of a job.
type failures struct {
	tries int           // consecutive failures
	last  *Alloc        // the executor that failed last
	wait  time.Duration // the backoff after that failure
	// replaced is true if an executor was placed after that failure. The failure still counts towards the limit of
	// tries, but is not the cause of later placements.
	replaced bool
	previous []place.Executor
	avoid    []api.NodeID
}

func (r *evaluation) failures(j *Job, all []*Alloc) *failures {
	f := &failures{}
	var past, failed []*Alloc
	for i := len(all) - 1; i >= 0; i-- {
		if a := all[i]; !a.live() && a.Version == j.Spec.Version && !a.Stop {
			past = append(past, a)
		}
	}
	// Order by end time, not by age: the executor that ended last has no replacement yet.
	slices.SortStableFunc(past, func(a, b *Alloc) int { return cmp.Compare(b.Since, a.Since) })
	for _, a := range past {
		f.previous = append(f.previous, place.Executor{Alloc: a.ID, Node: a.Node, Slots: a.Slots})
		// Ignore timestamps far in the future. They come from the clock of an earlier leader.
		if a.failed() && a.Since >= j.WishAt && a.Since-r.c.Now < r.o.Quiet.Microseconds() {
			failed = append(failed, a)
		}
	}
	slices.SortFunc(failed, func(a, b *Alloc) int { return cmp.Compare(a.Since, b.Since) })
	times := map[api.NodeID]int{}
	for _, a := range failed {
		if f.last != nil && a.Since-f.last.Since >= r.o.Quiet.Microseconds() {
			f.tries = 1
			f.avoid = nil
			clear(times)
		} else {
			f.tries = max(f.tries, a.Try+1)
		}
		f.last = a
		times[a.Node]++
		if times[a.Node] == 2 {
			f.avoid = append(f.avoid, a.Node)
		}
	}
	if f.last != nil && r.since(f.last.Since) >= r.o.Quiet {
		f.tries = 0
		f.last = nil
		f.avoid = nil
	}
	if f.last != nil {
		f.replaced = slices.ContainsFunc(all, func(a *Alloc) bool {
			return a.number() > f.last.number() && a.Try >= f.tries && a.Placed >= f.last.Since
		})
		f.wait = r.o.delay(f.tries)
		if f.last.Status.State == api.AllocEnded {
			f.wait = max(f.wait, r.o.Linger)
		}
	}
	return f
}

// fatal returns the reason to fail the job, or "" if another try may help.
func (f *failures) fatal(most int) string {
	switch {
	case f.last != nil && f.last.Status.State == api.AllocFailed && f.last.Status.ExitCode == api.ExitMisuse:
		return f.exitReason() + "; the program cannot run as submitted, so it is not restarted"
	case f.tries > most:
		return f.limitReason(most)
	}
	return ""
}

// exitReason describes how the last failed executor ended.
func (f *failures) exitReason() string {
	a := f.last
	how := a.Status.Exit
	if how == "" {
		how = fmt.Sprintf("exit code %d", a.Status.ExitCode)
	}
	return fmt.Sprintf("executor %s on %s has ended: %s", a.ID, a.Node, how)
}

// retryReason describes the failure and the pending replacement.
func (f *failures) retryReason() string {
	s := f.exitReason()
	if f.tries > 1 {
		s += fmt.Sprintf(" (%d in a row)", f.tries)
	}
	if f.wait > 0 {
		return s + fmt.Sprintf("; a replacement starts in %s", f.wait)
	}
	return s + "; starting a replacement"
}

// limitReason describes a job that has exceeded its limit of failures.
func (f *failures) limitReason(most int) string {
	s := fmt.Sprintf("%s; %d in a row have failed, and the limit is %d", f.exitReason(), f.tries, most)
	lines := f.last.Status.Lines
	if len(lines) > 5 {
		lines = lines[len(lines)-5:]
	}
	if len(lines) > 0 {
		s += "; its last lines:\n" + strings.Join(lines, "\n")
	}
	return s
}

func executors(n int) string {
	if n == 1 {
		return "1 executor"
	}
	return fmt.Sprintf("%d executors", n)
}

func slots(n int) string {
	if n == 1 {
		return "1 slot"
	}
	return fmt.Sprintf("%d slots", n)
}
