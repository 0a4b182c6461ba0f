package rows

import (
	"fmt"
	"hash/crc32"
	"slices"

	"github.com/weirflow/weir/state"
)

const (
	// A step of a sweep examines minSweep entries, and sweepPerRelease for each row that has died since the last one, so
	// that it keeps ahead of the garbage.
	minSweep, maxSweep = 64, 16 << 10
	sweepPerRelease    = 4
	// manySmallSegments is the number of undersized segments from which they are rewritten. Each restore leaves one.
	manySmallSegments = 64

	// Files below smallFile bytes are concatenated, mergeWidth or more at a time.
	smallFile  = 2 << 20
	mergeWidth = 8
)

// rewriteStep moves some rows out of the segments that are being rewritten, and reports whether there is more to do.
//
// It goes through the index and not through the files, so that records need no keys, each page is modified once, and the
// rows of a key end up together. A checkpoint may come at any point, because a segment stays until no entry refers to it.
func (t *Table) rewriteStep() (more bool) {
	l := t.log
	budget := min(minSweep+sweepPerRelease*l.released, maxSweep)
	l.released = 0
	if t.Empty() && len(l.segments) > 0 && l.segments[0] != l.current { // Only other tasks have rows in it.
		l.remove(l.segments[0])
		return true
	}
	more = t.sweep != nil
	if !more {
		if l.unexamined < l.minSegment || !l.doom(int64(t.pages.Len())*smallLeaf) {
			return false
		}
		t.sweep = t.Cursor()
		more = t.sweep.start(t.groups.First, 0, true)
	}
	for ; more && budget > 0; budget-- {
		t.sweep.moveIfDoomed()
		more = t.sweep.Next()
	}
	l.released = 0
	if !more {
		t.sweep = nil
		l.removeDoomed()
	}
	return true
}

func (c *Cursor) moveIfDoomed() {
	if !c.exists() {
		return
	}
	p, ok := c.value().position()
	if !ok {
		return
	}
	if s := c.t.log.find(c.group, p); s != nil && s.doomed {
		c.setRow(c.t.log.read(c.group, p, false), c.value().counts())
	}
}

// doom chooses the segments to rewrite, and returns false if that would free too little to pay for a sweep of the index.
func (l *Log) doom(indexBytes int64) bool {
	l.unexamined = 0
	if l.current != nil && l.current.size >= l.segmentSize() { // The table has shrunk.
		l.endSegment()
	}
	halfDead := func(s *segment) bool { return s != l.current && 2*s.own() < s.Total }
	undersized := func(s *segment) bool { return s != l.current && s.size < l.segmentSize()/4 }
	var total, garbage, small int64
	for _, s := range l.segments {
		total += s.Total
		if halfDead(s) {
			garbage += s.Total - s.own()
		}
		if undersized(s) {
			small++
		}
	}
	if garbage <= max(total/3, indexBytes) && small < manySmallSegments {
		return false
	}
	for _, s := range l.segments {
		s.doomed = halfDead(s) || small >= manySmallSegments && undersized(s)
	}
	return true
}

// removeDoomed deletes the segments that a sweep has left, which have only the rows of other tasks.
func (l *Log) removeDoomed() {
	for _, s := range slices.Clone(l.segments) {
		if s.doomed {
			l.remove(s)
		}
	}
}

// merge is a concatenation of adjacent files of a segment that is in progress.
type merge struct {
	segment          *segment
	first, next, end int // indexes of the segment's files
	to               *file
	sum              uint32 // of what has been copied of the next file
}

// mergeStep copies a part of a small file, and reports whether there is more to do.
func (l *Log) mergeStep() (more bool) {
	if l.merge == nil && !l.startMerge() {
		return false
	}
	m := l.merge
	buffer := transfers.Get().(*[transferSize]byte)
	defer transfers.Put(buffer)
	from := m.segment.files[m.next]
	offset := m.to.start + m.to.Size - from.start
	data := buffer[:min(transferSize, from.Size-offset)]
	if !l.dir.read(from, data, offset) {
		return false
	}
	m.sum = crc32.Update(m.sum, castagnoli(), data)
	m.to.write(data)
	if offset+int64(len(data)) < from.Size {
		return true
	}
	if m.sum != from.CRC32C {
		l.fail(from.wrap(fmt.Errorf("%w: its checksum is wrong", state.ErrCorrupt)))
		return false
	}
	m.sum = 0
	m.next++
	if m.next == m.end {
		m.to.finish()
		for _, f := range m.segment.files[m.first:m.end] {
			f.discard()
		}
		m.segment.files = slices.Replace(m.segment.files, m.first, m.end, m.to)
		l.merge = nil
	}
	return true
}

func (l *Log) startMerge() bool {
	if !l.fragmented {
		return false
	}
	for _, s := range l.segments {
		if first, end := s.mergeable(); first < end && !s.doomed {
			l.merge = &merge{segment: s, first: first, next: first, end: end, to: l.dir.create(s.files[first].start)}
			return true
		}
	}
	l.fragmented = false
	return false
}

// mergeable returns a range of small files to concatenate, which may be empty. While the segment grows, a file waits until
// four times its size follows it, so that a byte is copied only a logarithmic number of times.
func (s *segment) mergeable() (first, end int) {
	for ; first < len(s.files); first++ {
		end = max(end, first)
		for end < len(s.files) && s.files[end].Size < smallFile && s.files[end].out == nil {
			end++
		}
		if s != s.log.current && end-first >= mergeWidth/2 {
			return first, end
		}
		if end-first >= mergeWidth && s.files[end-1].start+s.files[end-1].Size-s.files[first+1].start >= 4*s.files[first].Size {
			return first, end
		}
	}
	return 0, 0
}
