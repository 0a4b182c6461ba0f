package agent

import (
	"context"
	"time"

	"github.com/weirflow/weir/cluster/registry"
	"github.com/weirflow/weir/scheduler/cron"
)

// scheduleWait bounds how long the leader sleeps before a scheduled time. Timers follow the monotonic clock, so a longer
// sleep would not notice that the wall clock was set.
const scheduleWait = time.Minute

// runSchedules starts the runs of schedules until ctx ends, which is when this server loses leadership.
func (a *Agent) runSchedules(ctx context.Context) {
	reg := a.raft.Registry()
	logged := map[string]error{}
	for ctx.Err() == nil {
		v := reg.View()
		due, next, invalid := cron.Decide(v, a.leader.wall())
		for name, err := range invalid {
			if logged[name] == nil {
				a.log.Error("this server cannot evaluate a schedule", "schedule", name, "err", err)
			}
		}
		logged = invalid
		for _, c := range due {
			// A command that failed is decided again on the next view. The registry rejects it if it was applied after all.
			if _, err := a.raft.Apply(ctx, c, ""); err != nil && ctx.Err() == nil {
				a.log.Debug("starting a scheduled run", "schedule", c.Name, "err", err)
				next = a.leader.wall().Add(retryEvery)
			}
		}
		var timer <-chan time.Time
		if !next.IsZero() {
			timer = time.After(min(next.Sub(a.leader.wall()), scheduleWait))
		}
		awaitSchedules(ctx, reg, v.Index(), timer)
	}
}

// awaitSchedules returns when a schedule has changed after the index, when the timer fires, or when ctx ends.
func awaitSchedules(ctx context.Context, reg *registry.Registry, index uint64, timer <-chan time.Time) {
	for v := reg.View(); !v.ScheduleChanged(index); v = reg.View() {
		select {
		case <-reg.Watch(v.Index()):
		case <-timer:
			return
		case <-ctx.Done():
			return
		}
	}
}

// snapshotIfLowered takes a snapshot after the last schedule was deleted, so that this server can be downgraded again.
// done is the index that the last such snapshot covers, and the result is its new value.
func (a *Agent) snapshotIfLowered(ctx context.Context, done uint64) uint64 {
	index := a.raft.Registry().Lowered()
	if index <= done {
		return done
	}
	if err := a.raft.Snapshot(ctx); err != nil {
		a.log.Debug("taking a snapshot after the last schedule was deleted", "err", err)
		return done
	}
	a.log.Info("no schedules remain: this server can be downgraded to a release without schedules")
	return index
}
