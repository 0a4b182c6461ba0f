package delta

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"sort"
	"strings"
	"time"
)

// A sink cleans up the log only of a table that has cleanupProperty, which it sets in the tables that it creates.
// Delta's own property turns the cleanup off for all engines.
const (
	cleanupProperty      = "weir.logCleanup"
	deltaCleanupProperty = "delta.enableExpiredLogCleanup"
	logRetentionProperty = "delta.logRetentionDuration"
)

// logRetention returns how long the sink leaves a version in the log.
func (m *metaData) logRetention() time.Duration {
	if !m.enabled(cleanupProperty) || strings.EqualFold(m.property(deltaCleanupProperty), "false") {
		return forever
	}
	return parseRetention(cmp.Or(m.property(logRetentionProperty), "30 days"))
}

func checkpointName(v version) string { return fmt.Sprintf("%020d.checkpoint.parquet", v) }

// deleteExpired deletes commits and checkpoints that precede an expired checkpoint, the oldest first ("Metadata Cleanup"
// in PROTOCOL.md). A log may have millions of files, so it searches instead of listing, and deletes the versions of at
// most three checkpoint intervals.
func (l *log) deleteExpired(ctx context.Context, s *state, now time.Time) (err error) {
	retention, interval := s.metaData.logRetention(), s.metaData.checkpointInterval()
	if created := s.metaData.CreatedTime; retention == forever || created != nil && now.Sub(time.UnixMilli(*created)) < retention {
		return nil
	}
	existsSince := func(name string, since time.Time) bool {
		stat, cause := l.Stat(ctx, l.entry(name))
		if errors.Is(cause, fs.ErrNotExist) {
			return false
		}
		err = cmp.Or(err, cause)
		return !stat.Modified.Before(since)
	}
	firstSince := func(since time.Time) version {
		return version(sort.Search(int(s.Version), func(v int) bool { return err != nil || existsSince(commitName(version(v)), since) }))
	}
	base := (firstSince(now.Add(-retention)) - 1) / interval * interval // The retained versions are loaded from it.
	if base <= 0 || !existsSince(checkpointName(base), time.Time{}) {
		return err
	}
	oldest := firstSince(time.Time{})
	for v := oldest; v < min(base, oldest+3*interval) && err == nil; v++ {
		if v%interval == 0 {
			err = l.Remove(ctx, l.entry(checkpointName(v)))
		}
		if err == nil {
			err = l.Remove(ctx, l.entry(commitName(v)))
		}
	}
	return err
}
