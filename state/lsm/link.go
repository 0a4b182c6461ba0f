package lsm

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/atomicfs"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/state"
)

// Snapshots are put together without a look at their entries. Their key groups are
// disjoint, so their tables do not overlap, and may stand beside each other in the levels
// in which they are: a list of tables is written that has those of all, under new numbers,
// and Pebble opens it. What other tasks get of a table at the border is cut off by Excise,
// which makes a piece of the table and leaves its file alone.
const (
	listName     = "MANIFEST-000001"
	logName      = "000002.log"
	listMarker   = "manifest"
	formatMarker = "format-version"
)

// link puts those snapshots together of which that can be done, and opens the database
// made of them. It returns which they are.
func (s *Store) link(ctx context.Context, all []*source) ([]*source, error) {
	u := union{own: s.opts.KeyGroups}
	var linked []*source
	var size uint64
	for _, src := range all {
		if !s.alone(src, all) {
			continue
		}
		var err error
		if src.list, err = s.readTables(ctx, src); err != nil {
			if errors.Is(err, errUnknown) {
				continue
			}
			return nil, err
		}
		if n, ok := s.reduce(src); ok && u.add(src, s.taken(src)) {
			linked = append(linked, src)
			size += n + src.meta.changelogBytes()
		}
	}
	if len(linked) == 0 || int64(size) < s.env.opts.LinkFrom {
		return nil, nil
	}
	l, files := s.join(linked)
	if err := s.fetch(ctx, files); err != nil {
		return nil, err
	}
	if err := s.writeTables(l); err != nil {
		return nil, err
	}
	if err := s.openFetched(); err != nil {
		return nil, err
	}
	s.states = u.states
	s.nextID = u.nextID
	if err := s.cutOff(ctx, linked); err != nil {
		return nil, err
	}
	for _, src := range linked {
		if err := s.replay(ctx, s.db, src.from, src.meta); err != nil {
			return nil, err
		}
	}
	return linked, nil
}

// alone reports that a snapshot is taken with all its states, and that no other holds
// any of its key groups.
func (s *Store) alone(src *source, all []*source) bool {
	if src.meta == nil || !src.whole() || s.taken(src).Len() == 0 {
		return false
	}
	g := src.meta.KeyGroups
	for _, other := range all {
		if other == src {
			continue
		}
		if other.meta == nil { // what it holds only reading it shows
			return false
		}
		if o := other.meta.KeyGroups; max(o.First, g.First) < min(o.End, g.End) {
			return false
		}
	}
	return true
}

// readTables reads the list of a snapshot's tables.
func (s *Store) readTables(ctx context.Context, src *source) (*list, error) {
	for _, f := range src.meta.pebbleFiles() {
		if !strings.HasPrefix(f.Name, "MANIFEST-") {
			continue
		}
		path := s.fs.PathJoin(s.dirFrom, fmt.Sprintf("%d-tables", src.at))
		if err := s.fetch(ctx, []wanted{{from: src.from, file: f, path: path}}); err != nil {
			return nil, err
		}
		r, err := s.fs.Open(path)
		if err != nil {
			return nil, err
		}
		l, err := readList(r)
		return l, errors.Join(err, r.Close(), s.fs.Remove(path))
	}
	return nil, fmt.Errorf("%w: the list is missing", errUnknown)
}

// reduce leaves those tables in a snapshot's list that hold entries of the store's, and
// says how many bytes they are. It is not ok where a table has others than the snapshot's.
func (s *Store) reduce(src *source) (size uint64, ok bool) {
	mine := s.taken(src)
	for at, t := range src.list.all {
		if _, ok := t.in(src.meta.KeyGroups); !ok {
			return 0, false
		}
		if some, _ := t.in(mine); !some {
			delete(src.list.all, at)
			continue
		}
		size += t.size
	}
	return size, true
}

