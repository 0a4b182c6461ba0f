package streamlog

import (
	"cmp"
	"math"
	"slices"
	"sort"
)

// When a partition moves, its records stay where they are, as closed ranges. They keep the partition's id, so the old
// shard rewrites, packs and offloads them like any others. In each log, a remote reference stands for each range that the
// log does not store. After a move from A to B and back:
//
//	shard A, the leader    [ span ][ span ][ remote reference to B ][ span ]
//	shard B                                [ span ][ span ][ span  ]
//
// Invariants:
//
//  1. Only the leader deletes or compacts records. The batches of a closed range do not change until its shard leads again.
//  2. A log ignores whatever its files have for the offsets that are elsewhere. They become its own again only by a step of
//     compaction, which outdates all earlier files. A deleted key therefore cannot return with a partition.
//  3. A shard drops offsets only after their deletion, or their copy, is durable in the leader.
//
// Shards know nothing of each other's spans, so a range may end within one, between two of its batches. The span is then
// clipped: it keeps its index, its size is an estimate, and its times are only bounds.

// closedRange is a run of offsets that one shard stores, with the totals of its spans.
type closedRange struct {
	_msgpack struct{} `msgpack:",as_array"` //nolint:unused // msgpack reads the tag
	Shard    Shard
	// Tenure is the shard's [partitionMoves.Tenure], which identifies the version of the batches.
	Tenure                  uint64
	Start, End              int64
	MaxTimestamp            int64
	FirstAppend, LastAppend int64
	Bytes                   int64
}

// partitionMoves is what a log stores about a partition that has moved.
type partitionMoves struct {
	// Tenure is the number of the move by which the log last adopted the partition.
	Tenure uint64 `msgpack:"tenure,omitempty"`
	// Released is the number of the move whose handover the log still has.
	Released uint64 `msgpack:"released,omitempty"`
	// Elsewhere has the ranges that the log does not store, in order. Only the leader knows more than their offsets.
	Elsewhere []closedRange `msgpack:"elsewhere,omitempty"`
	// Untrimmed lists the shards that may still store offsets which the partition no longer needs from them.
	Untrimmed []Shard `msgpack:"untrimmed,omitempty"`
	// Rewritten is the offset before which earlier leaders may have rewritten batches.
	Rewritten int64 `msgpack:"rewritten,omitempty"`
}

func (m *partitionMoves) hasMoved() bool {
	return m.Tenure != 0 || m.Released != 0 || len(m.Elsewhere) > 0
}

// elsewhereFrom returns the ranges that end after an offset.
func (m *partitionMoves) elsewhereFrom(offset int64) []closedRange {
	return m.Elsewhere[sort.Search(len(m.Elsewhere), func(i int) bool { return m.Elsewhere[i].End > offset }):]
}

func (r Range) isEmpty() bool { return r.Start >= r.End }

func (r Range) intersect(other Range) Range {
	return Range{max(r.Start, other.Start), min(r.End, other.End)}
}

func (c closedRange) offsets() Range { return Range{c.Start, c.End} }

func (c closedRange) reference(id partitionID) span {
	return span{remote: true, spanInfo: spanInfo{Partition: id, Start: c.Start, End: c.End, MaxTimestamp: c.MaxTimestamp,
		FirstAppend: c.FirstAppend, LastAppend: c.LastAppend, Bytes: c.Bytes}}
}

func (c closedRange) clipped(to Range) closedRange {
	c.Bytes = c.reference(partitionID{}).clipped(to).Bytes
	c.Start = to.Start
	c.End = to.End
	return c
}

// clipped limits a span or a reference to some of its offsets.
func (s span) clipped(to Range) span {
	switch {
	case to == s.offsets():
		return s
	case s.index != nil:
		return spanOf(s.Partition, s.file, s.index.within(to)).narrowed(to)
	}
	s.Bytes = max(s.bytesFrom(to.Start)-s.bytesFrom(to.End), 1)
	return s.narrowed(to)
}

