package state

import (
	"encoding/binary"
	"math/bits"
	"unsafe"

	"github.com/weirflow/weir/flow"
)

// table is the hash table under all states: values by key and namespace, with
// the key's hash given by the caller.
//
// Why not Go's map: it hashes the key a second time, cannot say which key group
// an entry is in without a third, and moves all of a large map's entries in one
// call when it grows. See BenchmarkCells for what that is worth.
//
// The layout is open addressing with linear probing in segments:
//
//	place = hash, mixed with the namespace
//	        top bits ──► dir ──► segment          (as many as dir needs)
//	        bits 16-22 ─► tag, with the top bit set; 0 is an empty slot
//	        low bits ──► slot at which probing starts
//
//	segment  tags   [t t 0 t ...] one byte a slot, 7 more repeat the first 7, so
//	                              that 8 can be read at once from any slot
//	         slots  [{value, namespace, key} ...] as their shape says
//	         hashes [hash ...]    only read when entries move or are listed; not
//	                              there for keys that are hashed as fast
//	         marks  [mark ...]    only there if entries may be on disk: see pages
//
// A lookup reads eight tags in one word, and the slots whose tag fits: mostly one
// word and one slot. A deletion moves later entries of the same run back, so that
// there are no tombstones: windows come and go all day, and the table stays as
// good as new. A segment that has the full size splits in two instead of
// growing, so that no call ever moves more than one segment's entries.
type table struct {
	*shape
	dir   []*segment // a power of two long
	shift uint8      // place>>1>>shift is the index in dir
	n     int
	bytes int64
	// unhashed says that keys are hashed when they move, instead of keeping their hashes.
	unhashed bool
	pages    *pages // nil where all entries are here
	sight    *sight
}

type segment struct {
	tags    []byte
	slots   unsafe.Pointer // mask+1 of them
	size    uintptr        // of a slot
	mask    uint64
	touched byte // see touch
	marks   []mark
	hashes  []flow.Hash
	used    int
	limit   int    // used at which it grows
	peak    int    // most of used since the last trim
	depth   uint8  // of the top bits of place, those that all its entries share
	hand    uint32 // slot at which eviction goes on
	drained uint32 // the last cut of which nothing is left here
}

const (
	minSlots = 8
	// maxSlots bounds a segment, and with it the longest pause of one call.
	maxSlots = 1 << 15
	// maxDepth bounds the directory. It is reached with 1.6e9 entries, or with
	// hashes that are all alike; from there on segments grow without bound.
	maxDepth = 16

	lows  = 0x0101010101010101
	highs = 0x8080808080808080
)

// init makes an empty table. Where keys are so small that this is as fast, and hashes are
// those of the keys, it hashes them when they move.
func (t *table) init(s *shape, rehash bool) {
	t.shape = s
	t.unhashed = rehash && s.small
	t.sight = &nothing
	t.restart()
}

// restart gives an empty table segments of the right make.
func (t *table) restart() {
	s := t.newSegment(minSlots, 0)
	t.forget()
	t.dir = []*segment{s}
	t.shift = 63
	t.bytes = s.bytes()
}

func (t *table) newSegment(size int, depth uint8) *segment {
	s := &segment{
		tags:  make([]byte, size+7),
		slots: t.Make(size),
		size:  t.Size,
		mask:  uint64(size - 1),
		limit: limitOf(size),
		depth: depth,
	}
	if !t.unhashed {
		s.hashes = make([]flow.Hash, size)
	}
	if t.pages != nil {
		s.marks = make([]mark, size)
	}
	return s
}

// limitOf is how many of size slots are used at most.
func limitOf(size int) int { return size - size/8 - size/16 }

// len is the number of slots.
func (s *segment) len() int { return int(s.mask) + 1 }

// at is the entry in slot i.
func (s *segment) at(i uint64) unsafe.Pointer { return unsafe.Add(s.slots, uintptr(i)*s.size) }

func (s *segment) bytes() int64 {
	return int64(s.len())*int64(s.size+1) + int64(len(s.hashes))*8 + int64(len(s.marks)) +
		int64(unsafe.Sizeof(*s)) + 7
}