// join makes one list of those of some snapshots, and says which files it takes.
func (s *Store) join(linked []*source) (*list, []wanted) {
	to := &list{next: 3, files: map[uint64]int64{}, all: map[place]*listed{}}
	next := func() uint64 { to.next++; return to.next - 1 }
	var files []wanted
	for _, src := range linked {
		to.last = max(to.last, src.list.last)
		src.keep = map[uint64]uint64{}
		for _, at := range src.list.places() {
			t := *src.list.all[at]
			n, known := src.keep[t.file]
			if !known {
				n = next()
				src.keep[t.file] = n
				name, as := tableName(t.file), tableName(n)
				files = append(files, wanted{from: src.from, file: savedFile{Name: name}, path: s.fs.PathJoin(s.dirDB, as)})
				s.goesOn = append(s.goesOn, state.Linked{From: src.at, Name: name, As: as})
			}
			at.number = n
			if t.piece {
				to.files[n] = src.list.files[t.file]
				at.number = next()
			}
			t.file = n
			to.all[at] = &t
		}
	}
	return to, files
}

// tableName is Pebble's name of the file of a table.
func tableName(n uint64) string { return fmt.Sprintf("%06d.sst", n) }

// writeTables makes a database of the files that have been fetched.
func (s *Store) writeTables(l *list) error {
	f, err := s.fs.Create(s.fs.PathJoin(s.dirDB, listName), vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	if err := errors.Join(l.write(f), f.Close()); err != nil {
		return err
	}
	// Pebble writes a list of its own once it has found a log, be it an empty one, and takes a
	// list into a checkpoint only if it has written it.
	empty, err := s.fs.Create(s.fs.PathJoin(s.dirDB, logName), vfs.WriteCategoryUnspecified)
	if err == nil {
		err = empty.Close()
	}
	if err != nil {
		return err
	}
	for _, m := range [][2]string{{formatMarker, s.dbOpts.FormatMajorVersion.String()}, {listMarker, listName}} {
		marker, _, err := atomicfs.LocateMarker(s.fs, s.dirDB, m[0])
		if err != nil {
			return err
		}
		if err := errors.Join(marker.Move(m[1]), marker.Close()); err != nil {
			return err
		}
	}
	return nil
}

// cutOff takes away what is not the store's in the tables at its borders.
func (s *Store) cutOff(ctx context.Context, linked []*source) error {
	from, end := borders(s.opts.KeyGroups)
	var before, behind bool
	for _, src := range linked {
		for _, t := range src.list.all {
			first, last := t.bounds()
			before = before || bytes.Compare(first, from) < 0
			behind = behind || bytes.Compare(last, end) >= 0
		}
	}
	least, most := borders(flow.KeyGroupRange{End: flow.KeyGroup(s.opts.MaxParallelism)})
	excise := func(from, end []byte) error {
		return s.guarded(func() error { return s.db.Excise(ctx, pebble.KeyRange{Start: from, End: end}) })
	}
	var err error
	if before {
		err = excise(least, from)
	}
	if behind && err == nil {
		err = excise(end, most)
	}
	if err != nil {
		return damaged(err)
	}
	return nil
}

// union is the states of snapshots that are put together.
type union struct {
	own    flow.KeyGroupRange
	states []*held
	nextID uint16
}

// add adds those of a snapshot of which mine is taken, if it numbers its states as the
// others do, and if it is known how many entries are taken.
func (u *union) add(src *source, mine flow.KeyGroupRange) bool {
	m := src.meta
	for i := range m.States {
		st := &m.States[i]
		if st.Entries > 0 && st.Counts == nil && mine != m.KeyGroups {
			return false
		}
		for _, h := range u.states {
			same := sameState(h.stored.Descriptor, st.Descriptor)
			if same != (h.id == st.ID) || same && !h.stored.Schema.Holds(st.Schema) {
				return false
			}
		}
	}
	u.nextID = max(u.nextID, m.NextID)
	for i := range m.States {
		u.count(&m.States[i], mine, m.KeyGroups)
	}
	return true
}

// count adds what is taken of a state of a snapshot with the key groups of.
func (u *union) count(st *savedState, mine, of flow.KeyGroupRange) {
	var h *held
	for _, o := range u.states {
		if o.id == st.ID {
			h = o
		}
	}
	if h == nil {
		h = &held{id: st.ID, stored: st.Stored, counts: make([]int64, u.own.Len()), from: make([]int, u.own.Len())}
		u.states = append(u.states, h)
	}
	counts, ok := st.in(mine, of)
	if !ok {
		h.count += st.Entries
		if st.Entries > 0 {
			h.counts = nil
		}
		return
	}
	for i, n := range counts {
		h.count += n
		if h.counts != nil {
			h.counts[int(mine.First-u.own.First)+i] += n
		}
	}
}
