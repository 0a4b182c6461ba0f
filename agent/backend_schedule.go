package agent

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/cluster/gossip"
	"github.com/weirflow/weir/cluster/raft"
	"github.com/weirflow/weir/cluster/registry"
	"github.com/weirflow/weir/scheduler/cron"
	"github.com/weirflow/weir/web"
)

// Schedules lists the schedules, each with its latest run.
func (b *backend) Schedules(_ context.Context, p web.Page) (l api.ScheduleList, err error) {
	var all []api.ScheduleInfo
	for _, s := range b.view().Schedules() {
		i := scheduleInfo(s)
		i.Runs = []api.ScheduledRun{}
		if at := s.LastStarted(); at >= 0 {
			i.Runs = s.Runs[at : at+1]
		}
		all = append(all, i)
	}
	l.Items, l.Next = web.PageOf(all, func(s *api.ScheduleInfo) string { return s.Spec.Job.Name }, p)
	return l, nil
}

// Schedule returns a schedule with its run history.
func (b *backend) Schedule(_ context.Context, name string) (api.ScheduleInfo, error) {
	s := b.view().Schedule(name)
	if s == nil {
		return api.ScheduleInfo{}, web.NoSchedule(name)
	}
	return scheduleInfo(s), nil
}

func scheduleInfo(s *registry.Schedule) api.ScheduleInfo {
	i := api.ScheduleInfo{Spec: s.Spec, Paused: s.Paused, Runs: append([]api.ScheduledRun{}, s.Runs...), Index: s.Index}
	if times, err := cron.Parse(s.Spec.Cron, s.Spec.TimeZone); err == nil && !s.Paused {
		if next := times.Next(time.UnixMicro(s.Handled)); !next.IsZero() {
			i.Next = next.UnixMicro()
		}
	}
	return i
}

// previewed is the number of scheduled times in the response to SetSchedule.
const previewed = 3

// SetSchedule creates or replaces a schedule. It starts the program once without work, as Submit does, so that a program
// that cannot start is rejected now and not at its first scheduled time.
func (b *backend) SetSchedule(ctx context.Context, spec *api.ScheduleSpec, dry bool) (s api.Scheduled, err error) {
	times, err := cron.Parse(spec.Cron, spec.TimeZone)
	if err != nil {
		return s, api.Errorf(api.CodeInvalid, "%v", err)
	}
	v, name := b.view(), spec.Job.Name
	if err := checkRelated(v, &spec.Job); err != nil {
		return s, err
	}
	if len(v.Schedules()) == 0 {
		if err := b.a.requireLevel(registry.ScheduleLevel, "schedules"); err != nil {
			return s, err
		}
	}
	s = api.Scheduled{Schedule: name, DryRun: dry, Index: v.Index(), Next: []int64{}}
	first := times.Next(b.a.leader.wall())
	for t := first; len(s.Next) < previewed && !t.IsZero(); t = times.Next(t) {
		s.Next = append(s.Next, t.UnixMicro())
	}
	located := withEnv(spec.Job, api.ScheduledTimeEnv, first.Format(time.RFC3339))
	s.Notes, err = b.resolveState(ctx, v, &located)
	if err != nil {
		return s, err
	}
	spec = new(*spec)
	spec.Job.State = located.State
	old := v.Schedule(name)
	switch j := v.Job(name); {
	case old != nil && old.Paused:
		s.Notes = append(s.Notes, fmt.Sprintf("replaces the existing schedule, which stays paused until weir schedule resume %s", name))
	case old != nil:
		s.Notes = append(s.Notes, "replaces the existing schedule and keeps its run history")
	case j != nil && !j.Status.Ended():
		s.Notes = append(s.Notes, fmt.Sprintf("job %q is %s: scheduled runs are skipped until it ends", name, j.Status))
	case j != nil && spec.Job.State != "":
		s.Notes = append(s.Notes, fmt.Sprintf("the first run discards the checkpoints of the existing job %q", name))
	}
	cmd := &registry.PutSchedule{Spec: *spec}
	// These flags apply to this request only.
	cmd.Spec.Job.Fresh = false
	cmd.Spec.Job.Unchecked = false
	cmd.Spec.Job.Replace = false
	stored := spec.Job.Artifact == "" || v.Artifact(spec.Job.Artifact) != nil
	switch {
	case !stored && !dry:
		return s, api.Errorf(api.CodeConflict, "the cluster does not have the program %s", spec.Job.Artifact).WithHint("upload it first")
	case !stored:
		s.Notes = append(s.Notes, "the program was not checked, because the cluster does not have it")
	case spec.Job.Unchecked:
		var notes []string
		cmd.Version, notes = b.storedVersion(ctx, &spec.Job)
		s.Notes = append(s.Notes, notes...)
	default:
		candidate := withEnv(cmd.Spec.Job, api.ScheduledTimeEnv, first.Format(time.RFC3339))
		candidate.Version = 1
		candidate.By = web.Caller(ctx)
		candidate.Replace = spec.Job.Replace
		if j := v.Job(name); j != nil {
			candidate.Version = j.Spec().Version + 1
		}
		if old != nil {
			candidate.Version = old.Version + 1
		}
		if candidate.State == "" {
			_, err = b.validate(ctx, v, &candidate, nil)
		} else {
			_, err = b.validateFresh(ctx, v, &candidate, nil)
			cmd.Version = max(candidate.FreshSince(), 1) - 1
		}
		if err != nil {
			return s, err
		}
	}
	if dry {
		return s, nil
	}
	r, err := b.commit(ctx, cmd)
	s.Index = r.Index
	return s, err
}