// hashAt is the hash of the entry in slot i.
func (t *table) hashAt(s *segment, i uint64) flow.Hash {
	if s.hashes != nil {
		return s.hashes[i]
	}
	return t.hashOf(s.at(i))
}

// placeAt is where the entry in slot i belongs.
func (t *table) placeAt(s *segment, i uint64) uint64 {
	return t.place(t.hashAt(s, i), t.nameOf(s.at(i)))
}

func tagOf(place uint64) uint64 { return place>>16&0x7f | 0x80 }

// same marks the bytes of g that equal tag with their top bit. A used slot's
// byte can be marked wrongly, so the key decides; an empty slot's never is.
func same(g, tag uint64) uint64 {
	y := g ^ tag*lows
	return (y - lows) &^ y & highs
}

// group is the tags from slot i on, which is at most mask: there are 7 tags more
// than slots.
func (s *segment) group(i uint64) uint64 {
	return load((*[8]byte)(unsafe.Add(unsafe.Pointer(unsafe.SliceData(s.tags)), i)))
}

// load reads the byte at the lowest address into the lowest bits.
func load(b *[8]byte) uint64 { return binary.LittleEndian.Uint64(b[:]) }

// touch starts to load the home of place p while the tags are being loaded. Without it the
// slot's address would be known only when the tags have come, and in a table that
// is larger than the caches a lookup would wait for memory twice; the entry is
// mostly in the cache line of its home. It is the prefetch that Go does not have:
// a load into a field that nobody reads.
//
// Tables whose users look ahead do without: the entry has been fetched, and its home may
// lie in another line, which would be waited for in vain.
func (t *table) touch(s *segment, p uint64) {
	if t.sight == &nothing {
		s.touched = *(*byte)(s.at(p & s.mask))
	}
}

// find returns the entry's segment and slot, or a nil segment.
func (t *table) find(h flow.Hash, k, n unsafe.Pointer) (*segment, uint64) {
	if t.flat {
		return t.findFlat(h, *(*uint64)(k), n)
	}
	p := t.place(h, n)
	s := t.dir[p>>1>>(t.shift&63)]
	t.touch(s, p)
	tag := tagOf(p)
	for i := p & s.mask; ; i = (i + 8) & s.mask {
		g := s.group(i)
		for m := same(g, tag); m != 0; m &= m - 1 {
			j := (i + uint64(bits.TrailingZeros64(m))>>3) & s.mask
			if t.holds(s.at(j), k, n) {
				return s, j
			}
		}
		if ^g&highs != 0 {
			return nil, 0
		}
	}
}

// findFlat is find where the key is a word, and so is the namespace if there is one.
func (t *table) findFlat(h flow.Hash, k uint64, n unsafe.Pointer) (*segment, uint64) {
	// Without a namespace the key stands in for it.
	p := uint64(h)
	name := k
	nameAt := uintptr(0)
	if t.names != always {
		name = *(*uint64)(n)
		nameAt = t.nameAt
		p ^= mum(name^mix1, mix2)
	}
	s := t.dir[p>>1>>(t.shift&63)]
	t.touch(s, p)
	tag := tagOf(p)
	for i := p & s.mask; ; i = (i + 8) & s.mask {
		g := s.group(i)
		for m := same(g, tag); m != 0; m &= m - 1 {
			j := (i + uint64(bits.TrailingZeros64(m))>>3) & s.mask
			if e := s.at(j); *(*uint64)(e) == k && *(*uint64)(unsafe.Add(e, nameAt)) == name {
				return s, j
			}
		}
		if ^g&highs != 0 {
			return nil, 0
		}
	}
}

// get returns the address of the entry's value, or nil.
func (t *table) get(h flow.Hash, k, n unsafe.Pointer) unsafe.Pointer {
	s, i := t.find(h, k, n)
	if t.pages != nil {
		return t.read(h, k, n, s, i)
	}
	if s != nil {
		return t.valueOf(s.at(i))
	}
	return nil
}

// ref returns the address of the entry's value, which is new and zero if fresh.
func (t *table) ref(h flow.Hash, k, n unsafe.Pointer) (v unsafe.Pointer, fresh bool) {
	s, i := t.find(h, k, n)
	switch {
	case t.pages != nil:
		return t.refPaged(t.place(h, n), h, k, n, s, i)
	case s != nil:
		return t.valueOf(s.at(i)), false
	}
	s, i = t.insert(t.place(h, n), h)
	e := s.at(i)
	t.fill(e, k, n)
	return t.valueOf(e), true
}

