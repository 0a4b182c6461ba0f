package agent

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/cluster/registry"
)

// epochsEvery rate-limits log entries that only update an epoch. Followers need them to show progress.
const epochsEvery = 10 * time.Second

// statusCommitWait bounds how long a heartbeat waits for its statuses to be committed. That is usually enough, and the
// response then reflects them. But a log write can take seconds on a slow disk, and the agent's lease would expire.
const statusCommitWait = 100 * time.Millisecond

// pendingStatus is a commit of an agent's statuses that is in progress.
type pendingStatus struct {
	done chan struct{}
	err  error // valid once done is closed
}

var errLeadershipLost = errors.New("this server is no longer the leader")

// isCommitted reports whether the registry has these statuses, apart from epochs that are not due yet. A job's first
// epoch is due at once: see [hasRun].
func (c *contact) isCommitted(all []api.AllocStatus, now time.Time) bool {
	lately := now.Sub(c.committedAt) < epochsEvery
	return slices.EqualFunc(c.committed, all, func(a, b api.AllocStatus) bool {
		return sameStatus(&a, &b) && (lately && epochOf(&a) > 0 || epochOf(&a) == epochOf(&b))
	})
}

// recordStatus starts to commit an agent's latest statuses, unless a commit is in progress, and waits for up to
// statusCommitWait. It returns an error if the commit fails within that time, or if ctx ends.
func (l *leader) recordStatus(ctx context.Context, id api.NodeID, c *contact) error {
	l.mu.Lock()
	if l.mu.probing == nil {
		l.mu.Unlock()
		return errLeadershipLost
	}
	t := c.pending
	if t == nil {
		t = &pendingStatus{done: make(chan struct{})}
		c.pending = t
		leading := l.mu.ctx
		l.wg.Go(func() { l.recordStatuses(leading, id, c, t) })
	}
	l.mu.Unlock()
	timer := time.NewTimer(statusCommitWait)
	defer timer.Stop()
	select {
	case <-t.done:
		return t.err
	case <-timer.C:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// withInterimReports inserts a "running" report before a final report that could equal the job's stored one.
//
// The registry ignores a report that equals the stored one, even if that came from the job's previous version. A short
// job without checkpoints can end before any other report of it arrives; it would then never be marked as ended, and
// would be run again. The registry's rule cannot change, because older servers apply the same entries.
func withInterimReports(v *registry.View, all []api.AllocStatus) []api.AllocStatus {
	out := make([]api.AllocStatus, 0, len(all))
	for _, s := range all {
		if a := v.Alloc(s.Alloc); s.Job != nil && s.Job.Status.Ended() && a != nil && a.Live() {
			if j := v.Job(a.Alloc.Job); !j.Status.Ended() && j.Report.Status == s.Job.Status {
				interim, report := a.Status, *s.Job
				report.Status = api.JobRunning
				report.Reason = ""
				report.Result = ""
				interim.Job = &report
				out = append(out, interim)
			}
		}
		out = append(out, s)
	}
	return out
}

// updateAllocs writes statuses to the log. It splits them if their summaries and results exceed the size of one entry.
func (l *leader) updateAllocs(ctx context.Context, id api.NodeID, all []api.AllocStatus) error {
	_, err := l.raft.Apply(ctx, &registry.UpdateAllocs{Node: id, Statuses: all}, string(id))
	if !errors.Is(err, registry.ErrLimit) || len(all) < 2 {
		return err
	}
	if err := l.updateAllocs(ctx, id, all[:len(all)/2]); err != nil {
		return err
	}
	return l.updateAllocs(ctx, id, all[len(all)/2:])
}

// recordStatuses commits statuses until the registry has the latest ones.
func (l *leader) recordStatuses(ctx context.Context, id api.NodeID, c *contact, t *pendingStatus) {
	defer close(t.done)
	for {
		l.mu.Lock()
		now := l.now()
		all := c.latest
		if t.err != nil || c.isCommitted(all, now) {
			c.pending = nil
			l.mu.Unlock()
			return
		}
		l.mu.Unlock()
		err := l.updateAllocs(ctx, id, withInterimReports(l.raft.Registry().View(), all))
		l.mu.Lock()
		t.err = err
		if err == nil {
			c.committed = all
			c.committedAt = now
		}
		l.mu.Unlock()
	}
}
