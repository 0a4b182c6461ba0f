package registry

import (
	"fmt"
	"maps"
	"slices"
	"strconv"

	"github.com/weirflow/weir/api"
)

// Schedule is a job that runs on a cron schedule. The registry never evaluates the cron expression, because replicas
// may have different time zone databases: the leader does (scheduler/cron), and sends a [RunSchedule].
type Schedule struct {
	Spec   api.ScheduleSpec `json:"spec"`
	Paused bool             `json:"paused,omitempty"`
	// Handled is the time up to which all scheduled times have been started, skipped or missed. It never decreases, so
	// no scheduled time is started twice.
	Handled int64 `json:"handled"`
	// Version is the highest version number that the job has used. It outlives the job's record: a run only starts with
	// empty state if its version is higher than every version in the job's checkpoint storage.
	Version uint64 `json:"version,omitempty"`
	// Runs is the run history, oldest first.
	Runs []api.ScheduledRun `json:"runs,omitempty"`
	// Index is the index of the last change.
	Index uint64 `json:"index"`
}

// Name returns the name of the schedule, which is the name of its job.
func (s *Schedule) Name() string { return s.Spec.Job.Name }

// LastStarted returns the position in Runs of the latest run that was started, or -1.
func (s *Schedule) LastStarted() int {
	for i, r := range slices.Backward(s.Runs) {
		if r.Started != 0 {
			return i
		}
	}
	return -1
}

func (s *Schedule) clone() *Schedule {
	c := *s
	c.Spec.Job = cloneSpec(s.Spec.Job)
	c.Runs = slices.Clone(s.Runs)
	return &c
}

// Schedule returns the schedule of a job, or nil.
func (v *View) Schedule(name string) *Schedule {
	if s := v.s.schedules[name]; s != nil {
		return s.clone()
	}
	return nil
}

// Schedules returns all schedules.
func (v *View) Schedules() []*Schedule { return records(v.s.schedules, (*Schedule).clone) }

// ScheduleChanged reports whether an existing schedule has changed after the index.
func (v *View) ScheduleChanged(index uint64) bool {
	for _, s := range v.s.schedules {
		if s.Index > index {
			return true
		}
	}
	return false
}

// PutSchedule creates a schedule, or replaces its specification. The run history and the paused flag are kept.
type PutSchedule struct {
	Spec api.ScheduleSpec `json:"spec"`
	// Version is the highest version number in the job's checkpoint storage.
	Version uint64 `json:"version,omitempty"`
}

// PauseSchedule pauses or resumes a schedule. Scheduled times that pass during a pause are not run.
type PauseSchedule struct {
	Name   string `json:"name"`
	Paused bool   `json:"paused,omitempty"`
}

// DeleteSchedule deletes a schedule. It does not affect the job.
type DeleteSchedule struct {
	Name string `json:"name"`
}

// RunSchedule handles a scheduled time. In one step it records the time in the run history and submits the job, or
// records the time as skipped if the job has not ended.
type RunSchedule struct {
	Name string `json:"name"`
	// At is the index of the view on which the leader decided. It is 0 for a manual run, which does not advance the
	// schedule and is rejected instead of skipped.
	At uint64 `json:"at,omitempty"`
	// Time is the scheduled time. If it is 0, the command only records Missed.
	Time int64 `json:"time,omitempty"`
	// Local is Time in the format of [api.ScheduledTimeEnv].
	Local string `json:"local,omitempty"`
	// Missed holds the scheduled times before Time that were not handled in time.
	Missed Times `json:"missed"`
}

// Times is a series of consecutive scheduled times.
type Times struct {
	Count int   `json:"count,omitempty"`
	First int64 `json:"first,omitempty"`
	Last  int64 `json:"last,omitempty"`
}

func (*PutSchedule) kind() string    { return "put_schedule" }
func (*PauseSchedule) kind() string  { return "pause_schedule" }
func (*DeleteSchedule) kind() string { return "delete_schedule" }
func (*RunSchedule) kind() string    { return "run_schedule" }

