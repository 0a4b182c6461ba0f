package registry

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/weirflow/weir/api"
)

func (cmd *SubmitJob) apply(c *change) error {
	if err := cmd.submit(c, 1); err != nil || c.result.Repeat {
		return err
	}
	c.followRun(cmd.Spec.Name)
	return nil
}

// submit adds the new version, whose number is at least minVersion.
func (cmd *SubmitJob) submit(c *change, minVersion uint64) error {
	spec := cmd.Spec
	spec.Version = 0
	if err := checkSpec(&spec); err != nil {
		return err
	}
	if len(cmd.Request) > MaxName {
		return rejectf(ErrRefused, "the request id has %d bytes; the limit is %d", len(cmd.Request), MaxName)
	}
	was := c.s.jobs[spec.Name]
	if was != nil && cmd.Request != "" {
		for i := range was.Versions {
			if v := &was.Versions[i]; v.Request == cmd.Request {
				if !sameSpec(v.Spec, spec) {
					return rejectf(ErrRefused, "request %s already submitted a different specification of job %s: use a new id",
						cmd.Request, spec.Name)
				}
				c.result.Repeat = true
				c.result.Version = v.Spec.Version
				return nil
			}
		}
	}
	var version uint64
	if was != nil {
		version = was.Spec().Version
	}
	switch {
	case cmd.If != 0 && cmd.If != version:
		return rejectf(ErrConflict, "job %s has version %d and not %d", spec.Name, version, cmd.If)
	case cmd.New && was != nil && !was.Status.Ended():
		return rejectf(ErrRefused, "job %s already exists and is %s: use another name, or replace the existing job", spec.Name, was.Status)
	case spec.Artifact != "" && c.s.artifacts[spec.Artifact] == nil:
		return rejectf(ErrNotFound, "program %s: upload it first", spec.Artifact)
	}
	spec.Version = max(version+1, minVersion)
	if spec.Submitted == 0 {
		spec.Submitted = c.time
	}
	if spec.By == "" {
		spec.By = c.by
	}
	size, err := specSize(&spec)
	if err != nil {
		return err
	}
	if c.s.specs+size > MaxSpecs {
		return rejectf(ErrLimit, "the specifications of all jobs have %d bytes: delete some jobs that have ended", c.s.specs)
	}
	if (was == nil || was.Status.Ended()) && c.s.running() >= MaxJobs {
		return rejectf(ErrLimit, "there are %d active jobs, which is the limit", MaxJobs)
	}

	j := &Job{Name: spec.Name, Status: api.JobPending, Since: c.time}
	if was != nil {
		j = was.clone()
	}
	next := Version{Spec: cloneSpec(spec), Request: cmd.Request}
	if was != nil {
		next.Over = was.Status
	}
	j.Versions = append(j.Versions, next)
	j.bytes += size
	c.s.specs += size
	for len(j.Versions) > MaxVersions {
		if old, err := specSize(&j.Versions[0].Spec); err == nil {
			j.bytes -= old
			c.s.specs -= old
		}
		j.Versions = slices.Delete(j.Versions, 0, 1)
	}
	if was != nil && was.Spec().Parallelism != spec.Parallelism {
		j.Scale.Parallelism = 0 // a newly submitted parallelism overrides earlier scaling
	}
	j.Restarted = 0
	j.Report.Restarts = 0
	j.Moved = 0
	j.Moving = false
	j.Started = 0
	j.Summary = nil
	j.Wish = api.WishRun
	j.Index = c.index
	j.Status = api.JobPending
	j.Since = c.time
	j.Reason = ""
	j.Save = Save{}
	c.s.jobs[j.Name] = j
	c.result.Version = spec.Version
	c.addEvent(Event{Kind: EventSubmitted, Job: j.Name, Text: fmt.Sprintf("version %d", spec.Version)})
	return nil
}

func checkSpec(spec *api.JobSpec) error {
	if err := checkName("a job", spec.Name); err != nil {
		return err
	}
	if spec.Artifact != "" {
		if err := checkHash(spec.Artifact); err != nil {
			return fmt.Errorf("job %s: %w", spec.Name, err)
		}
	}
	switch {
	case spec.Parallelism < 1:
		return rejectf(ErrRefused, "job %s has a parallelism of %d", spec.Name, spec.Parallelism)
	case spec.SlotsPerExecutor < 0 || spec.Memory < 0 || spec.CPUs < 0:
		return rejectf(ErrRefused, "job %s has a negative number of slots, bytes or processors", spec.Name)
	}
	size, err := specSize(spec)
	if err == nil && size > MaxSpec {
		err = rejectf(ErrLimit, "the specification of job %s has %d bytes, and the limit is %d: put large values into files",
			spec.Name, size, MaxSpec)
	}
	return err
}

func specSize(spec *api.JobSpec) (int, error) {
	encoded, err := marshal(spec)
	if err != nil {
		return 0, rejectf(ErrForm, "specification of job %s: %w", spec.Name, err)
	}
	return len(encoded), nil
}

