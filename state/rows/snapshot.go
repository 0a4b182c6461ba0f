package rows

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/state"
)

// Segment describes a segment in a snapshot. Its contents are those of its files, in order.
type Segment struct {
	Usage Usage  `msgpack:"usage"`
	Files []File `msgpack:"files"`
}

// Snapshot is the segments of a table at a barrier. It may be used from any goroutine.
type Snapshot struct{ log Log }

// Snapshot writes the rows that are only in memory, and finishes the files. They stay until Release.
func (l *Log) Snapshot() *Snapshot {
	if l.current != nil && l.current.Live == 0 {
		l.endSegment()
	}
	l.writeDownTo(0)
	l.fragmented = true
	z := &Snapshot{Log{dir: l.dir}}
	for _, s := range l.segments {
		s.files[len(s.files)-1].finish()
		z.log.add(&segment{Usage: s.Usage, size: s.size, written: s.size, files: slices.Clone(s.files)})
	}
	z.Retain()
	return z
}

// Retain makes the files stay until a further call of Release.
func (z *Snapshot) Retain() {
	for _, s := range z.log.segments {
		for _, f := range s.files {
			f.refs.Add(1)
		}
	}
}

// Release removes the files that nothing else refers to.
func (z *Snapshot) Release() {
	for _, s := range z.log.segments {
		for _, f := range s.files {
			f.release()
		}
	}
}

// Segments describes the segments.
func (z *Snapshot) Segments() []Segment {
	all := make([]Segment, len(z.log.segments))
	for i, s := range z.log.segments {
		all[i].Usage = s.Usage
		for _, f := range s.files {
			all[i].Files = append(all[i].Files, f.File)
		}
	}
	return all
}

// Restore adds a segment of a snapshot if it has rows of the task's key groups. It calls fetch for each of its files, with
// the name that the file must get in the directory.
func (l *Log) Restore(from Segment, fetch func(f File, as string)) error {
	u := from.Usage
	if len(from.Files) == 0 || slices.ContainsFunc(from.Files, func(f File) bool { return f.Size <= 0 }) {
		return fmt.Errorf("%w: segment %d has no row file, or an empty one", state.ErrCorrupt, u.Slot)
	}
	s := &segment{Usage: u}
	s.First = max(u.First, l.groups.First)
	s.End = min(u.End, l.groups.End)
	if s.First >= s.End {
		return nil
	}
	s.Foreign += u.own() - u.own()*int64(s.End-s.First)/int64(u.End-u.First)
	for _, stored := range from.Files {
		f := l.dir.newFile(s.size)
		f.Size = stored.Size
		f.CRC32C = stored.CRC32C
		s.files = append(s.files, f)
		s.size += f.Size
		fetch(stored, f.Name)
	}
	s.written = s.size
	l.add(s)
	return nil
}

// Pages returns the stored value of a page of the index, or nil if there is none. The caller may keep it.
type Pages func(g flow.KeyGroup, key []byte) ([]byte, error)

// Reader reads a snapshot as the entries of a map state. It belongs to one goroutine.
type Reader struct {
	table Table
	err   error
}

// NewReader returns a reader for the snapshot, and for the index at the same barrier, that opens a limited number of files.
func (z *Snapshot) NewReader(maxParallelism, openFiles int, pages Pages) *Reader {
	r := &Reader{}
	fail := func(err error) { r.err = cmp.Or(r.err, err) }
	t := &r.table
	t.log = &Log{dir: NewDirectory(z.log.dir.fs, z.log.dir.path, fail), slots: z.log.slots}
	t.log.dir.Limit(0, openFiles) // Caching a block would modify a segment that other readers share.
	t.own = t.Cursor()
	t.owners = ownersOf(maxParallelism)
	t.stored = func(g flow.KeyGroup, number uint64) (page []byte) {
		stored, err := pages(g, codecs().number.Append(codecs().number.Append(nil, &t.owners[g]), &number))
		if stored != nil {
			_, err = codecs().page.Decode(stored, &page)
		} else if err == nil && number != rootNumber {
			err = fmt.Errorf("%w: page %d of the index of key group %d is missing", state.ErrCorrupt, number, g)
		}
		fail(err)
		if len(page) == 0 {
			return emptyLeaf
		}
		return page
	}
	return r
}

// Each is that of [state.View], with two differences: prefix and from must consist of whole values, and the entries are
// in the order of the index.
func (r *Reader) Each(g flow.KeyGroup, prefix, from []byte, f func(key, value []byte) bool) error {
	err := r.table.each(g, prefix, from, func(key, value []byte) bool { return r.err == nil && f(key, value) })
	return cmp.Or(r.err, err)
}

// Table returns a key group as a table that supports the reading methods of cursors.
func (r *Reader) Table(g flow.KeyGroup) *Table {
	r.table.groups = flow.KeyGroupRange{First: g, End: g + 1}
	return &r.table
}

// Err returns the first error of reading.
func (r *Reader) Err() error { return r.err }

// Close closes the files.
func (r *Reader) Close() { r.table.log.dir.Close() }
