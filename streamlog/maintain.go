package streamlog

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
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

// Maintain applies retention, packs the index, reclaims disk space and scrubs one file. The log calls it periodically.
func (l *Log) Maintain(ctx context.Context) error {
	l.maintaining.Lock()
	defer l.maintaining.Unlock()
	defer l.recordDurable()
	return errors.Join(l.applyRetention(ctx), l.trimClosedRanges(ctx), l.expireClients(ctx), l.packIndex(ctx), l.reclaim(ctx),
		l.clipDeleted(ctx), l.reviewPacks(ctx), l.scrub(ctx))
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
			plan = s.planRewrite(rewriteLimits{extentSize: l.o.ExtentSize, step: l.o.ExtentSize, room: l.mu.free / 2,
				crowded: l.crowdedLocked(), short: l.shortLocked()})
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
			l.inspect(func(s *state) {
				live, _ := s.usage()
				postponeCorrupt(plan.inputs, live)
			})
		}
		if err == nil && len(plan.spans) > 0 {
			err = l.packIndex(ctx) // runPacking cannot get the lock
		}
		if err != nil {
			return errors.Join(err, l.removeUnreferenced(ctx))
		}
	}
}

// crowdedLocked reports whether the spans should be merged.
func (l *Log) crowdedLocked() bool {
	return int64(l.mu.state.spans)+l.mu.state.packedSpans > int64(l.o.testing.maxSpans/8)
}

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
			if f.diskSize() > 0 {
				needed[f.Name] = f.Object == ""
				needed[f.indexName()] = true
			}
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

// nextToScrub returns the file that has waited longest, or nil. A corrupt pack comes first, because it can be rebuilt.
func (s *state) nextToScrub(now int64) (next *file) {
	for _, files := range []map[string]*file{s.sealed, s.damaged} {
		for _, f := range files {
			interval := scrubInterval
			if f.corrupt {
				interval = rescrubInterval
			}
			switch {
			case f.unlisted || f.scrubbed >= now-interval.Milliseconds():
			case f.corrupt && f.Pack != nil:
				return f
			case next == nil || f.scrubbed < next.scrubbed:
				next = f
			}
		}
	}
	return next
}

// scrub verifies one sealed file, so that corruption is found before a consumer needs the file.
func (l *Log) scrub(ctx context.Context) error {
	now, _ := l.clock.read()
	var next *file
	l.inspect(func(s *state) {
		next = s.nextToScrub(now)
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
	switch {
	case err == nil:
		l.inspect(func(s *state) {
			next.corrupt = false
			delete(s.damaged, next.Name)
		})
		err = r.verifyAnyMember(ctx, next)
	case errors.Is(err, ErrCorrupt) && next.Pack != nil:
		if err := l.repairPack(ctx, next); err != nil {
			return fmt.Errorf("rebuilding the corrupt pack %s, which must otherwise be restored from a backup: %w", l.path(next.Name), err)
		}
		l.o.Log.Info("rebuilt a corrupt pack of the stream index", "file", l.path(next.Name))
	}
	if errors.Is(err, ErrCorrupt) {
		return nil // the reader has reported it
	}
	return err
}

// verifyAnyMember takes a sample if a file is a pack with archived members, which are too many to be scrubbed in turn.
func (r *Reader) verifyAnyMember(ctx context.Context, f *file) error {
	if f.Pack == nil || f.Pack.Archived == 0 {
		return nil
	}
	d, err := r.readDirectory(f)
	if err != nil {
		return err
	}
	r.log.inspect(func(s *state) { f = s.member(d.files[rand.IntN(len(d.files))]) })
	return r.verify(ctx, f)
}
