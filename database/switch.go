package database

import (
	"context"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/weirflow/weir/internal/base/retry"
)

// switchPoll is how often a planned switch looks at the progress of jobs and standbys.
const switchPoll = 5 * time.Millisecond

// PrepareSwitch takes a checkpoint of each view's job, and waits until the standbys have its files, so that the next primary has little to
// replay. Writes go on. It does nothing on a standby. A switch is safe without it.
func (s *Server) PrepareSwitch(ctx context.Context) error {
	var all errgroup.Group
	for _, c := range s.copies() {
		d := c.primary()
		if d == nil {
			continue
		}
		all.Go(func() error {
			for range 2 { // The second round has only the changes that were made during the first.
				if err := d.checkpointJobs(ctx); err != nil {
					return err
				} else if err := d.standbys.awaitFetched(ctx); err != nil {
					return err
				}
			}
			return nil
		})
	}
	return all.Wait()
}

// checkpointJobs waits until the checkpoint of each view's job has the changes so far.
func (d *database) checkpointJobs(ctx context.Context) error {
	target := d.peek().epoch
	for {
		complete := true
		err := d.submit(ctx, &request{alone: true, apply: func(e *epoch) error {
			for _, f := range d.followers {
				complete = f.hasten(target, e.now) && complete
			}
			return nil
		}}, false)
		if err != nil || complete {
			return err
		} else if err := retry.Sleep(ctx, switchPoll); err != nil {
			return err
		}
	}
}

// hasten makes the job's checkpoint due, unless that has the changes up to an epoch, which it reports. It runs in the loop.
func (f *follower) hasten(epoch uint64, now time.Time) bool {
	if f.job == nil || f.stale {
		return true
	}
	running := f.job.Checkpointing()
	position, ok := f.job.Durable()
	if f.announced.Load() >= epoch {
		return true
	} else if running || ok && position != f.announced.Load() {
		return false
	} else if f.checkpointAt.IsZero() {
		return !f.aborted.Load()
	}
	f.checkpointAt = now
	return false
}

// awaitFetched waits until the standbys that are current have the files of all checkpoints so far.
func (t *standbyTable) awaitFetched(ctx context.Context) error {
	t.mu.Lock()
	target := t.checkpoints
	t.mu.Unlock()
	for {
		t.mu.Lock()
		waiting := slices.ContainsFunc(t.feeds, func(f *feed) bool { return f.Current && f.Fetched < target })
		t.mu.Unlock()
		if !waiting {
			return nil
		} else if err := retry.Sleep(ctx, switchPoll); err != nil {
			return err
		}
	}
}