// spanOf returns the span of an index, which must not be empty.
func spanOf(id partitionID, f *file, x index) span {
	first := x.at(0)
	last := x.at(x.len() - 1)
	s := span{file: f, index: slices.Clip(x), spanInfo: spanInfo{Partition: id, Start: first.offset, End: last.end(),
		MaxTimestamp: first.maxTimestamp, FirstAppend: first.appendTime, LastAppend: last.appendTime, Batches: uint32(x.len())}}
	for i := range x.len() {
		at := x.at(i)
		s.MaxTimestamp = max(s.MaxTimestamp, at.maxTimestamp)
		s.Bytes += int64(at.size)
	}
	return s
}

// newestFile is the number of a file that no compaction has outdated.
const newestFile = math.MaxUint64

// firstCurrent returns the first run of some offsets for which the file or pack with a number counts, because they are
// neither elsewhere nor compacted into a later file. It is empty if there is none.
func (p *partition) firstCurrent(file uint64, within Range) Range {
	for !within.isEmpty() {
		hole := Range{within.End, within.End}
		if rest := p.moves.elsewhereFrom(within.Start); len(rest) > 0 && rest[0].Start < hole.Start {
			hole = rest[0].offsets()
		}
		rewritten := p.compaction.Rewritten
		at := sort.Search(len(rewritten), func(i int) bool { return rewritten[i].End > within.Start })
		for ; at < len(rewritten) && rewritten[at].Start < hole.Start; at++ {
			if r := rewritten[at]; file < r.File {
				hole = Range{r.Start, r.End}
			}
		}
		if hole.Start > within.Start {
			return Range{within.Start, hole.Start}
		}
		within.Start = hole.End
	}
	return Range{}
}

// eachCurrent visits all runs of firstCurrent that are not wholly deleted.
func (p *partition) eachCurrent(file uint64, within Range, visit func(Range)) {
	for run := p.firstCurrent(file, within); !run.isEmpty(); run = p.firstCurrent(file, Range{run.End, within.End}) {
		if run.End > p.Start {
			visit(run)
		}
	}
}

// setElsewhere replaces the remote references of a partition, and drops whatever the log has for their offsets.
func (s *state) setElsewhere(p *partition, ranges []closedRange) {
	p.moves.Elsewhere = ranges
	var spans []span
	for _, old := range p.spans {
		if !old.remote {
			s.eachLocalPart(p, old, func(part span) { spans = append(spans, part) })
		}
	}
	for _, c := range ranges {
		spans = append(spans, c.reference(p.id))
	}
	slices.SortFunc(spans, compareSpans)
	s.replaceSpans(p, 0, len(p.spans), spans...)

	var rewritten []rewrittenRange
	for _, r := range p.compaction.Rewritten {
		p.eachCurrent(newestFile, Range{r.Start, r.End}, func(run Range) {
			rewritten = append(rewritten, rewrittenRange{Start: run.Start, End: run.End, File: r.File})
		})
	}
	p.compaction.Rewritten = rewritten
}

// eachLocalPart visits the parts of a span or a reference that are neither deleted nor elsewhere. The rest is garbage.
func (s *state) eachLocalPart(p *partition, whole span, visit func(span)) {
	dropped := whole.Bytes
	p.eachCurrent(newestFile, whole.offsets(), func(run Range) {
		part := whole.clipped(run)
		dropped -= part.Bytes
		visit(part)
	})
	if dropped > 0 {
		s.addGarbage(whole.pack, dropped)
	}
}

// markUntrimmed records that the shards which store some offsets can drop them, and reports whether there are any.
func (p *partition) markUntrimmed(offsets Range) (found bool) {
	for _, c := range p.moves.elsewhereFrom(offsets.Start) {
		if c.Start >= offsets.End {
			break
		}
		found = true
		if !p.foreign && !slices.Contains(p.moves.Untrimmed, c.Shard) {
			p.moves.Untrimmed = append(p.moves.Untrimmed, c.Shard)
		}
	}
	return found
}

// forgetDeletedRanges follows a change of the start offset.
func (p *partition) forgetDeletedRanges() {
	if p.markUntrimmed(Range{0, p.Start}) {
		p.moves.Elsewhere = append([]closedRange(nil), p.moves.elsewhereFrom(p.Start)...)
	}
}

