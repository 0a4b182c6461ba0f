package streamlog

import (
	"fmt"
	"io"
	"math"
	"sort"
	"unsafe"

	"github.com/weirflow/weir/streamlog/journal"
)

func (r *Reader) readDirectory(pack *file) (*packDirectory, error) {
	key := cacheKey{file: pack.Name}
	if d := r.log.directories.get(key); d != nil {
		return d, nil
	}
	c, err := r.readLastCommand(pack)
	if err != nil {
		return nil, err
	}
	d := c.Directory
	size := cap(d.Pages) * int(unsafe.Sizeof(packPage{}))
	for _, m := range d.Members {
		info := fileInfo{Name: m.Name, Seal: m.Seal, Size: m.Size, Object: m.Object, MemberOf: pack.Pack.ID}
		d.files = append(d.files, &file{fileInfo: info, recordBytes: m.RecordBytes, listedIn: pack})
		size += int(unsafe.Sizeof(file{})) + cacheOverhead + len(m.Object)
	}
	d.Members = nil
	r.log.directories.put(key, d, size)
	return d, nil
}

func (r *Reader) readPage(pack *file, page packPage) (encodedSpans, error) {
	data := make([]byte, page.Size)
	return data, r.use(pack, func(handle io.ReaderAt) error {
		err := journal.ReadAt(handle, data, int64(page.Position))
		if err == nil && journal.Checksum(data) != page.Checksum {
			err = fmt.Errorf("%w: checksum mismatch in the page at byte %d", ErrCorrupt, page.Position)
		}
		return err
	})
}

func (r *Reader) cachedPage(pack *file, page packPage) (encodedSpans, error) {
	key := cacheKey{pack.Name, int64(page.Position), int64(page.Size)}
	if data := r.log.indexes.get(key); data != nil {
		return data, nil
	}
	data, err := r.readPage(pack, page)
	if err == nil {
		r.log.indexes.put(key, data, len(data))
	}
	return data, err
}

const allPages = math.MaxInt

// lookUp returns the spans that overlap a reference, from up to a number of pages. Those that are not live may be missing.
func (r *Reader) lookUp(reference span, maxPages int) (found []span, _ error) {
	var pack *file
	r.log.inspect(func(s *state) { pack = s.packs[reference.pack] })
	if pack == nil {
		return nil, nil
	}
	defer func(sparse bool) { r.sparse = sparse }(r.sparse)
	r.sparse = !r.background // maintenance visits the partitions in the order of the pack
	d, err := r.readDirectory(pack)
	if err != nil {
		return nil, err
	}
	id := reference.Partition
	pages := d.Pages[sort.Search(len(d.Pages), func(i int) bool { return d.Pages[i].compare(id, reference.Start) > 0 }):]
	for _, page := range pages[:min(maxPages, len(pages))] {
		data, err := r.cachedPage(pack, page)
		if err == nil {
			err = data.each(d.files, func(s *span) {
				if s.Partition == id && s.Start < reference.End && s.End > reference.Start {
					found = append(found, *s)
				}
			})
		}
		if err != nil {
			return nil, err
		}
		if page.compare(id, reference.End) >= 0 {
			break
		}
	}
	r.log.inspect(func(s *state) {
		for i := range found {
			if f := found[i].file; f != nil {
				found[i].file = s.member(f)
			}
		}
		if p := s.partition(id); p != nil && p.moves.hasMoved() {
			found = p.clipToCurrent(reference, found)
		}
	})
	return found, nil
}

// clipToCurrent removes from the spans of a reference what other shards have taken over since their pack was written.
func (p *partition) clipToCurrent(reference span, spans []span) (current []span) {
	for _, s := range spans {
		if s.isReference() {
			current = append(current, s)
			continue
		}
		for run := p.firstCurrent(reference.pack, s.offsets()); !run.isEmpty(); run = p.firstCurrent(reference.pack, Range{run.End, s.End}) {
			if !run.intersect(reference.offsets()).isEmpty() {
				current = append(current, s.clipped(run))
			}
		}
	}
	return current
}