// sameSpec compares two specifications, ignoring the fields that the registry sets.
func sameSpec(x, y api.JobSpec) bool {
	for _, s := range []*api.JobSpec{&x, &y} {
		s.Version = 0
		s.Submitted = 0
		s.By = ""
	}
	a, errA := marshal(&x)
	b, errB := marshal(&y)
	return errA == nil && errB == nil && bytes.Equal(a, b)
}

// running counts jobs that have not ended.
func (s *state) running() (n int) {
	for _, j := range s.jobs {
		if !j.Status.Ended() {
			n++
		}
	}
	return n
}

func (cmd *SetWish) apply(c *change) error {
	was := c.s.jobs[cmd.Job]
	if was == nil {
		return rejectf(ErrNotFound, "job %.100q", cmd.Job)
	}
	if len(cmd.Where) > MaxText {
		return rejectf(ErrLimit, "the savepoint location has %d bytes; the limit is %d", len(cmd.Where), MaxText)
	}
	save := cmd.Save || cmd.Wish == api.WishSave
	ended := was.Status.Ended()
	switch cmd.Wish {
	case api.WishRun:
		switch {
		case ended && save:
			return rejectf(ErrRefused, "job %s is %s: there is nothing to save", cmd.Job, was.Status)
		case !ended && was.Wish != api.WishRun:
			return rejectf(ErrRefused, "job %s already has a pending %s request: wait until it has ended", cmd.Job, was.Wish)
		case !ended && !save:
			c.result.Repeat = true
			return nil
		case ended && c.s.running() >= MaxJobs:
			return rejectf(ErrLimit, "there are %d active jobs, which is the limit", MaxJobs)
		}
	case api.WishStop, api.WishSave, api.WishCancel:
		switch {
		case ended:
			return rejectf(ErrRefused, "job %s is already %s", cmd.Job, was.Status)
		case was.Wish == cmd.Wish:
			c.result.Repeat = true
			c.result.Request = was.Save.Request
			return nil
		case was.Wish == api.WishCancel:
			return rejectf(ErrRefused, "job %s is being cancelled", cmd.Job)
		}
	default:
		return rejectf(ErrRefused, "%.40q is not a valid desired state of a job", cmd.Wish)
	}
	j := was.clone()
	j.Wish = cmd.Wish
	j.Index = c.index
	if ended {
		j.Started = 0
		j.Summary = nil
	}
	text := string(cmd.Wish)
	if save {
		j.Save = Save{Request: c.index, Where: cmd.Where}
		c.result.Request = c.index
		text += ", with a savepoint"
	}
	c.s.jobs[cmd.Job] = j
	c.addEvent(Event{Kind: EventWish, Job: cmd.Job, Text: text})
	if ended {
		c.setJobStatus(cmd.Job, api.JobPending, "")
	}
	return nil
}

func (cmd *SetScale) apply(c *change) error {
	was := c.s.jobs[cmd.Job]
	if was == nil {
		return rejectf(ErrNotFound, "job %.100q", cmd.Job)
	}
	s := cmd.Scale
	switch {
	case cmd.At != 0 && was.Index > cmd.At:
		return rejectf(ErrConflict, "job %s changed at index %d, after %d", cmd.Job, was.Index, cmd.At)
	case s.Parallelism < 0 || s.Min < 0 || s.Max < s.Min:
		return rejectf(ErrRefused, "job %s cannot have a parallelism of %d between %d and %d", cmd.Job, s.Parallelism, s.Min, s.Max)
	case s.Max > 0 && s.Parallelism > 0 && (s.Parallelism < s.Min || s.Parallelism > s.Max):
		return rejectf(ErrRefused, "a parallelism of %d is not between %d and %d", s.Parallelism, s.Min, s.Max)
	case was.Scale == s:
		c.result.Repeat = true
		return nil
	}
	j := was.clone()
	j.Scale = s
	j.Index = c.index
	c.s.jobs[cmd.Job] = j
	text := fmt.Sprintf("parallelism %d", s.Parallelism)
	if s.Max > 0 {
		text += fmt.Sprintf(", between %d and %d", s.Min, s.Max)
	}
	if cmd.Reason != "" {
		text += ": " + cmd.Reason
	}
	c.addEvent(Event{Kind: EventScale, Job: cmd.Job, Text: text})
	return nil
}

// applyReport applies a coordinator's report on its job, and reports whether anything has changed.
func (c *change) applyReport(a *Alloc, report *api.JobReport) bool {
	j := c.s.jobs[a.Alloc.Job]
	if !a.Alloc.Coordinator || a.Alloc.Term != j.Term || a.Alloc.Version != j.Spec().Version || j.Status.Ended() {
		return false
	}
	switch report.Status {
	case api.JobPending, api.JobStarting, api.JobRunning, api.JobStopping,
		api.JobFinished, api.JobStopped, api.JobCancelled, api.JobFailed:
	default:
		return false
	}
	next := *report
	next.Reason = api.Shorten(next.Reason, MaxReason)
	notes := next.Notes
	next.Notes = "" // stored as events instead
	if len(next.Result) > MaxResult || !next.Status.Ended() {
		next.Result = ""
	}
	if next == j.Report {
		return false // even if the leader has changed the status since: it had seen this report
	}
	was := j
	j = j.clone()
	j.Report = next
	j.Reported = c.time
	if j.Moved = was.moved(next); j.Moved > was.Moved {
		j.Moving = false
	}
	if was.madeProgress(next, c.time) {
		j.Versions[len(j.Versions)-1].Ran = true // Versions belongs to the clone
	}
	if next.Slots != was.Report.Slots {
		j.Index = c.index
	}
	c.s.jobs[j.Name] = j
	c.addNoteEvents(j.Name, notes, next, was.Report)
	if next.Status != was.Status || next.Reason != was.Reason {
		c.setJobStatus(j.Name, next.Status, next.Reason)
	}
	return true
}

