package streamlog

import (
	"cmp"
	"math"
	"slices"
	"time"
)

// packLimits says when the oldest files are packed, and how.
type packLimits struct {
	// spans and files are the numbers above which two thirds of them are packed. They also bound a pack.
	spans, files int
	// references is the number that a partition keeps in memory for consecutive offsets.
	references int
	// pageSpans is the number of spans in a page.
	pageSpans int
}

// among returns the limits for one of several shards. Until it is packed, an offloaded file keeps an index file, and
// with replicated storage those of all shards must fit well into the 250,000 fragments of the catalog.
func (limits packLimits) among(shards int) packLimits {
	const filesOfAll, leastFiles = 64_000, 16
	limits.files = min(limits.files, max(filesOfAll/max(shards, 1), leastFiles))
	return limits
}

// filesToPack returns the files with the oldest records and their number of spans, if the limits are exceeded.
func (s *state) filesToPack(limits packLimits) (chosen map[*file]bool, spans int) {
	var files []*file
	for _, f := range s.sealed {
		if f.isResident() && !f.corrupt {
			files = append(files, f)
		}
	}
	if s.spans <= limits.spans && len(files) <= limits.files {
		return nil, 0
	}
	live, _ := s.usage()
	files = slices.DeleteFunc(files, func(f *file) bool { return live[f].spans == 0 })
	total := 0
	for _, f := range files {
		total += live[f].spans
	}
	if total <= limits.spans && len(files) <= limits.files {
		return nil, 0
	}
	sortByAge(files, live)
	chosen = map[*file]bool{}
	for i, f := range files {
		enough := total-spans <= limits.spans/3 && len(files)-i <= limits.files/3
		if enough || spans >= limits.spans || i >= limits.files {
			break
		}
		chosen[f] = true
		spans += live[f].spans
	}
	return chosen, spans
}

// planPack returns the contents of a new pack for some files, and the references that replace them.
func (s *state) planPack(id uint64, chosen map[*file]bool, spans, maxReferences int) ([]span, encodedSpans) {
	contents := make([]span, 0, spans+min(spans, s.partitions))
	var references spanEncoder
	for p := range s.allPartitions() {
		for rest := p.spans; len(rest) > 0; {
			n := packableRun(rest, chosen, p.compaction.Clean)
			if packed := absorb(rest[:n], maxReferences); len(packed) > 0 {
				contents = append(contents, packed...)
				references.add(new(referenceTo(id, packed)), 0)
			}
			rest = rest[max(n, 1):]
		}
	}
	return contents, references.data
}

// packableRun counts the first spans that one reference could replace. A run ends at the clean offset of compaction, which
// needs the sizes on both sides of it.
func packableRun(spans []span, chosen map[*file]bool, clean int64) int {
	for i := range spans {
		s := &spans[i]
		if s.pack == 0 && !chosen[s.file] {
			return i
		}
		if i > 0 && (spans[i-1].End != s.Start || spans[i-1].Start < clean && s.Start >= clean) {
			return i
		}
	}
	return len(spans)
}

// absorb returns the part of a run that moves to the new pack: its spans and, if too many references would remain, the
// shallowest ones beside them. With k references, trees of depth d then cover C(k+d, k) - 1 packs: 43,757 for 8 and 10.
func absorb(run []span, maxReferences int) []span {
	from := slices.IndexFunc(run, func(s span) bool { return !s.isReference() })
	if from < 0 {
		return nil
	}
	to := len(run)
	for run[to-1].isReference() {
		to--
	}
	for len(run)-(to-from) >= maxReferences {
		depth := int32(math.MaxInt32)
		if from > 0 {
			depth = run[from-1].depth
		}
		if to < len(run) {
			depth = min(depth, run[to].depth)
		}
		for from > 0 && run[from-1].depth <= depth {
			from--
		}
		for to < len(run) && run[to].depth <= depth {
			to++
		}
	}
	return run[from:to]
}

// memberCount counts the intact members of a pack that are not archived.
type memberCount struct{ local, offloaded int }

func (s *state) countMembers() map[uint64]memberCount {
	counts := map[uint64]memberCount{}
	for _, f := range s.sealed {
		if f.MemberOf == 0 || f.corrupt {
			continue
		}
		count := counts[f.MemberOf]
		if f.Object == "" {
			count.local++
		} else {
			count.offloaded++
		}
		counts[f.MemberOf] = count
	}
	return counts
}

// reviewPause is the minimum time between two reviews of a pack that are not urgent. A review reads the whole pack.
const reviewPause = 10 * time.Minute

// planReviews returns the packs whose review should free much or archive their members, and those that can wait.
func (s *state) planReviews(extentSize, now int64, short bool) (urgent, optional []*file) {
	members := s.countMembers()
	for id, f := range s.packs {
		deleted := s.garbage[id]
		rested := f.reviewed <= now-reviewPause.Milliseconds()
		switch count := members[id]; {
		case f.corrupt:
		case deleted > min(extentSize/2, f.Pack.Bytes/4), count.local == 0 && count.offloaded > 0,
			short && count.local > 0 && (deleted > 0 || rested):
			urgent = append(urgent, f)
		case rested && (deleted > 0 || f.scrubbed > f.reviewed):
			optional = append(optional, f)
		}
	}
	slices.SortFunc(urgent, func(a, b *file) int { // those on the disk come first, because the bucket may be unreachable
		return cmp.Or(cmp.Compare(len(a.Object), len(b.Object)), cmp.Compare(s.garbage[b.Pack.ID], s.garbage[a.Pack.ID]), cmp.Compare(a.Name, b.Name))
	})
	slices.SortFunc(optional, func(a, b *file) int { return cmp.Or(cmp.Compare(a.reviewed, b.reviewed), cmp.Compare(a.Name, b.Name)) })
	return urgent, optional
}
