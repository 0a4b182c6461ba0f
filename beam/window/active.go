package window

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"slices"
	"sort"
)

// entry is one of a key's merging windows. It keeps its slot as the window grows. A closed entry no longer merges, and
// is retained until it expires.
type entry struct {
	w      Window
	slot   int64
	closed bool
}

// activeSet is a key's active window set: the open windows sorted by start, followed by the closed ones.
type activeSet struct {
	next    int64 // the next unused slot
	entries []entry
}

// mergedAway is the slot of an entry that has merged into another. The next sort removes the entry.
const mergedAway = -1

// sort removes merged entries and restores the order.
func (a *activeSet) sort() {
	a.entries = slices.DeleteFunc(a.entries, func(e entry) bool { return e.slot == mergedAway })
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

// search returns the index of the first entry that is closed or starts after t. Open sessions do not overlap, so only
// the preceding entry can contain t.
func (a *activeSet) search(t Time) int {
	return sort.Search(len(a.entries), func(i int) bool { return a.entries[i].closed || a.entries[i].w.Start > t })
}

// covering returns the index of the open session that covers w, or -1.
func (a *activeSet) covering(w Window) int {
	if i := a.search(w.Start) - 1; i >= 0 && w.End <= a.entries[i].w.End {
		return i
	}
	return -1
}

// activeSetVersion is the first byte of an encoded set. parse rejects any other version.
const activeSetVersion = 1

// append encodes the set:
//
//	version byte, next slot uvarint
//	entries: slot<<1 | closed uvarint, kind byte, end varint, and
//	    for an interval       end-start uvarint
//	    for an opaque window  length uvarint, data
//
// An empty set encodes to no bytes, so slot numbers restart when a key has no windows.
func (a *activeSet) append(b []byte) []byte {
	if len(a.entries) == 0 {
		return b
	}
	b = append(b, activeSetVersion)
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

func (a *activeSet) parse(b []byte) error {
	a.next = 0
	a.entries = a.entries[:0]
	if len(b) == 0 {
		return nil
	}
	r := reader{b: b}
	r.bad = r.byte() != activeSetVersion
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

// end reads a window's exclusive end, which may be MaxTime+1.
func (r *reader) end() Time {
	t := Time(r.varint())
	if t < MinTime || t > MaxTime+1 {
		r.bad = true
	}
	return t
}

// slotIndex returns the index of the entry with the given slot, or -1.
func (a *activeSet) slotIndex(slot Window) int {
	for i := range a.entries {
		if a.entries[i].slot == int64(slot.Start) {
			return i
		}
	}
	return -1
}

// entryFor returns the index of the entry that receives elements of w after merging: the open session that covers w, or
// else the entry equal to w. It returns -1 if there is none.
func (a *activeSet) entryFor(w Window, sessions bool) int {
	if sessions {
		if i := a.covering(w); i >= 0 {
			return i
		}
	}
	// No open session matched, so only a closed one can, and closed entries come last.
	if n := len(a.entries); sessions && (n == 0 || !a.entries[n-1].closed) {
		return -1
	}
	return slices.IndexFunc(a.entries, func(e entry) bool { return e.w == w })
}

// remove deletes an entry and preserves the order of the others.
func (a *activeSet) remove(i int) { a.entries = append(a.entries[:i], a.entries[i+1:]...) }

// add appends an entry with a new slot.
func (a *activeSet) add(w Window) int {
	a.entries = append(a.entries, entry{w: w, slot: a.next})
	a.next++
	return len(a.entries) - 1
}
