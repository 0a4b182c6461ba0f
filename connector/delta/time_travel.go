package delta

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sort"
	"strconv"
	"time"
)

// versionAt returns the version that was current at a time ("Recommendations for Readers of Tables with In-Commit
// Timestamps" in PROTOCOL.md). Commits without an in-commit timestamp have the modification time of their file.
func (l *log) versionAt(ctx context.Context, all *listing, t time.Time) (version, error) {
	versions := slices.Sorted(maps.Keys(all.commits))
	since, err := l.commitTimestampsSince(ctx, all)
	if err != nil {
		return 0, err
	}
	plain, _ := slices.BinarySearch(versions, since)
	n := sort.Search(len(versions)-plain, func(i int) bool {
		c, rerr := l.readCommit(ctx, versions[plain+i])
		if rerr != nil {
			err = rerr
			return true
		}
		return c.timestamp() > t.UnixMilli()
	})
	if err != nil {
		return 0, err
	}
	if n > 0 {
		return versions[plain+n-1], nil
	}
	for n < plain && !all.commits[versions[n]].After(t) {
		n++
	}
	if n == 0 {
		return 0, fmt.Errorf("delta: %s %w at or before %s: the table was created later, or its log was cleaned up",
			l.at, errNoVersion, t.Format(time.RFC3339))
	}
	return versions[n-1], nil
}

// commitTimestampsSince returns the version from which on all commits have in-commit timestamps.
func (l *log) commitTimestampsSince(ctx context.Context, all *listing) (version, error) {
	latest := all.latest()
	if _, ok := all.commits[latest]; !ok {
		return latest + 1, nil
	}
	if c, err := l.readCommit(ctx, latest); err != nil || c.timestamp() == 0 {
		return latest + 1, err
	}
	s, err := l.loadVersion(ctx, all, latest)
	if err != nil || !s.hasCommitTimestamps() {
		return latest + 1, err
	}
	since, _ := strconv.ParseInt(s.metaData.property("delta.inCommitTimestampEnablementVersion"), 10, 64) // 0 if it is not set
	return since, nil
}
