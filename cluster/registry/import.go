package registry

import (
	"slices"

	"github.com/weirflow/weir/api"
)

// ImportJob adds a job from a backup. It keeps the numbers of the versions, to which the job's checkpoints refer. It has no effect if the
// job exists.
type ImportJob struct {
	Job Job `json:"job"`
}

// ImportSchedule adds a schedule from a backup, unless it exists. The times before the import are not run, because the original cluster
// may have run them.
type ImportSchedule struct {
	Schedule Schedule `json:"schedule"`
}

func (*ImportJob) kind() string      { return "import_job" }
func (*ImportSchedule) kind() string { return "import_schedule" }

// Exported returns what another cluster needs of the job.
func (j *Job) Exported() Job {
	return Job{Name: j.Name, Versions: slices.Clone(j.Versions), Wish: j.Wish, Status: j.Status, Reason: j.Reason, Scale: j.Scale,
		Report: j.Report, Reported: j.Reported, Term: j.Term, Since: j.Since}
}

func (cmd *ImportJob) apply(c *change) error {
	j := cmd.Job.Exported()
	if c.s.jobs[j.Name] != nil {
		c.result.Repeat = true
		return nil
	}
	for i := range j.Versions {
		if err := c.checkImported(&j.Versions[i].Spec); err != nil {
			return err
		}
	}
	switch {
	case j.Status.Ended():
	case j.Wish == api.WishCancel:
		j.Status = api.JobCancelled
	case j.Wish != api.WishRun: // Its savepoint would be written to the storage of the original cluster.
		j.Status = api.JobStopped
	default:
		j.Status = api.JobPending
		j.Reason = ""
		j.Since = c.time
	}
	if !j.Status.Ended() && c.s.running() >= MaxJobs || c.s.specs >= MaxSpecs {
		return rejectf(ErrLimit, "the cluster has no room for job %.100q: delete other jobs", j.Name)
	}
	j.Index = c.index
	if err := c.s.addJob(&j); err != nil {
		return err
	}
	c.addEvent(Event{Kind: EventSubmitted, Job: j.Name, Text: "restored from a backup"})
	return nil
}

func (cmd *ImportSchedule) apply(c *change) error {
	s := cmd.Schedule.clone()
	if c.s.schedules[s.Name()] != nil {
		c.result.Repeat = true
		return nil
	}
	if err := c.checkImported(&s.Spec.Job); err != nil {
		return err
	}
	s.Handled = max(s.Handled, c.time)
	s.Index = c.index
	return c.s.addSchedule(s)
}

func (c *change) checkImported(spec *api.JobSpec) error {
	if spec.Artifact != "" && c.s.artifacts[spec.Artifact] == nil {
		return rejectf(ErrNotFound, "program %.100s: upload it first", spec.Artifact)
	}
	return checkSpec(spec)
}
