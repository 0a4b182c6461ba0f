package streamlog

import (
	"cmp"
	"slices"
	"strings"
)

// rewritePlan is one step of reclaiming disk space or index memory.
type rewritePlan struct {
	// sealActive means that the active extent is worth rewriting, and must be sealed first.
	sealActive bool
	// inputs are the files to replace.
	inputs []*file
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

// with adds a span of a partition.
func (u usage) with(p *partition, s *span) usage {
	if u.last != p {
		u.partitions++
	}
	return usage{u.bytes + s.bytesFrom(p.Start), max(u.lastAppend, s.LastAppend), u.spans + 1, u.partitions, p}
}

// usage covers the spans in memory. It also reports whether any partition has offsets that no span covers.
func (s *state) usage() (live map[*file]usage, gaps bool) {
	live = map[*file]usage{}
	for p := range s.allPartitions() {
		next := p.Start
		for i := range p.spans {
			sp := &p.spans[i]
			if !sp.isReference() {
				live[sp.file] = live[sp.file].with(p, sp)
			}
			gaps = gaps || sp.Start > next
			next = sp.End
		}
		gaps = gaps || next < p.End
	}
	return live, gaps
}

// postponeCorrupt excludes the corrupt ones of some files from rewriting, until more of their records are deleted.
func postponeCorrupt(files []*file, live map[*file]usage) {
	for _, f := range files {
		if f.corrupt {
			f.postponed = live[f].bytes
		}
	}
}

// rewriteLimits are the circumstances of a rewrite.
type rewriteLimits struct {
	// A rewrite copies at most room bytes of records, and at most step bytes to remove waste.
	extentSize, step, room int64
	// crowded means that spans should be merged, and short that disk space is needed.
	crowded, short bool
}

func (c rewriteLimits) isWasteful(f *file, u usage) bool {
	deleted := f.recordBytes - u.bytes
	return 2*deleted > f.recordBytes || (c.short || f.corrupt) && deleted > 0
}

// planRewrite considers the files that are not in packs. Those without records come first.
func (s *state) planRewrite(c rewriteLimits) rewritePlan {
	live, gaps := s.usage()
	var empty, used []*file
	for _, f := range s.sealed {
		switch {
		case !f.isResident():
		case live[f].spans == 0 && !(f.unlisted && gaps):
			empty = append(empty, f)
		default:
			used = append(used, f)
		}
	}
	if len(empty) > 0 {
		return rewritePlan{inputs: empty}
	}
	sortByName(used)
	inputs := chooseRewrite(used, live, c)
	sealActive := c.isWasteful(s.active, live[s.active]) || c.short && s.active.Size > 2*s.active.recordBytes+c.extentSize/mergeWidth
	return rewritePlan{sealActive, inputs, s.spansIn(inputs, live)}
}

// chooseRewrite chooses, in this order: files that are more than half waste; small files; if the index is crowded, extents
// with many spans; and objects that are more than three quarters waste. If space is short or a file is corrupt, any waste
// on the disk is enough.
func chooseRewrite(files []*file, live map[*file]usage, c rewriteLimits) []*file {
	var sparse, small, fragmented, offloaded []*file
	for _, f := range files {
		u := live[f]
		extent := strings.HasSuffix(f.Name, extentSuffix)
		switch {
		case u.spans == 0 || f.corrupt && f.postponed == u.bytes || u.bytes > c.room:
		case f.Object != "":
			if 4*u.bytes < f.recordBytes || f.corrupt && c.isWasteful(f, u) {
				offloaded = append(offloaded, f)
			}
		case c.isWasteful(f, u) || extent && 2*u.bytes < f.Size: // an extent also has commands and a snapshot
			sparse = append(sparse, f)
		case f.Size < c.extentSize/mergeWidth:
			small = append(small, f)
		case c.crowded && extent && u.spans >= mergeWidth:
			fragmented = append(fragmented, f)
		}
	}
	// fitting returns the first file, and those after it that fit within a limit.
	fitting := func(files []*file, limit int64) []*file {
		for i, f := range files {
			limit -= live[f].bytes
			if limit < 0 {
				return files[:max(i, 1)]
			}
		}
		return files
	}
	switch {
	case len(sparse) > 0:
		slices.SortStableFunc(sparse, func(a, b *file) int { return cmp.Compare(b.Size-live[b].bytes, a.Size-live[a].bytes) })
		return fitting(sparse, min(c.room, c.step))
	case len(small) >= mergeWidth && c.room >= c.extentSize:
		return fitting(small[:mergeWidth], c.room)
	case len(fragmented) >= mergeWidth && c.room >= 4*c.extentSize:
		return fitting(fragmented[:mergeWidth], c.room)
	case !c.short:
		return fitting(offloaded, min(c.room, c.step))
	}
	return nil
}

func sortByName(files []*file) {
	slices.SortFunc(files, func(a, b *file) int { return cmp.Compare(a.Name, b.Name) })
}

// sortByAge puts the members of packs first, because they have no usage.
func sortByAge(files []*file, live map[*file]usage) {
	slices.SortFunc(files, func(a, b *file) int {
		return cmp.Or(cmp.Compare(live[a].lastAppend, live[b].lastAppend), cmp.Compare(a.Name, b.Name))
	})
}

func fileSet(files []*file) map[*file]bool {
	set := map[*file]bool{}
	for _, f := range files {
		set[f] = true
	}
	return set
}

// spansIn returns the remaining spans of some files.
func (s *state) spansIn(files []*file, live map[*file]usage) []span {
	if len(files) == 0 {
		return nil
	}
	count := 0
	for _, f := range files {
		count += live[f].spans
	}
	spans := make([]span, 0, count)
	wanted := fileSet(files)
	for p := range s.allPartitions() {
		for _, sp := range p.spans {
			if wanted[sp.file] {
				sp.Start = max(sp.Start, p.Start)
				spans = append(spans, sp)
			}
		}
	}
	return spans
}