// held is ref for an entry that may not be there; then it returns nil.
func (t *table) held(h flow.Hash, k, n unsafe.Pointer) unsafe.Pointer {
	v := t.get(h, k, n)
	if v != nil && t.pages != nil {
		v, _ = t.ref(h, k, n)
	}
	return v
}

// insert takes a slot for an entry that is not there.
func (t *table) insert(p uint64, h flow.Hash) (*segment, uint64) {
	s := t.dir[p>>1>>(t.shift&63)]
	for s.used >= s.limit {
		if t.pages == nil || !t.makeRoom(p, s) {
			t.grow(p, t.dir[p>>1>>(t.shift&63)])
		}
		s = t.dir[p>>1>>(t.shift&63)]
	}
	t.n++
	return s, s.add(p, h)
}

// add takes the first empty slot for p.
func (s *segment) add(p uint64, h flow.Hash) uint64 {
	i := p & s.mask
	for {
		if m := ^s.group(i) & highs; m != 0 {
			i = (i + uint64(bits.TrailingZeros64(m))>>3) & s.mask
			break
		}
		i = (i + 8) & s.mask
	}
	s.used++
	s.peak = max(s.peak, s.used)
	s.setTag(i, byte(tagOf(p)))
	if s.hashes != nil {
		s.hashes[i] = h
	}
	return i
}

func (s *segment) setTag(i uint64, tag byte) {
	s.tags[i] = tag
	if i < 7 {
		s.tags[s.mask+1+i] = tag
	}
}

// remove deletes an entry.
func (t *table) remove(h flow.Hash, k, n unsafe.Pointer) bool {
	s, i := t.find(h, k, n)
	return t.removeFound(h, k, n, s, i)
}

// removeFound is remove for the entry found in slot i of s if s is not nil.
func (t *table) removeFound(h flow.Hash, k, n unsafe.Pointer, s *segment, i uint64) bool {
	if t.pages != nil {
		return t.strike(h, k, n, s, i)
	}
	if s == nil {
		return false
	}
	t.drop(s, i)
	return true
}

// drop empties a slot.
func (t *table) drop(s *segment, i uint64) {
	t.forget()
	draining := t.pages != nil && t.pages.seg == s
	// Each later entry of the run moves to the gap if it may stand there: if the
	// gap is not before its home.
	for j := (i + 1) & s.mask; s.tags[j] != 0; j = (j + 1) & s.mask {
		home := uint64(t.hashAt(s, j))
		switch {
		case t.names == byWord:
			home ^= mum(*(*uint64)(t.nameOf(s.at(j)))^mix1, mix2)
		case t.names != always:
			home ^= t.mixed(t.nameOf(s.at(j)))
		}
		home &= s.mask
		if (j-home)&s.mask >= (j-i)&s.mask {
			t.Set(s.at(i), s.at(j))
			if s.hashes != nil {
				s.hashes[i] = s.hashes[j]
			}
			if s.marks != nil {
				s.marks[i] = s.marks[j]
			}
			if draining && i < t.pages.cursor && j >= t.pages.cursor {
				t.pages.cursor = i // it moves to where Drain has been
			}
			s.setTag(i, s.tags[j])
			i = j
		}
	}
	t.Clear(s.at(i), 1)
	if s.marks != nil {
		s.marks[i] = 0
	}
	s.setTag(i, 0)
	s.used--
	t.n--
}

// each calls f for all entries, in an order that depends on nothing but the
// calls made so far, until f returns false. Those on disk come last, and are
// copies.
func (t *table) each(f func(h flow.Hash, e unsafe.Pointer) bool) {
	var last *segment
	for _, s := range t.dir {
		if s == last {
			continue
		}
		last = s
		for i := range s.mask + 1 {
			if s.tags[i] != 0 && (s.marks == nil || s.marks[i]&gone == 0) && !f(t.hashAt(s, i), s.at(i)) {
				return
			}
		}
	}
	if t.pages != nil {
		t.eachOnDisk(f)
	}
}
