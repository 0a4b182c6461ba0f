package rows

import (
	"encoding/binary"
	"unsafe"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/flow/keyhash"
	"github.com/weirflow/weir/internal/base/prefetch"
)

const (
	// PrefetchKeys is the number of keys that [Table.Prefetch] takes at most.
	PrefetchKeys = 32
	// prefetchFrom is the number of pages from which an index is too large for the CPU's caches.
	prefetchFrom = 512
	cacheLine    = 64
	// recentDescents is the number of descents that an index remembers.
	recentDescents = 512
)

// lookahead has the latest prefetched descents. A key that recurs soon needs no new one.
type lookahead struct {
	descents [recentDescents]descent // by the hash of the key
	round    uint64                  // counts the prefetches
	// shapes count the changes of inner pages, for key groups that are equal modulo their number.
	shapes [256]uint64
	keys   []byte
	lines  []unsafe.Pointer
}

// descent is a search for a leaf. It has a page and a key only during its prefetch.
type descent struct {
	leafRange
	group flow.KeyGroup
	key   []byte
	shape uint64
	hash  flow.Hash
	round uint64 // of the last prefetch that used it, or 0
}

// Prefetch announces the keys that are accessed next. It affects only performance.
//
// A descent waits for memory several times at each level, and that is most of the cost of a row. Prefetch advances all
// descents together, so that their waits overlap. A cursor then starts at the leaf that was found for its key.
func (t *Table) Prefetch(keys []Key) {
	if t.pages.Len() < prefetchFrom {
		t.ahead = nil
		return
	}
	if t.ahead == nil {
		t.ahead = &lookahead{}
	}
	a := t.ahead
	a.keys = a.keys[:0]
	pending := make([]*descent, 0, PrefetchKeys)
	a.round++
	for _, k := range keys {
		d := &a.descents[k.Hash%recentDescents]
		if d.round == a.round {
			continue
		}
		g := flow.KeyGroupOf(k.Hash, len(t.owners))
		start := len(a.keys)
		a.keys = appendKey(a.keys, k)
		if d.hash != k.Hash || !a.leadsTo(d, g, a.keys[start:]) {
			*d = descent{group: g, hash: k.Hash, shape: a.shapes[uint8(g)]}
		}
		d.key = a.keys[start:]
		d.round = a.round
		pending = append(pending, d)
	}
	for len(pending) > 0 {
		t.fetchPages(pending)
		pending = t.routeAll(pending)
	}
}

// fetchPages finds the next page of each descent, and starts to load it. Of a large inner page, only the ends are loaded.
func (x *index) fetchPages(all []*descent) {
	for _, d := range all {
		d.leaf = x.load(d.group, d.number)
	}
	lines := x.ahead.lines[:0]
	for _, d := range all {
		size := min(len(d.leaf), largeLeaf)
		for at := 0; at < size; at += cacheLine {
			lines = append(lines, unsafe.Pointer(&d.leaf[at]))
		}
		lines = append(lines, unsafe.Pointer(&d.leaf[size-1]))
	}
	prefetch.Lines(&lines[0], len(lines))
	clear(lines)
	x.ahead.lines = lines
}

// routeAll moves the descents that are at inner pages to their children, and returns these descents.
func (x *index) routeAll(all []*descent) []*descent {
	var low, high [PrefetchKeys]int // The child is in [low, high).
	var heads [PrefetchKeys]uint64
	pending := all[:0]
	for _, d := range all {
		if !isInner(d.leaf) {
			d.leaf = nil
			d.key = nil
			continue
		}
		high[len(pending)] = inner(d.leaf).len()
		heads[len(pending)] = headOf(d.key)
		pending = append(pending, d)
	}
	// The binary searches take turns. Each asks for its next separator, which arrives while the others compare.
	var separators [PrefetchKeys][]byte
	var lines [PrefetchKeys]unsafe.Pointer
	for widest := 2; widest > 1; {
		for i, d := range pending {
			separators[i] = inner(d.leaf).separator((low[i] + high[i]) >> 1)
			lines[i] = unsafe.Pointer(unsafe.SliceData(separators[i]))
		}
		prefetch.Lines(&lines[0], len(pending))
		widest = 0
		for i, d := range pending {
			head := headOf(separators[i])
			reached := head < heads[i]
			if head == heads[i] {
				reached = string(separators[i]) <= string(d.key)
			}
			low[i], high[i] = halve(low[i], high[i], reached)
			widest = max(widest, high[i]-low[i])
		}
	}
	for i, d := range pending {
		d.follow(low[i])
		x.pages.Ahead([]flow.Hash{keyhash.OfWord(x.owners[d.group])}, d.number)
	}
	return pending
}

// halve returns the upper or the lower half of a range. It compiles to no branch, which would be unpredictable. A range of
// at most one element keeps its start.
func halve(low, high int, upper bool) (from, to int) {
	mask := 0
	if upper {
		mask = -1
	}
	middle := (low + high) >> 1
	return low + (middle-low)&mask, middle + (high-middle)&mask
}

// headOf returns the first 8 bytes of a key, padded with zeros. Keys with different heads sort as their heads do.
func headOf(key []byte) uint64 {
	if cap(key) >= 8 {
		return binary.BigEndian.Uint64(key[:8]) &^ (^uint64(0) >> (8 * uint(len(key))))
	}
	var padded [8]byte
	copy(padded[:], key)
	return binary.BigEndian.Uint64(padded[:])
}

// leadsTo reports whether a finished descent is still valid, and has found the leaf of a key.
func (a *lookahead) leadsTo(d *descent, g flow.KeyGroup, key []byte) bool {
	return d.round > 0 && d.group == g && d.shape == a.shapes[uint8(g)] && string(key) >= string(d.lower) && d.below(key)
}

// leafOf returns the leaf whose range contains a key. h suggests a prefetched descent that may have found it.
func (x *index) leafOf(g flow.KeyGroup, h flow.Hash, key []byte) leafRange {
	if a := x.ahead; a != nil {
		if d := &a.descents[h%recentDescents]; a.leadsTo(d, g, key) {
			return leafRange{d.number, x.load(g, d.number), d.lower, d.upper}
		}
	}
	return x.descend(g, key)
}

// reshape invalidates the prefetched descents of a key group.
func (x *index) reshape(g flow.KeyGroup) {
	if x.ahead != nil {
		x.ahead.shapes[uint8(g)]++
	}
}