func (cmd *PutSchedule) apply(c *change) error {
	spec := cmd.Spec
	spec.Job = cloneSpec(spec.Job)
	spec.Job.Version = 0
	spec.Job.Submitted = c.time
	spec.Job.By = c.by
	if err := checkSpec(&spec.Job); err != nil {
		return err
	}
	name := spec.Job.Name
	was := c.s.schedules[name]
	switch {
	case spec.Cron == "" || len(spec.Cron) > MaxText || len(spec.TimeZone) > MaxName:
		return rejectf(ErrRefused, "schedule %s needs a cron expression of 1 to %d bytes and a time zone of at most %d",
			name, MaxText, MaxName)
	case spec.Job.Artifact != "" && c.s.artifacts[spec.Job.Artifact] == nil:
		return rejectf(ErrNotFound, "program %s: upload it first", spec.Job.Artifact)
	case was == nil && len(c.s.schedules) >= MaxSchedules:
		return rejectf(ErrLimit, "the cluster already has %d schedules, which is the limit: delete one first", MaxSchedules)
	}
	s := &Schedule{}
	if was != nil {
		s = was.clone()
	}
	// Deploying a new program at the scheduled time must not drop that run.
	if s.Spec.Cron != spec.Cron || s.Spec.TimeZone != spec.TimeZone {
		s.Handled = max(s.Handled, c.time)
	}
	s.Spec = spec
	s.Version = max(s.Version, cmd.Version)
	if j := c.s.jobs[name]; j != nil {
		for i := range j.Versions {
			s.Version = max(s.Version, j.Versions[i].Spec.Version, j.Versions[i].Spec.FreshSince())
		}
	}
	c.putSchedule(s)
	return nil
}

func (c *change) putSchedule(s *Schedule) {
	s.Index = c.index
	c.s.schedules[s.Name()] = s
}

// schedule returns a copy of a schedule that the caller may modify.
func (c *change) schedule(name string) (*Schedule, error) {
	s := c.s.schedules[name]
	if s == nil {
		return nil, rejectf(ErrNotFound, "schedule %.100q does not exist", name)
	}
	return s.clone(), nil
}

func (cmd *PauseSchedule) apply(c *change) error {
	s, err := c.schedule(cmd.Name)
	if err != nil {
		return err
	}
	if s.Paused == cmd.Paused {
		c.result.Repeat = true
		return nil
	}
	s.Paused = cmd.Paused
	s.Handled = max(s.Handled, c.time)
	c.putSchedule(s)
	return nil
}

func (cmd *DeleteSchedule) apply(c *change) error {
	_, err := c.schedule(cmd.Name)
	delete(c.s.schedules, cmd.Name)
	return err
}

func (cmd *RunSchedule) apply(c *change) error {
	s, err := c.schedule(cmd.Name)
	if err != nil {
		return err
	}
	j := c.s.jobs[cmd.Name]
	active := j != nil && !j.Status.Ended()
	if cmd.At == 0 {
		if active {
			return rejectf(ErrConflict, "job %s is %s, and runs of a schedule cannot overlap: wait for it to end, or cancel it",
				cmd.Name, j.Status)
		}
		return cmd.start(c, s)
	}
	last := max(cmd.Time, cmd.Missed.Last)
	if s.Index > cmd.At || s.Paused || last <= s.Handled {
		return rejectf(ErrConflict, "schedule %s changed at %d, and has handled the times up to %d", cmd.Name, s.Index, s.Handled)
	}
	s.Handled = last
	if cmd.Missed.Count > 0 {
		s.notRun(api.RunMissed, "the cluster had no leader", cmd.Missed)
	}
	switch {
	case cmd.Time == 0:
	case active:
		s.notRun(api.RunSkipped, fmt.Sprintf("version %d of the job had not ended", j.Spec().Version), Times{1, cmd.Time, cmd.Time})
	default:
		err := cmd.start(c, s)
		if err == nil {
			return nil
		}
		var why Result
		why.reject(err)
		s.record(api.ScheduledRun{Time: cmd.Time, Status: string(api.JobFailed), Reason: api.Shorten(why.Message, MaxText),
			Started: c.time, Ended: c.time})
	}
	c.putSchedule(s)
	return nil
}

