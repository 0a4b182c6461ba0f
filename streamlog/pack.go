package streamlog

import (
	"slices"
	"sort"
)

// Packs keep the index out of memory. A pack is a sealed file that lists the spans of some other files, its members, by
// partition and offset. In memory, one reference replaces each run of those spans. It is a span without a file, which has
// the totals of the run and the id of the pack. A run can include earlier references, so each partition has a tree:
//
//	memory    [ reference to pack 9 ][ reference to pack 12 ][ span ][ span ]
//	pack 9    [ reference to pack 3 ][ reference to pack 6 ][ span ][ span ]
//	pack 3    [ span ][ span ][ span ]
//
// Offloaded members are archived: they leave the state and lose their index files, and only their pack lists them. The pack
// is then offloaded too. Merging the files in further levels would also reduce the spans, but would copy every record again
// for each level, through the bucket.
//
// Invariants:
//
//  1. A reference has offsets and no position, so a pack can be rewritten without changing those that refer to it.
//  2. A reference leads to a pack with a lower id than the pack that contains it.
//  3. The offsets in a pack are live unless they are deleted, are in another shard, or were compacted into a file with a
//     number above its id. Whether a member is needed therefore follows from its pack and the state alone.
//  4. A reference in memory covers no compacted offset. One in a pack may, and counts only within the range of its parent.
//  5. The spans of a pack are never merged, so the live part of a span never crosses the end of a reference.

// packChange is the part of a swap, or of a snapshot, that concerns packs.
type packChange struct {
	// Members names the files that join the pack with the ID, and Archived those that leave the state.
	ID       uint64   `msgpack:"id,omitempty"`
	Members  []string `msgpack:"members,omitempty"`
	Archived []string `msgpack:"archived,omitempty"`
	// Released maps the names of archived files that are no longer needed to their objects.
	Released map[string]string `msgpack:"released,omitempty"`
	// References replace the spans that they overlap.
	References encodedSpans `msgpack:"references,omitempty"`
	// Garbage is added to that of the packs.
	Garbage garbage `msgpack:"garbage,omitempty"`
}

// garbage estimates, by the ids of packs, the bytes that have been deleted since their last review. It only schedules the
// reviews, and never decides what is deleted.
type garbage map[uint64]int64

func (s *span) isReference() bool { return s.pack != 0 || s.remote }
func (s *span) exists() bool      { return s.file != nil || s.isReference() }
func (s *span) offsets() Range    { return Range{s.Start, s.End} }

// narrowed limits a reference to some offsets. Its totals are then only bounds.
func (s span) narrowed(to Range) span {
	s.Start = max(s.Start, to.Start)
	s.End = min(s.End, to.End)
	return s
}

// referenceTo returns the reference to a run of spans in a pack.
func referenceTo(pack uint64, run []span) span {
	first := &run[0]
	last := &run[len(run)-1]
	out := span{pack: pack, spanInfo: spanInfo{Partition: first.Partition, Start: first.Start, End: last.End,
		MaxTimestamp: first.MaxTimestamp, FirstAppend: first.FirstAppend, LastAppend: last.LastAppend}}
	for i := range run {
		out.Bytes += run[i].Bytes
		out.MaxTimestamp = max(out.MaxTimestamp, run[i].MaxTimestamp)
		out.depth = max(out.depth, run[i].depth+1)
	}
	return out
}

// overlapping returns the bounds of those of some sorted spans that overlap a range.
func overlapping(spans []span, r Range) (from, to int) {
	from = sort.Search(len(spans), func(i int) bool { return spans[i].End > r.Start })
	to = from
	for to < len(spans) && spans[to].Start < r.End {
		to++
	}
	return from, to
}

// replaceSpans keeps the total of the spans, which excludes references.
func (s *state) replaceSpans(p *partition, from, to int, with ...span) {
	s.spans += countDirect(with) - countDirect(p.spans[from:to])
	p.spans = slices.Replace(p.spans, from, to, with...)
	if cap(p.spans) > 2*len(p.spans)+2 {
		p.spans = append([]span(nil), p.spans...)
	}
}

func countDirect(spans []span) (n int) {
	for i := range spans {
		if !spans[i].isReference() {
			n++
		}
	}
	return n
}

// dropSpans removes spans whose batches are no longer needed.
func (s *state) dropSpans(p *partition, from, to int) {
	for i := from; i < to; i++ {
		s.addGarbage(p.spans[i].pack, p.spans[i].Bytes)
	}
	s.replaceSpans(p, from, to)
}

func (s *state) addGarbage(pack uint64, bytes int64) {
	if total := s.garbage[pack] + bytes; total > 0 && s.packs[pack] != nil {
		s.garbage[pack] = total
	} else {
		delete(s.garbage, pack)
	}
}

func (s *state) changePacks(c *packChange) {
	for _, name := range c.Members {
		if f := s.sealed[name]; f != nil {
			f.MemberOf = c.ID
		}
	}
	for _, name := range c.Archived {
		if f := s.sealed[name]; f != nil {
			s.forgetFile(f)
		}
	}
	for name, object := range c.Released {
		s.unreferenced[object] = true
		delete(s.damaged, name)
	}
	for pack, bytes := range c.Garbage {
		s.addGarbage(pack, bytes)
	}
	_ = c.References.each(nil, func(reference *span) { // decoding the command has validated them
		p := s.partition(reference.Partition)
		if p == nil {
			s.addGarbage(reference.pack, reference.Bytes)
			return
		}
		s.eachLocalPart(p, *reference, func(part span) {
			from, to := overlapping(p.spans, part.offsets())
			s.replaceSpans(p, from, to, part)
		})
	})
}

// snapshotPacks returns nil for a log without packs, which earlier releases can therefore open.
func (s *state) snapshotPacks() *packChange {
	if len(s.packs) == 0 {
		return nil
	}
	var references spanEncoder
	for p := range s.allPartitions() {
		for i := range p.spans {
			if p.spans[i].pack != 0 {
				references.add(&p.spans[i], 0)
			}
		}
	}
	return &packChange{References: references.data, Garbage: s.garbage}
}

// isLive reports whether a partition still needs a pack for any of some offsets.
func (s *state) isLive(pack uint64, id partitionID, offsets Range) bool {
	p := s.partition(id)
	return p != nil && !p.firstCurrent(pack, Range{max(offsets.Start, p.Start), offsets.End}).isEmpty()
}

// member returns the state's record of a file from a directory, if it has one.
func (s *state) member(listed *file) *file {
	if f := s.sealed[listed.Name]; f != nil {
		f.recordBytes = listed.recordBytes
		return f
	}
	if f := s.damaged[listed.Name]; f != nil {
		return f
	}
	return listed
}

// isCurrent reports whether a new lookup could lead to a file.
func (s *state) isCurrent(f *file) bool {
	return s.active == f || s.sealed[f.Name] == f || s.damaged[f.Name] == f || f.listedIn != nil && s.isCurrent(f.listedIn)
}

// maxDamaged is the number of archived files whose corruption is remembered.
const maxDamaged = 10_000

func (s *state) markCorrupt(f *file) {
	f.corrupt = true
	if f.listedIn != nil && s.isCurrent(f) && s.member(f) == f && len(s.damaged) < maxDamaged {
		s.damaged[f.Name] = f
	}
}
