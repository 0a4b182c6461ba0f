package streamlog

import (
	"cmp"
	"maps"
	"slices"
	"strings"
)

// rewritePlan is one step of reclaiming disk space or index memory.
type rewritePlan struct {
	// sealActive means that the active extent is worth rewriting, and must be sealed first.
	sealActive bool
	// inputs are the files to replace.
	inputs []string
	// spans are the inputs' remaining spans, by partition and offset. Start excludes deleted records.
	spans []span
}

// mergeWidth is the number of small or fragmented files that are merged at once.
const mergeWidth = 16

// usage is the part of a file that partitions still refer to.
type usage struct {
	bytes, lastAppend int64
	spans, partitions int
	// last is the partition of the latest span that was counted.
	last *partition
}

// usage also reports whether any partition has offsets that no span covers.
func (s *state) usage() (live map[*file]usage, gaps bool) {
	live = map[*file]usage{}
	for p := range s.allPartitions() {
		next := p.Start
		for i := range p.spans {
			sp := &p.spans[i]
			u := live[sp.file]
			if u.last != p {
				u.partitions++
			}
			live[sp.file] = usage{u.bytes + sp.bytesFrom(p.Start), max(u.lastAppend, sp.LastAppend), u.spans + 1, u.partitions, p}
			gaps = gaps || sp.Start > next
			next = sp.End
		}
		gaps = gaps || next < p.End
	}
	return live, gaps
}

// postponeCorrupt excludes the corrupt ones of some files from rewriting, until more of their records are deleted.
func (s *state) postponeCorrupt(names []string) {
	live, _ := s.usage()
	for _, name := range names {
		if f := s.sealed[name]; f != nil && f.corrupt {
			f.postponed = live[f].bytes
		}
	}
}

// planRewrite chooses, in this order: files without records; files that are more than half waste; small files; if the
// index is crowded, extents with many spans; and objects that are more than three quarters waste. If space is short or
// a file is corrupt, any waste on the disk is enough. The plan copies at most room bytes of records.
func (s *state) planRewrite(extentSize, room int64, crowded, short bool) rewritePlan {
	live, gaps := s.usage()
	wasteful := func(f *file) bool {
		deleted := f.recordBytes - live[f].bytes
		return 2*deleted > f.recordBytes || (short || f.corrupt) && deleted > 0
	}
	var empty []string
	var sparse, small, fragmented, offloaded []*file
	for _, name := range slices.Sorted(maps.Keys(s.sealed)) {
		f := s.sealed[name]
		u := live[f]
		extent := strings.HasSuffix(name, extentSuffix)
		switch {
		case u.spans == 0 && !(f.unlisted && gaps):
			empty = append(empty, name)
		case f.unlisted || f.corrupt && f.postponed == u.bytes || u.bytes > room:
		case f.Object != "":
			if 4*u.bytes < f.recordBytes || f.corrupt && wasteful(f) {
				offloaded = append(offloaded, f)
			}
		case wasteful(f) || extent && 2*u.bytes < f.Size: // an extent also has commands and a snapshot
			sparse = append(sparse, f)
		case f.Size < extentSize/mergeWidth:
			small = append(small, f)
		case crowded && extent && u.spans >= mergeWidth:
			fragmented = append(fragmented, f)
		}
	}
	// fitting returns the names of the first file, and of those after it that fit within a limit.
	fitting := func(files []*file, limit int64) (names []string) {
		for i, f := range files {
			limit -= live[f].bytes
			if limit >= 0 || i == 0 {
				names = append(names, f.Name)
			}
		}
		slices.Sort(names)
		return names
	}
	plan := rewritePlan{sealActive: wasteful(s.active) || short && s.active.Size > 2*s.active.recordBytes+extentSize/mergeWidth}
	switch {
	case len(empty) > 0:
		return rewritePlan{inputs: empty}
	case len(sparse) > 0:
		slices.SortStableFunc(sparse, func(a, b *file) int { return cmp.Compare(b.Size-live[b].bytes, a.Size-live[a].bytes) })
		plan.inputs = fitting(sparse, min(room, extentSize))
	case len(small) >= mergeWidth && room >= extentSize:
		plan.inputs = fitting(small[:mergeWidth], room)
	case len(fragmented) >= mergeWidth && room >= 4*extentSize:
		plan.inputs = fitting(fragmented[:mergeWidth], room)
	case len(offloaded) > 0 && !short:
		plan.inputs = fitting(offloaded, min(room, extentSize))
	default:
		return plan
	}
	plan.spans = s.spansIn(plan.inputs)
	return plan
}

// spansIn returns the remaining spans of the files with the given sorted names.
func (s *state) spansIn(names []string) (spans []span) {
	for p := range s.allPartitions() {
		for _, sp := range p.spans {
			if _, found := slices.BinarySearch(names, sp.file.Name); found {
				sp.Start = max(sp.Start, p.Start)
				spans = append(spans, sp)
			}
		}
	}
	return spans
}
