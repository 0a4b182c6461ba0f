package streamlog

import (
	"context"
	"errors"
	"time"

	"github.com/weirflow/weir/streamlog/journal"
)

func (l *Log) runMaintenance(ctx context.Context) {
	l.periodically(ctx, l.Maintain, "stream maintenance failed, and will be retried")
}

// firstRunDivisor makes the first run of a periodic task early: by default, a second after the log was opened. After a
// whole interval, a leader that is replaced often would never get to it.
const firstRunDivisor = 30

// uptime is the time since the log was opened. It is also the best guess of how long the log will stay open.
func (l *Log) uptime() time.Duration { return time.Since(l.clock.started) }

func (l *Log) periodically(ctx context.Context, run func(context.Context) error, failure string) {
	timer := time.NewTimer(l.o.MaintenanceInterval / firstRunDivisor)
	defer timer.Stop()
	for {
		select {
		case <-timer.C:
		case <-ctx.Done():
			return
		}
		timer.Reset(l.o.MaintenanceInterval)
		if err := run(ctx); err != nil && ctx.Err() == nil {
			l.o.Log.Error(failure, "err", err)
		}
	}
}

// Maintain applies retention, reclaims disk space and scrubs one file. The log calls it periodically.
func (l *Log) Maintain(ctx context.Context) error {
	l.maintaining.Lock()
	defer l.maintaining.Unlock()
	defer l.recordDurable()
	return errors.Join(l.applyRetention(ctx), l.expireClients(ctx), l.reclaim(ctx), l.scrub(ctx))
}

// reclaim deletes and rewrites files until none is worth it, or until retention is due again.
func (l *Log) reclaim(ctx context.Context) error {
	deadline := time.Now().Add(l.o.MaintenanceInterval)
	sealed := false
	for {
		if err := l.removeUnreferenced(ctx); err != nil {
			return err
		}
		l.measureFreeSpace()
		var plan rewritePlan
		l.inspect(func(s *state) {
			plan = s.planRewrite(l.o.ExtentSize, l.mu.free/2, l.crowdedLocked(), l.checkSpaceLocked() != nil)
		})
		var err error
		switch {
		case time.Now().After(deadline):
			return nil
		case plan.sealActive && !sealed:
			sealed = true
			err = l.sealActive(ctx)
		case len(plan.inputs) > 0:
			err = l.rewrite(ctx, plan)
		default:
			return nil
		}
		if errors.Is(err, ErrCorrupt) {
			l.inspect(func(s *state) { s.postponeCorrupt(plan.inputs) })
		}
		if err != nil {
			return errors.Join(err, l.removeUnreferenced(ctx))
		}
	}
}

// crowdedLocked reports whether the spans should be merged.
func (l *Log) crowdedLocked() bool { return l.mu.state.spans > l.o.testing.maxSpans/8 }

// removeUnreferenced deletes the files that were replaced or offloaded, and those that a crash or a failed rewrite left behind.
func (l *Log) removeUnreferenced(ctx context.Context) error {
	names, err := l.store.List()
	if err != nil {
		return err
	}
	needed := map[string]bool{}
	err = l.inspectSettled(ctx, func(s *state) { // a swap or a roll may be about to refer to a listed file
		needed[s.active.Name] = true
		for _, f := range s.sealed {
			needed[f.Name], needed[f.indexName()] = f.Object == "", true
		}
		for f := range l.mu.pins {
			needed[f.Name], needed[f.indexName()], needed[journal.TemporaryName(f.Name)] = f.Object == "", true, true
		}
		for name := range l.mu.creating {
			needed[name], needed[journal.TemporaryName(name)] = true, true
		}
	})
	if err != nil {
		return err
	}
	for _, name := range names {
		if _, _, ours := parseFileName(name); !ours || needed[name] {
			continue
		}
		if err := l.store.Remove(name); err != nil {
			return err
		}
	}
	return nil
}

// How often a file is scrubbed. A corrupt file is checked again sooner, because it may have been replaced from a backup,
// or the disk may have recovered.
const (
	scrubInterval   = 7 * 24 * time.Hour
	rescrubInterval = 10 * time.Minute
)

// scrub verifies the sealed file that has waited longest, so that corruption is found before a consumer needs the file.
func (l *Log) scrub(ctx context.Context) error {
	now, _ := l.clock.read()
	var next *file
	l.inspect(func(s *state) {
		for _, f := range s.sealed {
			interval := scrubInterval
			if f.corrupt {
				interval = rescrubInterval
			}
			if !f.unlisted && f.scrubbed < now-interval.Milliseconds() && (next == nil || f.scrubbed < next.scrubbed) {
				next = f
			}
		}
		if next != nil {
			next.scrubbed = now
		}
	})
	if next == nil {
		return nil
	}
	r := l.newBackgroundReader()
	defer r.Close()
	err := r.verify(ctx, next)
	if err == nil {
		l.inspect(func(*state) { next.corrupt = false })
	} else if errors.Is(err, ErrCorrupt) {
		return nil // the reader has reported it
	}
	return err
}
