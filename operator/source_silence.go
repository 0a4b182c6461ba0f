package operator

import "github.com/weirflow/weir/flow"

// silence is what a source knows of splits that bring nothing.
//
// A split is idle when it has had no records for as long as its user has said
// (WatermarkStrategy.Idle). Time in which nobody looked does not count, as while the task is
// busy with other records or its output is full: a split is silent from its last record until the
// last moment at which it was known to have none.
type silence struct {
	empty    flow.Time // when all splits but the one that was read last had none
	previous string    // the split that was read last
	allIdle  bool
}

// noticeEmpty goes by what the last read has brought.
func (s *source) noticeEmpty(now flow.Time, worked, waits bool) {
	switch {
	case !worked:
		if waits {
			s.empty = now
		}
	case s.got.Split == s.previous:
		s.empty = now // the others had their turn
	default:
		s.previous = s.got.Split
	}
}

// idle marks the splits that have been silent for long, and reports whether all
// have. It asks to be woken when the next one will have been. A split that is paused,
// or waits for its turn, has records, for all that is known, and is not idle.
func (s *source) idle(now flow.Time, p *Pulled) bool {
	after := s.watermarks.Idle
	if after <= 0 || len(s.splits) == 0 {
		return false
	}
	queue, _ := s.reader.(QueueReader)
	fetch, _ := s.reader.(FetchReader)
	all, next := true, flow.MaxTime
	for _, sp := range s.splits {
		empty := s.empty
		has := sp.paused || queue != nil && queue.Queued(sp.id)
		if fetch != nil && !has {
			unseen, ok := fetch.Empty(sp.id)
			has = !ok
			if unseen >= 0 {
				empty = now.Add(-unseen)
			}
		}
		if has {
			// it is silent from when it goes on
			sp.heard = flow.MinTime
			sp.idle = false
			all = false
			continue
		}
		if sp.heard == flow.MinTime {
			sp.heard = now
		}
		due := sp.heard.Add(after)
		if sp.idle = empty >= due; !sp.idle {
			all = false
			next = min(next, max(due, now.Add(watermarkEvery)))
		}
	}
	if p.Wait && next != flow.MaxTime && (p.Until == 0 || next < p.Until) {
		p.Until = next
	}
	return all
}

// publishSplits records which split holds back the watermark.
func (s *source) publishSplits() {
	var slowest *sourceSplit
	fastest := flow.MinTime
	for _, sp := range s.splits {
		if sp.idle || sp.backfill {
			continue
		}
		fastest = max(fastest, sp.watermark)
		if slowest == nil || sp.watermark < slowest.watermark || sp.watermark == slowest.watermark && sp.id < slowest.id {
			slowest = sp
		}
	}
	if slowest == nil {
		s.Metrics.SlowestSplit.Store(nil)
		return
	}
	s.Metrics.SlowestWatermark.Store(int64(slowest.watermark))
	s.Metrics.FastestWatermark.Store(int64(fastest))
	s.Metrics.SlowestSplit.Store(&slowest.id)
}