// takeOver removes some offsets from the closed ranges, because compaction has written them to this log.
func (s *state) takeOver(p *partition, taken Range) {
	if !p.markUntrimmed(taken) {
		return
	}
	var rest []closedRange
	for _, c := range p.moves.Elsewhere {
		for _, part := range []Range{{c.Start, min(c.End, taken.Start)}, {max(c.Start, taken.End), c.End}} {
			if !part.isEmpty() && part.End > p.Start {
				rest = append(rest, c.clipped(part))
			}
		}
	}
	s.setElsewhere(p, rest)
}

// chain returns all ranges of a partition, including the log's own. One of those ends at the clean offset of compaction,
// which needs the sizes on both sides of it.
func (s *state) chain(p *partition) []closedRange {
	all := slices.Clone(p.moves.Elsewhere)
	p.eachCurrent(newestFile, Range{p.Start, p.End}, func(run Range) {
		at := sort.Search(len(p.spans), func(i int) bool { return p.spans[i].Start >= p.compaction.Clean })
		if at < len(p.spans) && p.spans[at].Start > run.Start && p.spans[at].Start < run.End {
			all = append(all, s.ownRange(p, Range{run.Start, p.spans[at].Start}))
			run.Start = p.spans[at].Start
		}
		all = append(all, s.ownRange(p, run))
	})
	slices.SortFunc(all, compareRanges)
	return all
}

func compareRanges(a, b closedRange) int { return cmp.Compare(a.Start, b.Start) }

func (s *state) ownRange(p *partition, run Range) closedRange {
	c := closedRange{Shard: s.shard, Tenure: p.moves.Tenure, Start: run.Start, End: run.End, MaxTimestamp: math.MinInt64, FirstAppend: p.AppendTime}
	covered := run.Start
	from, to := overlapping(p.spans, run)
	for i := from; i < to; i++ {
		sp := &p.spans[i]
		c.Bytes += sp.bytesFrom(run.Start)
		c.MaxTimestamp = max(c.MaxTimestamp, sp.MaxTimestamp)
		c.FirstAppend = min(c.FirstAppend, sp.FirstAppend)
		c.LastAppend = max(c.LastAppend, sp.LastAppend)
		if sp.Start <= covered {
			covered = sp.End
		}
	}
	c.Bytes = max(c.Bytes, 1)
	if covered < run.End { // A file is missing, and no search may pass over it.
		c.MaxTimestamp = math.MaxInt64
		c.LastAppend = p.AppendTime
	}
	return c
}

// rewrittenEnd returns the offset from which all batches are as they were appended.
func (p *partition) rewrittenEnd() int64 {
	if n := len(p.compaction.Rewritten); n > 0 {
		return max(p.moves.Rewritten, p.compaction.Rewritten[n-1].End)
	}
	return p.moves.Rewritten
}

const (
	// maxClosedRanges is the number of ranges in other shards above which the leader merges some into its own files.
	maxClosedRanges = 32
	// mergedRanges is the least number of ranges in one merge.
	mergedRanges = 8
)

// planMerge returns the offsets of the smallest adjacent ranges of a partition that has too many. A range that has been
// merged is large, so each record is copied only a few times in thousands of moves.
func (s *state) planMerge(p *partition) (best Range) {
	if len(p.moves.Elsewhere) <= maxClosedRanges {
		return Range{}
	}
	chain := s.chain(p)
	least := int64(math.MaxInt64)
	for first := range chain {
		// The result must not touch another range of this log, or the list of rewritten ranges would grow with each merge.
		end := first + mergedRanges
		for end < len(chain) && chain[end].Shard == s.shard {
			end++
		}
		if end >= len(chain) || first > 0 && chain[first-1].Shard == s.shard { // The last range may still grow.
			continue
		}
		var size int64
		for _, c := range chain[first:end] {
			size += c.Bytes
		}
		if size < least {
			least = size
			best = Range{chain[first].Start, chain[end-1].End}
		}
	}
	return best
}
