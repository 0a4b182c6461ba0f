package storage

import (
	"context"
	"math"
	"slices"
	"time"

	"github.com/weirflow/weir/internal/base/retry"
)

const (
	// reclaimBytes is the size from which the space of a deleted range is freed at once. Otherwise later writes free it.
	reclaimBytes = 4 << 20
	// reclaimAttempts bounds the attempts to free a range that a snapshot still reads. The pause doubles after each.
	reclaimAttempts = 12
)

// keyRange is the keys in [from, to).
type keyRange struct{ from, to []byte }

func (s *Store) isLarge(r keyRange) bool {
	size, err := s.db.EstimateDiskUsage(r.from, r.to)
	return err == nil && size >= reclaimBytes
}

// reclaim compacts some large deleted ranges in the background, and requests a base snapshot without them.
func (s *Store) reclaim(deleted []keyRange) {
	if len(deleted) == 0 {
		return
	}
	s.running.Go(func() {
		backoff := retry.Backoff{Min: 200 * time.Millisecond, Max: math.MaxInt64}
		for attempt := 1; attempt <= reclaimAttempts && len(deleted) > 0; attempt++ {
			if retry.Sleep(s.background, backoff.Limit(attempt)) != nil {
				return
			}
			before := len(deleted)
			if deleted = slices.DeleteFunc(deleted, func(r keyRange) bool { return s.compact(s.background, r) }); len(deleted) < before {
				s.requestBase()
			}
		}
	})
}

// compact reports whether a range is small after its compaction.
func (s *Store) compact(ctx context.Context, r keyRange) bool {
	if err := s.db.Compact(ctx, r.from, r.to, false); err != nil && ctx.Err() == nil {
		s.o.Log.Warn("freeing the space of deleted rows", "err", err)
	}
	return !s.isLarge(r)
}

func (s *Store) requestBase() {
	select {
	case s.due <- struct{}{}:
	default:
	}
}
