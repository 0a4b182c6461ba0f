package state

import (
	"math/bits"
	"unsafe"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/base/prefetch"
)

// AtOnce is the number of entries that are looked up together: enough for their cache misses to overlap, and few enough
// for the prefetched data to stay in the nearest CPU caches until it is used.
const AtOnce = 64

// prefetchFrom is the size in bytes from which on a table's entries are prefetched, endsFrom that from which on their
// ends are too, and tagsFrom that of the tags alone: smaller ones are in the processor's caches.
const (
	prefetchFrom = 128 << 10
	endsFrom     = 1 << 20
	tagsFrom     = 256 << 10
)

// line is the bytes of a line of the cache.
const line = 64

// sight is what a table has found of the hashes that it looked for last: the slot of the entry whose tag
// fits, or nil. It is mostly the right one; the key decides, and so it may be of other hashes. All calls that move
// entries, or after which one has to be marked before it changes, forget it.
type sight struct {
	slots [seen]unsafe.Pointer // that of record i at i%seen
	any   bool
}

// nothing is what a table has found that has not looked yet.
var nothing sight

const (
	// burst is for how many records memory is asked for at a time, and lead how many records before it is read.
	burst = prefetch.Burst
	lead  = 2 * burst
	seen  = 2 * lead
)

// step keeps ahead of record i. In a table that is larger than the caches a lookup waits for memory twice: for
// the tags, and for the entry that these name. So at each burst of records the tags of later ones are fetched,
// and the entries of those whose tags have come.
func (t *table) step(i int, hashes []flow.Hash, n unsafe.Pointer) {
	mixed := t.place(0, n)
	if i == 0 {
		for at := 0; at < lead; at += burst {
			t.fetchTags(at+lead, hashes, mixed)
			t.look(at, hashes, mixed)
		}
	}
	t.fetchTags(i+2*lead, hashes, mixed)
	t.look(i+lead, hashes, mixed)
}

// fetchTags starts to load the tags of a burst of records from i on, where there are too many for the caches.
func (t *table) fetchTags(i int, hashes []flow.Hash, mixed uint64) {
	if i >= len(hashes) || t.bytes < int64(t.Size)*tagsFrom {
		return
	}
	var at [2 * burst]unsafe.Pointer
	n := 0
	for _, h := range hashes[i:min(i+burst, len(hashes))] {
		p := uint64(h) ^ mixed
		s := t.dir[p>>1>>(t.shift&63)]
		at[n] = unsafe.Add(unsafe.Pointer(unsafe.SliceData(s.tags)), p&s.mask)
		n++
		if t.pages != nil {
			at[n] = unsafe.Add(unsafe.Pointer(unsafe.SliceData(s.marks)), p&s.mask)
			n++
		}
	}
	prefetch.Lines(&at[0], n)
}

// look finds the slots of a burst of records from i on by their tags, and starts to load them.
func (t *table) look(i int, hashes []flow.Hash, mixed uint64) {
	if i >= len(hashes) {
		return
	}
	if t.sight == &nothing {
		t.sight = &sight{}
	}
	slots := (*[burst]unsafe.Pointer)(t.sight.slots[i&(seen-burst):])
	hashes = hashes[i:min(i+burst, len(hashes))]
	var at [burst]unsafe.Pointer
	for j, h := range hashes {
		p := uint64(h) ^ mixed
		s := t.dir[p>>1>>(t.shift&63)]
		i, found := p&s.mask, true
		if m := same(s.group(i), tagOf(p)); m != 0 { // mostly
			i = (i + uint64(bits.TrailingZeros64(m))>>3) & s.mask
		} else {
			i, found = s.candidate(p)
		}
		e := s.at(i)
		at[j%burst] = e
		if !found || t.pages != nil && !t.pages.changed(s.marks[i]) {
			e = nil
		}
		slots[j%burst] = e
	}
	t.sight.any = true
	if t.bytes < prefetchFrom {
		return
	}
	prefetch.Lines(&at[0], len(hashes))
	// Entries whose size is no power of two may end in the next line of the cache, and larger ones than a line do.
	if size := t.Size; t.bytes >= endsFrom && (size&(size-1) != 0 || size > line) {
		for j := range hashes {
			at[j%burst] = unsafe.Add(at[j%burst], min(size-1, line))
		}
		prefetch.Lines(&at[0], len(hashes))
	}
}

// candidate is the first slot whose tag is that of place p, or else the slot that an entry would take.
func (s *segment) candidate(p uint64) (i uint64, found bool) {
	tag := tagOf(p)
	for i = p & s.mask; ; i = (i + 8) & s.mask {
		g := s.group(i)
		if m := same(g, tag); m != 0 {
			return (i + uint64(bits.TrailingZeros64(m))>>3) & s.mask, true
		}
		if m := ^g & highs; m != 0 {
			return (i + uint64(bits.TrailingZeros64(m))>>3) & s.mask, false
		}
	}
}

// forget makes what look has found void.
func (t *table) forget() {
	if t.sight.any {
		*t.sight = sight{}
	}
}

// ahead has the entries fetched that are looked for next.
func (t *table) ahead(hashes []flow.Hash, n unsafe.Pointer) {
	if t.bytes < prefetchFrom {
		return
	}
	mixed := t.place(0, n)
	for i := 0; i < len(hashes); i += burst {
		t.fetchTags(i, hashes, mixed)
	}
	for i := 0; i < len(hashes); i += burst {
		t.look(i, hashes, mixed)
	}
	t.forget()
}

// touchKeys starts to load the strings in the keys of 8 slots, from i on, that are drained next:
// they lie anywhere, and one after the other each would be waited for.
func (t *table) touchKeys(s *segment, i uint64) {
	var at [AtOnce]unsafe.Pointer
	n := 0
	for j := i; j < min(i+8, uint64(len(s.marks))); j++ {
		if s.marks[j]&t.pages.from == 0 {
			continue
		}
		for _, o := range t.strings {
			if n < len(at) {
				at[n] = *(*unsafe.Pointer)(unsafe.Add(s.at(j), o))
				n++
			}
		}
	}
	prefetch.Lines(&at[0], n)
}