// stableAfter is how long, in microseconds, a job without checkpoints must run to count as having made progress.
const stableAfter = 30_000_000

// madeProgress reports whether a report at the given time shows that the latest version works: it has committed a
// checkpoint since the previous report, or has been running for stableAfter.
func (j *Job) madeProgress(next api.JobReport, at int64) bool {
	if j.Reported < j.Spec().Submitted || j.Report.Attempt == 0 {
		return false // the previous report was of another version
	}
	return next.Epoch > j.Report.Epoch || j.Status == api.JobRunning && at-j.Since >= stableAfter
}

// maxNotes bounds the events that one report adds.
const maxNotes = 32

// addNoteEvents adds an event for each note that is new since the coordinator's last report. The report's Noted is a
// running total over all attempts.
func (c *change) addNoteEvents(job, notes string, now, was api.JobReport) {
	added := now.Noted
	if now.Noted >= was.Noted && c.hasNoteEvents(c.s.jobs[job]) { // otherwise a new coordinator has restarted the count
		added -= was.Noted
	}
	if added == 0 || notes == "" {
		return
	}
	lines := strings.Split(notes, "\n")
	for _, line := range lines[max(0, len(lines)-int(min(added, maxNotes))):] {
		c.addEvent(Event{Kind: EventTask, Job: job, Text: line})
	}
}

// hasNoteEvents reports whether notes of the job's latest coordinator have been stored as events. If all retained
// events are later than that coordinator's placement, it assumes so.
func (c *change) hasNoteEvents(j *Job) bool {
	var made uint64
	for _, id := range j.Allocs {
		if a := c.s.allocs[id]; a.Alloc.Coordinator && a.Alloc.Term == j.Term {
			made = max(made, a.Made)
		}
	}
	for _, e := range slices.Backward(j.Events) {
		if e.Kind == EventTask || e.Index <= made {
			return e.Index > made
		}
	}
	return len(j.Events) > 0
}

// setJobStatus changes a job's status. If the job ends, its executors are told to stop.
func (c *change) setJobStatus(name string, status api.JobStatus, reason string) {
	defer c.followRun(name)
	was := c.s.jobs[name]
	j := was.clone()
	j.Reason = reason
	if status == was.Status {
		c.s.jobs[name] = j
		return
	}
	j.Status = status
	j.Since = c.time
	j.Index = c.index
	if status.Ended() {
		j.Save = Save{}
	}
	c.s.jobs[name] = j
	text := string(status)
	if reason != "" {
		text += ": " + reason
	}
	c.addEvent(Event{Kind: EventStatus, Job: name, Text: text})
	if status.Ended() {
		c.stop(j.Allocs)
		c.pruneJobs(name)
	}
}

// pruneJobs removes the earliest ended jobs above MaxEnded. It keeps the job that is ending now, and jobs with live
// executors.
func (c *change) pruneJobs(ending string) {
	var ended []*Job
	for _, j := range c.s.jobs {
		if j.Status.Ended() {
			ended = append(ended, j)
		}
	}
	if len(ended) <= MaxEnded {
		return
	}
	slices.SortFunc(ended, func(x, y *Job) int {
		return cmp.Or(cmp.Compare(x.Index, y.Index), cmp.Compare(x.Name, y.Name))
	})
	over := len(ended) - MaxEnded
	for _, j := range ended {
		if over > 0 && j.Name != ending && !c.hasLive(j) {
			c.remove(j)
			over--
		}
	}
}

func (c *change) hasLive(j *Job) bool {
	return slices.ContainsFunc(j.Allocs, func(id api.AllocID) bool { return c.s.allocs[id].Live() })
}

func (c *change) remove(j *Job) {
	for _, id := range j.Allocs {
		delete(c.s.allocs, id)
	}
	c.s.specs -= j.bytes
	delete(c.s.jobs, j.Name)
}

func (cmd *ForgetJob) apply(c *change) error {
	j := c.s.jobs[cmd.Job]
	switch {
	case j == nil:
		return rejectf(ErrNotFound, "job %.100q", cmd.Job)
	case !j.Status.Ended():
		return rejectf(ErrRefused, "job %s is %s: cancel it first", cmd.Job, j.Status)
	case c.hasLive(j):
		return rejectf(ErrRefused, "job %s is %s, and its executors are still shutting down", cmd.Job, j.Status)
	}
	c.remove(j)
	c.addEvent(Event{Kind: EventJobRemoved, Text: "job " + cmd.Job + " was removed"})
	return nil
}
