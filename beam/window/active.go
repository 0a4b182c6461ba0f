package window

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"slices"
	"sort"
)

// entry is a window of a key that merges: it keeps the slot in which its state is
// while it grows. Closed ones are remembered until they expire, and merge no more.
type entry struct {
	w      Window
	slot   int64
	closed bool
}

// active is the set of a key's windows: the open ones by their starts, then those that
// are closed.
type active struct {
	next    int64 // the next slot
	entries []entry
}

// gone is the slot of an entry that has merged into another, until sort.
const gone = -1

// sort brings the entries in their order.
func (a *active) sort() {
	a.entries = slices.DeleteFunc(a.entries, func(e entry) bool { return e.slot == gone })
	if len(a.entries) == 0 {
		a.next = 0
	}
	slices.SortFunc(a.entries, func(x, y entry) int {
		if x.closed != y.closed {
			if x.closed {
				return 1
			}
			return -1
		}
		return cmp.Or(cmp.Compare(x.w.Start, y.w.Start), cmp.Compare(x.slot, y.slot))
	})
}

// from is the index of the first entry that is closed or starts after t. Open sessions
// do not overlap, so the one before it is the only one that can have t.
func (a *active) from(t Time) int {
	return sort.Search(len(a.entries), func(i int) bool { return a.entries[i].closed || a.entries[i].w.Start > t })
}

// covering is the index of the open session that covers w, or -1.
func (a *active) covering(w Window) int {
	if i := a.from(w.Start) - 1; i >= 0 && w.End <= a.entries[i].w.End {
		return i
	}
	return -1
}

// activeForm is the first byte of a set; a reader refuses any other.
const activeForm = 1

// append encodes the set:
//
//	form byte, next slot uvarint
//	entries: slot<<1 | closed uvarint, kind byte, end varint, and
//	    of an interval  end-start uvarint
//	    of an opaque one  length uvarint, data
//
// An empty set is no bytes, so slots begin anew when a key has no windows.
func (a *active) append(b []byte) []byte {
	if len(a.entries) == 0 {
		return b
	}
	b = append(b, activeForm)
	b = binary.AppendUvarint(b, uint64(a.next))
	for _, e := range a.entries {
		v := uint64(e.slot) << 1
		if e.closed {
			v |= 1
		}
		b = binary.AppendUvarint(b, v)
		b = append(b, byte(e.w.Kind))
		switch e.w.Kind {
		case Interval:
			b = binary.AppendVarint(b, int64(e.w.End))
			b = binary.AppendUvarint(b, uint64(e.w.End-e.w.Start))
		case Opaque:
			b = binary.AppendVarint(b, int64(e.w.End))
			b = binary.AppendUvarint(b, uint64(len(e.w.Data)))
			b = append(b, e.w.Data...)
		}
	}
	return b
}

func (a *active) parse(b []byte) error {
	a.next = 0
	a.entries = a.entries[:0]
	if len(b) == 0 {
		return nil
	}
	r := reader{b: b}
	r.bad = r.byte() != activeForm
	a.next = int64(r.uvarint())
	for len(r.b) > 0 && !r.bad {
		v := r.uvarint()
		e := entry{slot: int64(v >> 1), closed: v&1 != 0, w: Window{Kind: Kind(r.byte())}}
		switch e.w.Kind {
		case Global:
		case Interval:
			e.w.End = r.end()
			e.w.Start = e.w.End - Time(r.uvarint())
			r.bad = r.bad || e.w.Start < MinTime || e.w.Start > e.w.End
		case Opaque:
			e.w.End = r.end()
			e.w.Data = string(r.bytes(r.uvarint()))
		default:
			r.bad = true
		}
		r.bad = r.bad || e.slot >= a.next
		a.entries = append(a.entries, e)
	}
	if r.bad || a.next < 0 {
		return fmt.Errorf("a set of windows of %d bytes: %w", len(b), ErrCorrupt)
	}
	return nil
}

// end reads a window's end, which may be one after the end of time.
func (r *reader) end() Time {
	t := Time(r.varint())
	if t < MinTime || t > MaxTime+1 {
		r.bad = true
	}
	return t
}

// slotIndex is the index of the entry with the slot, or -1.
func (a *active) slotIndex(slot Window) int {
	for i := range a.entries {
		if a.entries[i].slot == int64(slot.Start) {
			return i
		}
	}
	return -1
}

// home is the index of the entry that an element of w belongs to after merging: the
// open one that covers the interval, or else the one that is equal to it.
func (a *active) home(w Window, sessions bool) int {
	if sessions {
		if i := a.covering(w); i >= 0 {
			return i
		}
	}
	// Open ones come first; of sessions, only a closed one can be it.
	if n := len(a.entries); sessions && (n == 0 || !a.entries[n-1].closed) {
		return -1
	}
	return slices.IndexFunc(a.entries, func(e entry) bool { return e.w == w })
}

// remove drops an entry; the order of the others is kept.
func (a *active) remove(i int) { a.entries = append(a.entries[:i], a.entries[i+1:]...) }

// add makes an entry with a slot of its own.
func (a *active) add(w Window) int {
	a.entries = append(a.entries, entry{w: w, slot: a.next})
	a.next++
	return len(a.entries) - 1
}
