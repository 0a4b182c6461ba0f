package agent

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/cluster/registry"
)

// epochsEvery is how often epochs alone are put into the log, for servers that do not lead.
const epochsEvery = 10 * time.Second

// tellWithin is how long a report waits for what it tells to be decided. Mostly that is done
// by then, and the answer has what follows from it. But a disk may take seconds to write
// the log, and an agent that got its lease only then would have lost it.
const tellWithin = 100 * time.Millisecond

// pendingStatus is a status of an agent on its way into the log.
type pendingStatus struct {
	done chan struct{}
	err  error // when done
}

var errLeadsNoMore = errors.New("this server is no longer the leader")

// knows reports whether the registry has these statuses, but for what can wait.
func (c *contact) knows(all []api.AllocStatus, now time.Time) bool {
	lately := now.Sub(c.decided) < epochsEvery
	return slices.EqualFunc(c.registered, all, func(a, b api.AllocStatus) bool {
		return sameStatus(&a, &b) && (lately || epochOf(&a) == epochOf(&b))
	})
}

// recordStatus puts an agent's newest statuses into the log, one after the other, and waits for
// that, but not for long. An error says what was decided against it, or that ctx has ended.
func (l *leader) recordStatus(ctx context.Context, id api.NodeID, c *contact) error {
	l.mu.Lock()
	if l.mu.looking == nil {
		l.mu.Unlock()
		return errLeadsNoMore
	}
	t := c.pending
	if t == nil {
		t = &pendingStatus{done: make(chan struct{})}
		c.pending = t
		leading := l.mu.ctx
		l.side.Go(func() { l.recordStatuses(leading, id, c, t) })
	}
	l.mu.Unlock()
	timer := time.NewTimer(tellWithin)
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

// recordStatuses goes on until the registry has the newest that was reported.
func (l *leader) recordStatuses(ctx context.Context, id api.NodeID, c *contact, t *pendingStatus) {
	defer close(t.done)
	for {
		l.mu.Lock()
		now := l.now()
		all := c.newest
		if t.err != nil || c.knows(all, now) {
			c.pending = nil
			l.mu.Unlock()
			return
		}
		l.mu.Unlock()
		err := l.updateAllocs(ctx, id, withInterimReports(l.raft.Registry().View(), all))
		l.mu.Lock()
		t.err = err
		if err == nil {
			c.registered = all
			c.decided = now
		}
		l.mu.Unlock()
	}
}