// start submits the job and stores s with the new run. If it returns an error, nothing has changed.
func (cmd *RunSchedule) start(c *change, s *Schedule) error {
	version := s.Version + 1
	spec := s.Spec.Job
	spec.Submitted = c.time
	if cmd.At == 0 {
		spec.By = c.by // a manual run has the permissions of its caller, not those of the schedule's owner
	}
	spec.Env = map[string]string{}
	maps.Copy(spec.Env, s.Spec.Job.Env)
	spec.Env[api.ScheduledTimeEnv] = api.Shorten(cmd.Local, MaxName)
	if spec.State != "" {
		spec.Env[api.FreshEnv] = strconv.FormatUint(version, 10)
	}
	if err := (&SubmitJob{Spec: spec}).submit(c, version); err != nil {
		return err
	}
	run := api.ScheduledRun{Time: cmd.Time, Status: string(api.JobPending), Version: c.result.Version, Started: c.time}
	if cmd.At == 0 {
		run.Manual = true
		run.By = c.by
	}
	s.Version = run.Version
	s.record(run)
	c.putSchedule(s)
	c.addEvent(Event{Kind: EventSchedule, Job: cmd.Name, Text: fmt.Sprintf("version %d is the run scheduled for %s", run.Version, cmd.Local)})
	return nil
}

func (s *Schedule) record(r api.ScheduledRun) { s.Runs = appendBounded(s.Runs, r, MaxRuns) }

// notRun records scheduled times without a run. Consecutive times with the same cause share one entry, so that a long
// run of a frequent schedule does not push the runs out of the history.
func (s *Schedule) notRun(status, reason string, t Times) {
	if n := len(s.Runs); n > 0 && s.Runs[n-1].Status == status && s.Runs[n-1].Reason == reason {
		s.Runs[n-1].Count += t.Count
		s.Runs[n-1].Until = t.Last
		return
	}
	s.record(api.ScheduledRun{Time: t.First, Until: t.Last, Count: t.Count, Status: status, Reason: reason})
}

// followRun copies the state of a job to the latest run of its schedule, if it has one. A restart of the job keeps the
// scheduled time, and so continues the same run.
func (c *change) followRun(name string) {
	was, j := c.s.schedules[name], c.s.jobs[name]
	if was == nil || j == nil {
		return
	}
	s, spec := was.clone(), j.Spec()
	s.Version = max(s.Version, spec.Version, spec.FreshSince())
	if i := s.LastStarted(); i >= 0 {
		r := &s.Runs[i]
		switch at, ok := spec.ScheduledTime(); {
		case ok && at.UnixMicro() == r.Time:
			r.Version, r.Status, r.Reason = spec.Version, string(j.Status), api.Shorten(j.Reason, MaxText)
			r.Ended, r.RecordsIn, r.RecordsOut = 0, 0, 0
			if j.Status.Ended() {
				r.Ended = j.Since
				if j.Summary != nil {
					r.RecordsIn, r.RecordsOut = j.Summary.Totals()
				}
			}
		case r.Ended == 0:
			r.Status = string(api.JobCancelled)
			r.Ended = c.time
			r.Reason = fmt.Sprintf("replaced by version %d of the job", spec.Version)
		}
	}
	c.putSchedule(s)
}

func (s *state) addSchedule(x *Schedule) error {
	if checkName("a job", x.Name()) != nil || s.schedules[x.Name()] != nil || len(s.schedules) >= MaxSchedules || len(x.Runs) > MaxRuns {
		return rejectf(ErrForm, "schedule %.100q", x.Name())
	}
	s.schedules[x.Name()] = x
	return nil
}
