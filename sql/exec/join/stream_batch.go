package join

import (
	"math/bits"
	"slices"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/state/rows"
)

// A batch belongs to one side, so its rows neither see each other nor change the rows of the other side. For an
// append-only input, the join therefore searches both tables once for each key instead of once for each row: at the first
// row of a key, it stores all rows of that key and caches their matches. The output keeps the order of the input.

// The matches of a key are cached if it has at most maxCachedMatches. With more, the search is a small part of the cost.
// A batch caches at most maxCachedBytes of rows.
const (
	maxCachedMatches = 8
	maxCachedBytes   = 1 << 20
)

// keyedBatch groups the records of a batch by key.
type keyedBatch struct {
	// keys and groups are in the order of their first records.
	keys   []rows.Key
	groups []batchGroup
	links  []batchLink // by record
	slots  []int32     // a hash table of the indexes of groups, plus 1
	rows   []string    // the result of rowsOf

	matches    []cachedMatch
	matchBytes int
}

// batchGroup is the records of one key.
type batchGroup struct {
	first, last int32 // indexes of records
	from, to    int32 // the range of the matches, if they are cached
	cached      bool
	late        bool
}

// batchLink has the group of a record, and the next record of that group or 0.
type batchLink struct{ group, next int32 }

type cachedMatch struct {
	row    string
	copies int64
}

// group fills an empty batch.
func (b *keyedBatch) group(records []rowenc.Encoded, hashes []flow.Hash) {
	width := bits.Len(uint(len(records))) + 1
	b.slots = slices.Grow(b.slots[:0], 1<<width)[:1<<width]
	clear(b.slots)
	for i, h := range hashes {
		k := rows.Key{Hash: h, Key: records[i].Key}
		slot := int(tagOf(h, 0) >> (32 - width))
		for b.slots[slot] != 0 && b.keys[b.slots[slot]-1] != k {
			slot = (slot + 1) & (len(b.slots) - 1)
		}
		if b.slots[slot] == 0 {
			b.keys = append(b.keys, k)
			b.groups = append(b.groups, batchGroup{first: int32(i), last: int32(i)})
			b.slots[slot] = int32(len(b.groups))
		} else {
			g := &b.groups[b.slots[slot]-1]
			b.links[g.last].next = int32(i)
			g.last = int32(i)
		}
		b.links = append(b.links, batchLink{group: b.slots[slot] - 1})
	}
}

// reset empties the batch, and drops its references to rows.
func (b *keyedBatch) reset() {
	clear(b.keys)
	clear(b.rows)
	clear(b.matches)
	*b = keyedBatch{keys: b.keys[:0], groups: b.groups[:0], links: b.links[:0], slots: b.slots, rows: b.rows[:0], matches: b.matches[:0]}
}

// rowsOf returns the rows of a group.
func (b *keyedBatch) rowsOf(g *batchGroup, records []rowenc.Encoded) []string {
	start := len(b.rows)
	for i := g.first; ; i = b.links[i].next {
		row, _ := rowenc.CutSign(records[i].Row)
		b.rows = append(b.rows, row)
		if i == g.last {
			return b.rows[start:]
		}
	}
}

// cacheMatches reads the rows that the other side has for a group, unless they exceed the limits.
func (b *keyedBatch) cacheMatches(g *batchGroup, k rows.Key, other *rows.Cursor) {
	from := len(b.matches)
	for ok := other.Seek(k, ""); ok; ok = other.Next() {
		if len(b.matches)-from == maxCachedMatches || b.matchBytes > maxCachedBytes {
			return
		}
		row := other.Row()
		b.matchBytes += len(row)
		if b.matchBytes > maxCachedBytes {
			return
		}
		b.matches = append(b.matches, cachedMatch{row, other.Counts()[copiesCount]})
	}
	g.from = int32(from)
	g.to = int32(len(b.matches))
	g.cached = true
}

// groupsByKey reports whether insertBatch can process a batch. A TTL and counted pairs need the entry of each row.
func (s *streamJoin) groupsByKey(side int, records []rowenc.Encoded) bool {
	if !s.inputs[side].appendOnly || s.strategy.BuildSide >= 0 || s.HasTTL() || s.countsPairs(side) {
		return false
	}
	return !slices.ContainsFunc(records, func(r rowenc.Encoded) bool {
		_, n := rowenc.CutSign(r.Row)
		return n < 0
	})
}

// insertBatch stores and joins a batch of insertions, and sends the output.
func (s *streamJoin) insertBatch(side int, records []rowenc.Encoded, hashes []flow.Hash) error {
	b := &s.batch
	b.group(records, hashes)
	defer b.reset()
	for i, link := range b.links {
		g := &b.groups[link.group]
		if int(g.first) == i {
			if err := s.insertGroup(side, int(link.group), records); err != nil {
				return err
			}
		}
		row, _ := rowenc.CutSign(records[i].Row)
		var err error
		switch {
		case g.late:
		case g.cached:
			err = s.joinCached(side, row, b.matches[g.from:g.to])
		default:
			err = s.join(side, b.keys[link.group], row, 1, rows.Once())
		}
		if err != nil {
			return err
		}
	}
	return s.flush()
}

// insertGroup stores the rows of a group, and caches their matches if there are several rows.
func (s *streamJoin) insertGroup(side, group int, records []rowenc.Encoded) error {
	b := &s.batch
	if group%rows.PrefetchKeys == 0 {
		s.prefetchKeys(b.keys[group:min(group+rows.PrefetchKeys, len(b.keys))])
	}
	g := &b.groups[group]
	k := b.keys[group]
	all := b.rowsOf(g, records)
	if s.windowed() {
		g.late = !s.enterWindow(k, len(all))
	}
	if g.late {
		return nil
	}
	first := s.dependsOnKey(1-side) && !s.sides[side].Has(k)
	s.sides[side].addAll(k, all)
	if len(all) > 1 && s.residual == nil && s.emitsPairs() {
		b.cacheMatches(g, k, s.sides[1-side].probe)
	}
	if first {
		return s.changeMatches(1-side, k, 1)
	}
	return nil
}

// joinCached emits the result for a row whose matches are known.
func (s *streamJoin) joinCached(side int, row string, matches []cachedMatch) error {
	if len(matches) == 0 && s.firstMatchEffect(side) < 0 {
		return s.emit(side, row, noRow, 1)
	}
	for _, m := range matches {
		if err := s.emit(side, row, m.row, m.copies); err != nil {
			return err
		}
	}
	return nil
}
