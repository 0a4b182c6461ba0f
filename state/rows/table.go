package rows

import (
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/state"
)

// Table is a keyed state of rows. See the package comment.
type Table struct {
	index
	log    *Log
	groups flow.KeyGroupRange
	// form is an empty map state with the name and the types under which the table appears.
	form state.Resident
	own  *Cursor

	sweep   *Cursor // at the next entry to examine; nil unless segments are being rewritten
	sampled uint64  // the version at which the size of the pages was last estimated

	entry []byte
	value value
}

// unregistered is a store in which a state is created without becoming a part of it.
type unregistered struct{ state.Store }

func (unregistered) Register(state.Resident) error { return nil }

// Open declares a table in a store.
func Open(store state.Store, d state.Descriptor) (*Table, error) {
	pages, err := state.NewCells[uint64, uint64, []byte](unregistered{}, d)
	if err != nil {
		return nil, err
	}
	t := &Table{
		index:  index{pages: pages, owners: ownersOf(store.MaxParallelism())},
		log:    &Log{groups: store.KeyGroups(), minSegment: 2 * blockSize},
		groups: store.KeyGroups(),
		form:   formOf(d),
	}
	t.own = t.Cursor()
	return t, store.Register(Resident{t})
}

// Has reports whether a key has any entry. It reads no row.
func (t *Table) Has(k Key) bool { return t.own.Seek(k, "") }

// Clear deletes the entries of a key.
func (t *Table) Clear(k Key) {
	if t.own.Seek(k, "") {
		t.own.DeleteRest()
	}
}

// nextSlice moves to the first entry of a key group whose slice is not less than from, and returns that slice.
func (c *Cursor) nextSlice(g flow.KeyGroup, from int64) (slice int64, ok bool) {
	c.wanted = AppendInteger(c.wanted[:0], from)
	if !c.start(g, 0, false) {
		return 0, false
	}
	slice, _ = CutInteger(stringOf(c.key))
	return slice, true
}

// Empty reports whether the table has no entries.
func (t *Table) Empty() bool { return t.pages.Len() == 0 }

// Stats measures a table, and the work on it since it was opened, without a clock.
type Stats struct {
	// Pages is the size of the index, and Accesses counts the reads and writes of pages.
	Pages, Accesses int64
	// Bytes is the size of all segments, including dead rows, and Files the number of their files.
	Bytes, Files int64
	// Written and Read count the rows that were appended to segments and read from them, also to be moved.
	Written, Read int64
}

// Stats returns the table's statistics.
func (t *Table) Stats() Stats {
	s := Stats{Pages: int64(t.pages.Len()), Accesses: t.accesses, Written: t.log.appends, Read: t.log.reads}
	for _, segment := range t.log.segments {
		s.Bytes += segment.size
		s.Files += int64(len(segment.files))
	}
	return s
}

// write stores a row, and returns the value of its entry, which is valid until the next call.
func (t *Table) write(row string, counts Counts) value {
	reference := make([]byte, 0, maxInline+1)
	if len(row) <= maxInline {
		reference = append(append(reference, row...), byte(len(row)))
	} else {
		reference = appendPosition(reference, t.log.append(row))
	}
	t.value = makeValue(t.value, reference, counts)
	return t.value
}
