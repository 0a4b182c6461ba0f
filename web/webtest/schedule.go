package webtest

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/web"
)

// Schedules lists the schedules by name.
func (c *Cluster) Schedules(_ context.Context, p web.Page) (l api.ScheduleList, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	var all []api.ScheduleInfo
	for _, name := range slices.Sorted(maps.Keys(c.mu.State.Schedules)) {
		all = append(all, c.mu.State.Schedules[name])
	}
	l.Items, l.Next = web.PageOf(all, func(s *api.ScheduleInfo) string { return s.Spec.Job.Name }, p)
	return l, nil
}

// Schedule returns one schedule.
func (c *Cluster) Schedule(_ context.Context, name string) (api.ScheduleInfo, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	s, ok := c.mu.State.Schedules[name]
	if !ok {
		return s, web.NoSchedule(name)
	}
	return s, nil
}

// SetSchedule stores a schedule. The cluster has no clock, so it starts only manual runs.
func (c *Cluster) SetSchedule(ctx context.Context, spec *api.ScheduleSpec, dry bool) (done api.Scheduled, err error) {
	done = api.Scheduled{Schedule: spec.Job.Name, DryRun: dry, Next: []int64{}, Index: c.Index()}
	if dry {
		return done, nil
	}
	c.Update(func(s *State, index uint64) {
		i := s.Schedules[spec.Job.Name]
		i.Spec, i.Runs, i.Index = *spec, append([]api.ScheduledRun{}, i.Runs...), index
		i.Spec.Job.By = web.Caller(ctx)
		if s.Schedules == nil {
			s.Schedules = map[string]api.ScheduleInfo{}
		}
		s.Schedules[spec.Job.Name] = i
		done.Index = index
	})
	return done, nil
}

// changeSchedule modifies a schedule, and deletes it if change returns false.
func (c *Cluster) changeSchedule(name, message string, change func(*State, *api.ScheduleInfo) bool) (d api.Done, err error) {
	c.Update(func(s *State, index uint64) {
		i, ok := s.Schedules[name]
		if !ok {
			err = web.NoSchedule(name)
			return
		}
		i.Index, d = index, api.Done{Message: message, Index: index}
		delete(s.Schedules, name)
		if change(s, &i) {
			s.Schedules[name] = i
		}
	})
	return d, err
}

// PauseSchedule marks a schedule as paused.
func (c *Cluster) PauseSchedule(_ context.Context, name string) (api.Done, error) {
	return c.changeSchedule(name, "schedule paused", func(_ *State, i *api.ScheduleInfo) bool { i.Paused = true; return true })
}

// ResumeSchedule marks a schedule as active.
func (c *Cluster) ResumeSchedule(_ context.Context, name string) (api.Done, error) {
	return c.changeSchedule(name, "schedule resumed", func(_ *State, i *api.ScheduleInfo) bool { i.Paused = false; return true })
}

// DeleteSchedule deletes a schedule.
func (c *Cluster) DeleteSchedule(_ context.Context, name string) (api.Done, error) {
	return c.changeSchedule(name, "schedule deleted", func(*State, *api.ScheduleInfo) bool { return false })
}

// RunSchedule records a run that finishes at once.
func (c *Cluster) RunSchedule(ctx context.Context, name string, r api.RunRequest) (api.Done, error) {
	return c.changeSchedule(name, "started the run", func(s *State, i *api.ScheduleInfo) bool {
		i.Runs = append(slices.Clone(i.Runs), api.ScheduledRun{Time: cmp.Or(r.Time, s.Time), Status: string(api.JobFinished),
			Manual: true, By: web.Caller(ctx), Started: s.Time, Ended: s.Time})
		return true
	})
}

// DeleteJob removes an ended job.
func (c *Cluster) DeleteJob(_ context.Context, name string) (d api.Done, err error) {
	c.Update(func(s *State, index uint64) {
		switch j := s.Jobs[name]; {
		case j == nil:
			err = web.NoJob(name)
		case !j.Info.Status.Ended():
			err = api.Errorf(api.CodeConflict, "job %q is %s, and only an ended job can be deleted", name, j.Info.Status)
		default:
			delete(s.Jobs, name)
			d = api.Done{Message: "deleted", Index: index}
		}
	})
	return d, err
}
