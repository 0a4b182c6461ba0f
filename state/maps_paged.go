package state

import (
	"math/bits"
	"unsafe"

	"github.com/weirflow/weir/flow"
)

// mapPages is the maps of a store that has a disk, as the cache in front of it. An
// entry of a map is an entry on disk: to get, put or delete one touches no other.
// Marks are those of tables; see [mark].
//
// Invariants:
//
//  1. An entry that is dirty, frozen or in flight is here.
//  2. total is the number of entries, here and on disk. When as many are here, a
//     miss is not looked up; nor is one in a map that is here as a whole.
//  3. Each entry that is dirty or frozen has a reference in the list of its epoch.
//     A reference may lead to nothing, or to what another has dealt with already.
type mapPages struct {
	Mount
	f     *format
	pairs *pairs
	t     table // of *pagedMap

	cuts
	counts
	here    int64 // entries that are here and not gone
	slots   int64 // entries that are here
	bytes   int64 // of the maps
	dirtied entryRefs
	leaving entryRefs
	next    int       // of leaving, to be put
	gone    entryRefs // in flight: they hide nothing once that has landed
	bury    entryRefs // those of the cut before
	lending int       // calls under way that give entries from the disk to the user
	hand    walk
	preload preloadScan
	left    departed // which entries may be on disk and not here
	thinned departed // which maps may have such entries
	behind  float64
	sampled float64
	sized   bool // entries point to memory
	key     []byte
	value   []byte
	scratch unsafe.Pointer // a value that was read
}

// pagedMap is what is here of the map of one key.
type pagedMap struct {
	owner
	submap
	marks []mark // beside entries
	gone  int
	whole bool // there is nothing on disk that is not here
}

// chunk is how many entries are read from the disk before something is done with
// them: not while they are read.
const chunk = 256

func newMapPages(m *submaps, to Mount) *mapPages {
	p := &mapPages{Mount: to, f: &m.f, pairs: m.pairs, cuts: cuts{cur: dirtyA}, counts: counted(to),
		value: make([]byte, 0, 64), scratch: m.pairs.value.Make(1)}
	p.t.init(m.paged, false)
	p.left.blind, p.thinned.blind = to.Entries > 0, to.Entries > 0
	p.sized = !p.f.ns.Pointerless() || !p.f.value.Pointerless()
	for _, refs := range []*entryRefs{&p.dirtied, &p.leaving, &p.gone, &p.bury} {
		refs.key = m.pairs.key.Layout()
	}
	return p
}

func (p *mapPages) complete() bool { return p.here == p.total }

// allHere reports whether the map of a key is known to have nothing on disk that is not here. A new key's has not.
func (p *mapPages) allHere(h flow.Hash) bool { return p.complete() || !p.thinned.has(uint64(h)) }

func (p *mapPages) group(h flow.Hash) flow.KeyGroup {
	return flow.KeyGroupOf(h, p.MaxParallelism)
}

// of returns what is here of k's map, nil if there is nothing.
func (p *mapPages) of(h flow.Hash, k unsafe.Pointer) *pagedMap {
	if s := p.t.get(h, k, nil); s != nil {
		return *(**pagedMap)(s)
	}
	return nil
}

// open returns k's map, made if there is nothing of it.
func (p *mapPages) open(h flow.Hash, k unsafe.Pointer) *pagedMap {
	at, fresh := p.t.ref(h, k, nil)
	s := (**pagedMap)(at)
	if fresh {
		own := p.t.keep(p.t.keyBeside(at)) // k is the caller's, and so may be its strings
		*s = &pagedMap{owner: owner{h, own}, whole: p.allHere(h)}
		p.bytes += int64(unsafe.Sizeof(**s))
	}
	return *s
}

// add puts a new entry into a map, and returns its number in it. owned says that the key was
// decoded: its strings are not parts of something larger.
func (p *mapPages) add(s *pagedMap, u, v unsafe.Pointer, m mark, owned bool) int {
	before := p.size(s)
	p.pairs.append(&s.submap, u, v, owned)
	s.marks = append(s.marks, m)
	p.bytes += p.size(s) - before
	p.slots++
	if m&gone == 0 {
		p.here++
	} else {
		s.gone++
	}
	return s.entries.Len - 1
}

// drop takes entry i out of a map.
func (p *mapPages) drop(s *pagedMap, i int) {
	before := p.size(s)
	if s.marks[i]&gone == 0 {
		p.here--
	} else {
		s.gone--
	}
	last := len(s.marks) - 1
	s.marks[i] = s.marks[last]
	s.marks = s.marks[:last]
	if c := cap(s.marks); c > indexed && last < c/4 {
		s.marks = append(make([]mark, 0, c/2), s.marks...)
	}
	p.pairs.remove(&s.submap, i)
	p.slots--
	p.bytes += p.size(s) - before
}

// close forgets a map of which nothing is here.
func (p *mapPages) close(s *pagedMap) {
	if s.entries.Len == 0 && p.of(s.h, s.k) == s {
		p.bytes -= p.size(s) + int64(unsafe.Sizeof(*s))
		p.t.remove(s.h, s.k, nil)
	}
}

func (p *mapPages) size(s *pagedMap) int64 { return p.pairs.bytes(&s.submap) + int64(cap(s.marks)) }

// entry is where key and value of entry i of a map are.
func (p *mapPages) entry(s *pagedMap, i int) (u, v unsafe.Pointer) {
	return p.pairs.entry(&s.submap, i)
}

// place tells the entries of all maps apart.
func (p *mapPages) place(h flow.Hash, u unsafe.Pointer) uint64 {
	return uint64(h) ^ bits.RotateLeft64(uint64(p.pairs.hash(u)), 32)
}

