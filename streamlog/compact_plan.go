package streamlog

import (
	"math"
	"slices"
)

// compactionState is what a partition stores about its compaction.
type compactionState struct {
	// Clean is the offset before which each key occurs once.
	Clean int64 `msgpack:"clean,omitempty"`
	// Horizon is the latest append time of a record that may have superseded another. Earlier versions are incomplete.
	Horizon int64 `msgpack:"horizon,omitempty"`
	// Tombstones is sorted by both of its fields.
	Tombstones []tombstoneMark `msgpack:"tombstones,omitempty"`
	// Rewritten is sorted, and its ranges do not overlap.
	Rewritten []rewrittenRange `msgpack:"rewritten,omitempty"`
}

// tombstoneMark says that, since a time, the tombstones before an offset have been the only records of their keys.
type tombstoneMark struct {
	_msgpack     struct{} `msgpack:",as_array"` //nolint:unused // msgpack reads the tag
	Before, Time int64
}

const maxTombstoneMarks = 16

// rewrittenRange says that the files with a number below File have outdated batches for some offsets. Such files remain for
// their other partitions. Recovery must not use them in place of a lost segment, or deleted records would return.
type rewrittenRange struct {
	_msgpack   struct{} `msgpack:",as_array"` //nolint:unused // msgpack reads the tag
	Start, End int64
	File       uint64
}

// compactionStep records that some spans of a partition have been replaced by those in the segments of the same command.
type compactionStep struct {
	Partition partitionID    `msgpack:"partition"`
	Range     rewrittenRange `msgpack:"range"`
	Horizon   int64          `msgpack:"horizon"`
	// Purged is the offset before which no aborted records remain.
	Purged int64 `msgpack:"purged"`
	// The last step of a pass has the new clean offset, the offset before which it has removed tombstones, and its time if it
	// has met new ones.
	Clean          int64 `msgpack:"clean,omitempty"`
	Expired        int64 `msgpack:"expired,omitempty"`
	TombstonesTime int64 `msgpack:"tombstones_time,omitempty"`
	// tenure is that of the partition when the pass began. It is not stored.
	tenure uint64
}

func (s *state) applyCompaction(step compactionStep) {
	p := s.partition(step.Partition)
	if p == nil {
		return
	}
	s.forgetAborted(p, step.Purged)
	s.takeOver(p, Range{step.Range.Start, step.Range.End})
	from, to := overlapping(p.spans, Range{step.Range.Start, step.Range.End})
	s.dropSpans(p, from, to)
	p.compactions++
	c := &p.compaction
	c.Clean, c.Horizon = max(c.Clean, step.Clean), max(c.Horizon, step.Horizon)
	c.Tombstones = slices.DeleteFunc(c.Tombstones, func(m tombstoneMark) bool { return m.Before <= max(step.Expired, p.Start) })
	if step.TombstonesTime != 0 {
		c.Tombstones = append(c.Tombstones[:min(len(c.Tombstones), maxTombstoneMarks-1)], tombstoneMark{Before: step.Clean, Time: step.TombstonesTime})
	}
	var before, after []rewrittenRange
	for _, r := range c.Rewritten {
		if end := min(r.End, step.Range.Start); end > max(r.Start, p.Start) {
			before = append(before, rewrittenRange{Start: r.Start, End: end, File: r.File})
		}
		if r.Start = max(r.Start, step.Range.End); r.Start < r.End {
			after = append(after, r)
		}
	}
	c.Rewritten = slices.Concat(before, []rewrittenRange{step.Range}, after)
}

// isRewritten reports whether compaction may have replaced the batch at an offset.
func (p *partition) isRewritten(offset int64) bool {
	return offset < p.moves.Rewritten ||
		slices.ContainsFunc(p.compaction.Rewritten, func(r rewrittenRange) bool { return r.Start <= offset && offset < r.End })
}