// expand is like lookUp for offsets that were live. It returns at least one span, and no gap. The error is errReplaced
// if some of the offsets have been deleted or compacted meanwhile.
func (r *Reader) expand(reference span, maxPages int) ([]span, error) {
	found, err := r.lookUp(reference, maxPages)
	if err != nil {
		return nil, err
	}
	next := reference.Start
	n := 0
	for ; n < len(found) && found[n].Start <= next; n++ {
		next = found[n].End
	}
	if n > 0 && (next >= reference.End || maxPages != allPages) {
		return found[:n], nil
	}
	err = errReplaced
	r.log.inspect(func(s *state) {
		if s.isLive(reference.pack, reference.Partition, Range{next, next + 1}) {
			err = fmt.Errorf("%w: pack %d of the index does not list offset %d", ErrCorrupt, reference.pack, next)
		}
	})
	return nil, err
}

// children returns the spans of a reference from the partition's start on. The totals of the first may include earlier offsets.
func (r *Reader) children(reference span, start int64) ([]span, error) {
	reference.Start = max(reference.Start, start)
	if reference.remote {
		return r.expandRemote(reference)
	}
	all, err := r.expand(reference, allPages)
	if err != nil {
		return nil, err
	}
	if first := &all[0]; first.isReference() {
		first.Start = max(first.Start, reference.Start)
	}
	if last := &all[len(all)-1]; last.isReference() && last.End > reference.End {
		if *last, err = r.clip(*last, reference.offsets()); err != nil {
			return nil, err
		}
	}
	return all, nil
}

// clip limits a reference to some live offsets, and computes its new totals.
func (r *Reader) clip(reference span, to Range) (span, error) {
	reference = reference.narrowed(to)
	all, err := r.expand(reference, allPages)
	for i := 0; i < len(all) && err == nil; i++ {
		switch s := &all[i]; {
		case !s.isReference():
			s.Bytes = max(s.bytesFrom(reference.Start), 1)
		case s.Start < reference.Start || s.End > reference.End:
			*s, err = r.clip(*s, reference.offsets())
		}
	}
	if err != nil {
		return span{}, err
	}
	return referenceTo(reference.pack, all).narrowed(reference.offsets()), nil
}

// referenceCuts collects what remains of references that lose some of their offsets, and the garbage that this leaves.
type referenceCuts struct {
	remains spanEncoder
	garbage garbage
}

// cut removes offsets from a reference, which must keep some. After an error, it has added nothing but garbage.
func (c *referenceCuts) cut(r *Reader, reference span, removed Range) error {
	var remains []span
	for _, part := range []Range{{reference.Start, removed.Start}, {removed.End, reference.End}} {
		if part.Start >= part.End {
			continue
		}
		rest, err := r.clip(reference, part)
		if err != nil {
			return err
		}
		remains = append(remains, rest)
	}
	if err := c.countGarbage(r, reference, removed); err != nil {
		return err
	}
	for i := range remains {
		c.remains.add(&remains[i], 0)
	}
	return nil
}

// countGarbage follows only the edges of a range. A review passes the garbage of whole references on to their packs.
func (c *referenceCuts) countGarbage(r *Reader, reference span, removed Range) error {
	if c.garbage == nil {
		c.garbage = garbage{}
	}
	within := reference.narrowed(removed)
	all, err := r.lookUp(within, allPages)
	for i := 0; i < len(all) && err == nil; i++ {
		s := all[i]
		if !s.isReference() || s.Start >= within.Start && s.End <= within.End {
			c.garbage[reference.pack] += max(s.bytesFrom(within.Start)-s.bytesFrom(min(within.End, s.End)), 1)
			continue
		}
		s = s.narrowed(reference.offsets())
		if s.End <= removed.End {
			c.garbage[reference.pack]++ // earlier cuts may have removed the rest
		}
		err = c.countGarbage(r, s, removed)
	}
	return err
}

// change returns nil if nothing has been cut.
func (c *referenceCuts) change() *packChange {
	if len(c.remains.data)+len(c.garbage) == 0 {
		return nil
	}
	return &packChange{References: c.remains.data, Garbage: c.garbage}
}

// descend returns the next span of a reference that the cursor must visit. If it returns none, the cursor has advanced.
func (c *cursor) descend(reference span) (span, error) {
	if reference.remote {
		return c.descendRemote(reference)
	}
	reference.Start = c.offset
	all, err := c.expand(reference, 1)
	for _, s := range all {
		switch {
		case !c.passes(s.MaxTimestamp, s.LastAppend):
			c.offset = min(s.End, reference.End)
		case s.isReference():
			return c.descend(s.narrowed(reference.offsets()))
		default:
			return s, nil
		}
	}
	return span{}, err
}
