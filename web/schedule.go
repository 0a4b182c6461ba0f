package web

import (
	"context"
	"fmt"
	"time"

	"github.com/weirflow/weir/api"
)

// Schedules is the part of a backend that runs jobs on cron schedules. A schedule has the name of its job.
type Schedules interface {
	// Schedules lists the schedules, each with its latest run.
	Schedules(context.Context, Page) (api.ScheduleList, error)
	// Schedule returns a schedule with its run history.
	Schedule(ctx context.Context, name string) (api.ScheduleInfo, error)
	// SetSchedule creates or replaces a schedule. With dry it only validates the request.
	SetSchedule(ctx context.Context, spec *api.ScheduleSpec, dry bool) (api.Scheduled, error)
	PauseSchedule(ctx context.Context, name string) (api.Done, error)
	ResumeSchedule(ctx context.Context, name string) (api.Done, error)
	// RunSchedule starts a run immediately, unless the job has not ended.
	RunSchedule(ctx context.Context, name string, r api.RunRequest) (api.Done, error)
	DeleteSchedule(ctx context.Context, name string) (api.Done, error)
}

// NoSchedule is the error of a backend for a schedule that does not exist.
func NoSchedule(name string) *api.Error {
	return api.Errorf(api.CodeNotFound, "job %q has no schedule", name).WithHint("weir schedule list shows the schedules")
}

func (s *Server) schedules(c *call) (any, error) {
	p, err := c.page()
	if err != nil {
		return nil, err
	}
	return s.backend.Schedules(c.ctx, p)
}

func (s *Server) schedule(c *call) (any, error) {
	name, err := c.job()
	if err != nil {
		return nil, err
	}
	return watch(s, c, func(i api.ScheduleInfo) uint64 { return i.Index },
		func() (api.ScheduleInfo, error) { return s.backend.Schedule(c.ctx, name) })
}

func (s *Server) setSchedule(c *call) (any, error) {
	dry, err := c.flag("dry_run")
	if err != nil {
		return nil, err
	}
	var spec api.ScheduleSpec
	if err := c.body(&spec); err != nil {
		return nil, err
	}
	c.about = spec.Job.Name
	if err := CheckSpec(&spec.Job, s.opts.Locations); err != nil {
		return nil, err
	}
	for _, name := range []string{api.ScheduledTimeEnv, api.FreshEnv} {
		_, inEnv := spec.Job.Env[name]
		if _, inSecrets := spec.Job.Secrets[name]; inEnv || inSecrets {
			return nil, invalid("job %q: the schedule sets the variable %s for each run: remove it from the job", spec.Job.Name, name)
		}
	}
	c.detail = fmt.Sprintf("cron %.100q, time zone %.100q, artifact %s, dry run %v", spec.Cron, spec.TimeZone, spec.Job.Artifact, dry)
	c.auditJob(&spec.Job)
	return s.backend.SetSchedule(c.ctx, &spec, dry)
}

// lastRunTime is the latest scheduled time that RFC 3339 can express in every time zone.
var lastRunTime = time.Date(9999, 1, 1, 0, 0, 0, 0, time.UTC)

func (s *Server) runSchedule(c *call) (any, error) {
	name, err := c.job()
	if err != nil {
		return nil, err
	}
	var r api.RunRequest
	if err := c.body(&r); err != nil {
		return nil, err
	}
	if r.Time < 0 || r.Time > lastRunTime.UnixMicro() {
		return nil, invalid("time %d must be in microseconds since 1970, and before the year 9999", r.Time)
	}
	c.detail = fmt.Sprintf("time %d", r.Time)
	return s.backend.RunSchedule(c.ctx, name, r)
}