// compactionPlan is one pass over a partition. It indexes the keys in the dirty range, and then rewrites the batches from
// start to the end of that range.
type compactionPlan struct {
	name      Partition
	partition *partition
	start     int64
	dirty     Range
	// horizon is the latest append time that the dirty range may include.
	horizon int64
	// expired is the offset before which tombstones are removed.
	expired int64
	// byKey is false if the pass removes only aborted records and transaction markers. Its dirty range is then empty.
	byKey bool
	// merges means that the pass removes nothing, and only copies closed ranges. Its dirty range is empty too.
	merges bool
	// sealFirst means that the pass is due because of records in the active extent.
	sealFirst bool
}

// planCompaction reports whether a partition is due. purge asks for the removal of its aborted records.
func (s *state) planCompaction(p *partition, now int64, purge bool) (plan compactionPlan, due bool) {
	st := s.streams[p.id.Stream]
	if merged := s.planMerge(p); !merged.isEmpty() {
		return compactionPlan{name: s.nameOf(p.id), partition: p, start: merged.Start, dirty: Range{merged.End, merged.End}, merges: true}, true
	}
	if purge = purge && len(p.txns.Aborted) > 0; !st.policy.compacts && !purge {
		return plan, false
	}
	sealedEnd := p.stable()
	if at := slices.IndexFunc(p.spans, func(sp span) bool { return sp.file == s.active }); at >= 0 {
		sealedEnd = min(sealedEnd, p.spans[at].Start)
	}
	plan = compactionPlan{name: Partition{st.Name, p.id.Index}, partition: p, start: p.Start}
	if aborted := p.txns.Aborted; purge {
		end := min(sealedEnd, aborted[len(aborted)-1].Last+1)
		plan.sealFirst = end <= aborted[0].Last
		if aborted[0].Last < p.stable() {
			plan.start = aborted[0].Stable
			plan.dirty = Range{end, end}
			return plan, true
		}
	}
	pinned := st.pinnedTime(now)
	plan.byKey = true
	plan.horizon = min(now-st.policy.minCompactionLag, pinned)
	clean := max(p.compaction.Clean, p.Start)
	plan.dirty = Range{clean, max(clean, sealedEnd)}
	for _, m := range p.compaction.Tombstones {
		if m.Time <= min(now-st.policy.tombstoneMillis, pinned) && m.Before > p.Start && m.Before <= s.exportedEnd(p) {
			plan.expired = m.Before
		}
	}
	due, plan.sealFirst = s.isDirty(p, st.policy, plan.horizon, now)
	return plan, st.policy.compacts && len(st.holds) == 0 && (due || plan.expired > 0)
}

// isDirty applies Kafka's thresholds. The records in the active extent count once they would have filled a segment of Kafka.
func (s *state) isDirty(p *partition, policy policy, horizon, now int64) (due, inActive bool) {
	var total, dirty int64
	clean, oldest := max(p.compaction.Clean, p.Start), int64(math.MaxInt64)
	for i := range p.spans {
		sp := &p.spans[i]
		if sp.End > clean && (max(sp.Start, clean) >= p.stable() || sp.FirstAppend > horizon) {
			break
		}
		if sp.file == s.active && !inActive {
			precedesClosed := len(p.moves.elsewhereFrom(sp.End)) > 0 // It must not keep those ranges from being compacted.
			inActive = precedesClosed || sp.Bytes >= policy.segmentBytes || now-sp.FirstAppend >= min(policy.segmentMillis, policy.maxCompactionLag)
			if !inActive {
				break
			}
		}
		var young int64
		if sp.isReference() && sp.End > clean && sp.LastAppend > horizon { // a reference can cover much more than the lag
			young = int64(float64(sp.bytesFrom(clean)) * float64(sp.LastAppend-horizon) / float64(sp.LastAppend-sp.FirstAppend))
		}
		total += sp.bytesFrom(p.Start) - young
		if sp.End > clean {
			dirty += max(sp.bytesFrom(clean)-young, 1)
			oldest = min(oldest, sp.FirstAppend)
		}
	}
	due = dirty > 0 && (float64(dirty) >= policy.dirtyRatio*float64(total) || now-oldest >= policy.maxCompactionLag)
	return due, due && inActive
}