// read looks for an entry on disk, and puts its value at v.
func (p *mapPages) read(h flow.Hash, k, u, v unsafe.Pointer) bool {
	if !p.left.has(p.place(h, u)) {
		return false
	}
	p.key = p.f.appendKey(p.key[:0], k, u)
	value, ok := p.Disk.Get(p.group(h), p.key)
	if !ok {
		return false
	}
	if err := p.f.decodeValue(value, v); err != nil {
		p.Disk.Fail(err)
		return false
	}
	p.sample(u, v)
	return true
}

// look returns what is here of k's map, nil if there is nothing, and the number of u's entry
// in it.
func (p *mapPages) look(h flow.Hash, k, u unsafe.Pointer) (*pagedMap, int) {
	s := p.of(h, k)
	if s == nil {
		return nil, -1
	}
	return s, p.pairs.find(&s.submap, u)
}

// bring returns what look has found, or, if the entry is not here, has it brought here if there
// is one. A number below 0 says that there is none; gone ones are found.
func (p *mapPages) bring(h flow.Hash, k, u unsafe.Pointer, s *pagedMap, i int) (*pagedMap, int) {
	if i >= 0 || s != nil && s.whole || p.complete() {
		return s, i
	}
	if !p.read(h, k, u, p.scratch) {
		return s, -1
	}
	s = p.open(h, k)
	return s, p.add(s, u, p.scratch, onDisk|used, false)
}

// get copies the value of u in k's map to v. s and i, here and below, are what look has found.
func (p *mapPages) get(h flow.Hash, k, u, v unsafe.Pointer, s *pagedMap, i int) bool {
	if p.lending > 0 {
		return p.peek(h, k, u, v, s, i)
	}
	s, i = p.bring(h, k, u, s, i)
	if i < 0 || s.marks[i]&gone != 0 {
		return false
	}
	s.marks[i] |= used
	p.lend(s, i)
	_, found := p.entry(s, i)
	p.pairs.value.Set(v, found)
	return true
}

// lend puts an entry that is frozen before its value is read, if the reader could change what the
// value points to, and set it then.
func (p *mapPages) lend(s *pagedMap, i int) {
	if s.marks[i]&p.old != 0 && !p.pairs.value.Pointerless {
		p.giveNow(s, i)
	}
}

// peek is get without bringing the entry here.
func (p *mapPages) peek(h flow.Hash, k, u, v unsafe.Pointer, s *pagedMap, i int) bool {
	switch {
	case i >= 0 && s.marks[i]&gone == 0:
		p.lend(s, i)
		_, found := p.entry(s, i)
		p.pairs.value.Set(v, found)
		return true
	case i >= 0 || s != nil && s.whole:
		return false
	}
	return !p.complete() && p.read(h, k, u, v)
}

func (p *mapPages) set(h flow.Hash, k, u, v unsafe.Pointer, s *pagedMap, i int) {
	s, i = p.bring(h, k, u, s, i)
	if i < 0 {
		if s == nil {
			s = p.open(h, k)
		}
		i = p.add(s, u, v, p.cur|used, false)
		p.counts.add(h, 1)
		own, _ := p.entry(s, i)
		p.dirtied.push(s, own)
		if p.dirtied.len()%64 == 1 { // Else entries would count as nothing until some go to the disk.
			p.sample(u, v)
		}
		return
	}
	p.change(s, i)
	if s.marks[i]&gone != 0 {
		s.marks[i] &^= gone
		s.gone--
		p.here++
		p.counts.add(h, 1)
	}
	_, old := p.entry(s, i)
	p.pairs.value.Set(old, v)
}

// change marks entry i of a map as dirty, and puts it as it was if it is frozen.
func (p *mapPages) change(s *pagedMap, i int) {
	if s.marks[i]&p.old != 0 {
		p.giveNow(s, i)
	}
	if s.marks[i]&p.cur == 0 {
		u, _ := p.entry(s, i)
		p.dirtied.push(s, u)
	}
	s.marks[i] |= p.cur | used
}

func (p *mapPages) remove(h flow.Hash, k, u unsafe.Pointer, s *pagedMap, i int) bool {
	s, i = p.bring(h, k, u, s, i)
	if i < 0 || s.marks[i]&gone != 0 {
		return false
	}
	p.strike(s, i)
	p.close(s)
	return true
}

// strike deletes entry i of a map.
func (p *mapPages) strike(s *pagedMap, i int) {
	if s.marks[i]&p.old != 0 {
		p.giveNow(s, i)
	}
	p.counts.add(s.h, -1)
	if s.marks[i]&(onDisk|p.flying) == 0 {
		p.drop(s, i)
		return
	}
	p.change(s, i)
	s.marks[i] |= gone
	s.gone++
	p.here--
	_, v := p.entry(s, i)
	p.pairs.value.Clear(v, 1)
}

// memory is what the maps take, with about what their entries point to.
func (p *mapPages) memory() int64 {
	refs := p.dirtied.bytes() + p.leaving.bytes() + p.gone.bytes() + p.bury.bytes()
	return p.t.bytes + p.bytes + p.left.bytes() + p.thinned.bytes() + refs + int64(p.behind*float64(p.slots))
}

// sample learns how much memory entries point to.
func (p *mapPages) sample(u, v unsafe.Pointer) {
	if !p.sized {
		return
	}
	size := p.f.ns.MemSize(u, 1) + p.f.value.MemSize(v, 1) - int(p.f.ns.Layout().Size+p.f.value.Layout().Size)
	p.sampled = min(p.sampled+1, 1024)
	p.behind += (float64(size) - p.behind) / p.sampled
}
