package rows

import (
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
)

// lookahead has the descents of the last prefetch.
type lookahead struct {
	descents [PrefetchKeys]descent
	byHash   [256]uint8 // an index of descents for the last byte of a key's hash
	// shapes count the changes of inner pages, for key groups that are equal modulo their number.
	shapes [256]uint64
	keys   []byte
	lines  []unsafe.Pointer
}

// descent is a search for a leaf. Until it has arrived, leaf is an inner page.
type descent struct {
	leafRange
	group   flow.KeyGroup
	key     []byte
	shape   uint64
	arrived bool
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
	for i, k := range keys {
		g := flow.KeyGroupOf(k.Hash, len(t.owners))
		start := len(a.keys)
		a.keys = appendKey(a.keys, k)
		a.descents[i] = descent{group: g, key: a.keys[start:], shape: a.shapes[uint8(g)]}
		a.byHash[uint8(k.Hash)] = uint8(i)
		pending = append(pending, &a.descents[i])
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
	pending := all[:0]
	for _, d := range all {
		d.arrived = !isInner(d.leaf)
		if !d.arrived {
			high[len(pending)] = inner(d.leaf).len()
			pending = append(pending, d)
		}
	}
	// The binary searches take turns. Each asks for its next separator, which arrives while the others compare.
	for searching := true; searching; {
		var separators [PrefetchKeys][]byte
		var lines [PrefetchKeys]unsafe.Pointer
		for i, d := range pending {
			separators[i] = inner(d.leaf).separator((low[i] + high[i]) >> 1)
			lines[i] = unsafe.Pointer(unsafe.SliceData(separators[i]))
		}
		prefetch.Lines(&lines[0], len(pending))
		searching = false
		for i, d := range pending {
			if middle := (low[i] + high[i]) >> 1; middle == low[i] {
				continue
			} else if string(separators[i]) <= string(d.key) {
				low[i] = middle
			} else {
				high[i] = middle
			}
			searching = searching || high[i]-low[i] > 1
		}
	}
	for i, d := range pending {
		d.follow(low[i])
		x.pages.Ahead([]flow.Hash{keyhash.OfWord(x.owners[d.group])}, d.number)
	}
	return pending
}

// leafOf returns the leaf whose range contains a key. h suggests a prefetched descent that may have found it.
func (x *index) leafOf(g flow.KeyGroup, h flow.Hash, key []byte) leafRange {
	if a := x.ahead; a != nil {
		d := &a.descents[a.byHash[uint8(h)]]
		if d.arrived && d.group == g && d.shape == a.shapes[uint8(g)] && string(key) >= string(d.lower) && d.below(key) {
			d.leaf = x.load(g, d.number)
			return d.leafRange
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
