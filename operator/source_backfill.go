package operator

import "github.com/weirflow/weir/flow"

// BackfillReader is implemented by readers that read a backfill before a stream. See [WatermarkStrategy.HoldBackfill].
type BackfillReader interface {
	// Backfill reports whether an assigned split is part of a fixed set whose records are in no particular order.
	Backfill(split string) bool
}

// isBackfill reports whether the source must withhold the watermark of a split that the reader has received.
func (s *source) isBackfill(split string) bool {
	r, ok := s.reader.(BackfillReader)
	return ok && s.watermarks.HoldBackfill && s.watermarks.timed() && r.Backfill(split)
}

// splitWatermark is the watermark that a split contributes to the source's.
func (sp *sourceSplit) splitWatermark() flow.Time {
	if sp.backfill {
		return flow.MinTime
	}
	return sp.watermark
}

// releaseBackfill advances the watermark to that of the finished backfill once the source has caught up with all splits
// that follow it. Until then, their backlog may contain records that are older than the end of the backfill.
func (s *source) releaseBackfill() {
	if s.backfilled <= s.watermark || len(s.splits) == 0 {
		return
	}
	fetch, _ := s.reader.(FetchReader)
	for _, sp := range s.splits {
		if sp.backfill || sp.paused {
			return
		}
		if fetch == nil || sp.idle {
			continue
		}
		if _, empty := fetch.Empty(sp.id); !empty {
			return
		}
	}
	s.watermark = s.backfilled
}