// requireLevel returns an error unless every server can apply commands of the level. A server that cannot would stop
// taking snapshots and could no longer lead.
func (a *Agent) requireLevel(level int, feature string) error {
	older := serversBelow(level, a.raft.Servers(), a.members())
	if len(older) == 0 {
		return nil
	}
	return api.Errorf(api.CodeConflict, "%s require a newer release on every server, and these servers are older or unreachable: %s",
		feature, strings.Join(older, ", ")).WithHint("finish the rolling upgrade; weir members shows the release of each server")
}

// serversBelow returns the names of the servers that have not announced the level.
func serversBelow(level int, servers []raft.Server, members []gossip.Member) (names []string) {
	for _, s := range servers {
		switch i := slices.IndexFunc(members, func(m gossip.Member) bool { return string(m.Node.ID) == s.ID }); {
		case i < 0:
			names = append(names, s.ID)
		case members[i].Level < level:
			names = append(names, members[i].Node.Name)
		}
	}
	return names
}

// changeSchedule decides a command about an existing schedule. The check keeps commands that older servers cannot apply
// out of the log of a cluster that has no schedules.
func (b *backend) changeSchedule(ctx context.Context, name string, c registry.Command, message string) (api.Done, error) {
	if b.view().Schedule(name) == nil {
		return api.Done{}, web.NoSchedule(name)
	}
	r, err := b.commit(ctx, c)
	return api.Done{Message: message, Version: r.Version, Index: r.Index}, err
}

// PauseSchedule pauses a schedule.
func (b *backend) PauseSchedule(ctx context.Context, name string) (api.Done, error) {
	return b.changeSchedule(ctx, name, &registry.PauseSchedule{Name: name, Paused: true}, "schedule paused")
}

// ResumeSchedule resumes a schedule.
func (b *backend) ResumeSchedule(ctx context.Context, name string) (api.Done, error) {
	return b.changeSchedule(ctx, name, &registry.PauseSchedule{Name: name}, "schedule resumed")
}

// DeleteSchedule deletes a schedule.
func (b *backend) DeleteSchedule(ctx context.Context, name string) (api.Done, error) {
	return b.changeSchedule(ctx, name, &registry.DeleteSchedule{Name: name}, "schedule deleted")
}

// RunSchedule starts a run now.
func (b *backend) RunSchedule(ctx context.Context, name string, r api.RunRequest) (api.Done, error) {
	v := b.view()
	s := v.Schedule(name)
	if s == nil {
		return api.Done{}, web.NoSchedule(name)
	}
	times, err := cron.Parse(s.Spec.Cron, s.Spec.TimeZone)
	if err != nil {
		return api.Done{}, api.Errorf(api.CodeConflict, "%v", err)
	}
	at := times.In(time.UnixMicro(cmp.Or(r.Time, b.a.leader.wall().UnixMicro())).Truncate(time.Second))
	c := &registry.RunSchedule{Name: name, Time: at.UnixMicro(), Local: at.Format(time.RFC3339)}
	if len(s.Spec.Job.Secrets) > 0 && s.Spec.Job.By != web.Caller(ctx) {
		// The run belongs to the caller, who may not be allowed to use its secrets. Such a run would be retried for
		// minutes, during which the scheduled runs are skipped.
		candidate := withEnv(s.Spec.Job, api.ScheduledTimeEnv, c.Local)
		candidate.Version = s.Version + 1
		candidate.By = web.Caller(ctx)
		if candidate.State != "" {
			candidate = withEnv(candidate, api.FreshEnv, strconv.FormatUint(candidate.Version, 10))
		}
		if _, err := b.validate(ctx, v, &candidate, nil); err != nil {
			return api.Done{}, err
		}
	}
	return b.changeSchedule(ctx, name, c, "started the run for "+c.Local)
}
