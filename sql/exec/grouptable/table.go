package grouptable

import (
	"math/bits"
	"math/rand/v2"

	"github.com/weirflow/weir/table"
)

// Table assigns consecutive ids to keys, from 0.
//
// Comparing a key while probing would branch on the type of each column for each row. Instead, the probe compares only
// the 64-bit hashes, and the keys of a batch are then verified column by column. A row that fails, which takes a
// collision or another spelling of its key, is looked up again by itself.
type Table struct {
	keys   Columns
	groups int
	hashes []uint64 // by id; computed on demand after Append
	// slots are probed linearly. The bits of a slot that could index slots have the id plus 1, and the other bits are
	// those of the hash. A free slot is 0.
	slots []uint32
	// expected is the number of groups before the last reset.
	expected int
	direct   directIndex

	probe Hasher
	added []int32 // the rows of the probe that have new keys
	sink  uint32  // keeps the loads of warm from being optimised away
}

const (
	// probeRows is the number of rows that are looked up together. Their scratch space fits in the first-level cache.
	probeRows = 1024
	// minDirectRows is the number of rows from which the direct index repays its preparation. Streams often have fewer.
	minDirectRows = 16
	// slotsPerGroup is the least ratio of slots to groups. In a fuller table, probes mispredict many more branches.
	slotsPerGroup = 3
	// cachedSlots is the number of slots up to which they are assumed to be in the CPU's cache.
	cachedSlots = 1 << 16
)

// slotFactor maps hashes to slots. It is random, so that neither a partition nor crafted integers form clusters.
var slotFactor = rand.Uint64() | 1

// New returns an empty table for keys of some types. Without types, all rows have the same key.
func New(types []table.Type) *Table {
	return &Table{keys: NewColumns(types), probe: *NewHasher(types)}
}

// Len returns the number of groups.
func (t *Table) Len() int { return t.groups }

// Size returns the number of bytes that the present groups need.
func (t *Table) Size() int64 { return t.keys.size() + int64(t.groups)*(8+4*(slotsPerGroup+1)) }

// Reset removes all groups, and keeps the memory. Its cost does not depend on that memory.
func (t *Table) Reset() {
	if t.groups == 0 {
		return
	}
	t.keys.Reset()
	t.probe.keys.Reset()
	for _, c := range t.probe.keys.All {
		c.memo.use(nil, 0)
	}
	t.direct.reset()
	t.expected = t.groups
	t.groups = 0
	t.hashes = t.hashes[:0]
	t.slots = t.slots[:0]
}

// Keys returns the keys of the groups in [from, to), as [Columns.Vectors] does.
func (t *Table) Keys(from, to int) []*table.Vector { return t.keys.Vectors(from, to) }

// FlatKeys is like [Table.Keys], but its decimals are not narrow.
func (t *Table) FlatKeys(from, to int) []*table.Vector { return t.keys.lend(from, to, false) }

// Columns returns the key columns.
func (t *Table) Columns() []*Column { return t.keys.All }

// Hashes returns the hash of each group.
func (t *Table) Hashes() []uint64 {
	for from := len(t.hashes); from < t.groups; from += probeRows {
		t.probe.hashRange(extend(&t.hashes, min(probeRows, t.groups-from)), &t.keys, from)
	}
	return t.hashes
}

// Append is like [Table.Find], but makes each row a new group without looking it up. Find must not be called again
// before the next reset.
func (t *Table) Append(keys []*table.Vector, rows, ids []int32) []int32 {
	t.keys.Append(keys, rows)
	for k := range resize(&ids, len(rows)) {
		ids[k] = int32(t.groups + k)
	}
	t.groups += len(rows)
	return ids
}

// Find returns the group of each of some rows, which are ascending, and adds the groups that are new. It reuses the
// memory of ids. The keys may have any encoding.
func (t *Table) Find(keys []*table.Vector, rows, ids []int32) []int32 {
	resize(&ids, len(rows))
	switch d := &t.direct; {
	case len(rows) == 0:
	case len(keys) == 0:
		clear(ids)
		t.groups = 1
	case len(rows) < minDirectRows || !d.prepare(keys, rows):
		t.findHashed(keys, rows, ids)
	case !d.find(rows, ids):
		t.findHashed(keys, d.missingRows, resize(&d.missingIDs, len(d.missingRows)))
		d.learn(ids)
	}
	return ids
}

func (t *Table) findHashed(keys []*table.Vector, rows, ids []int32) {
	for from := 0; from < len(rows); from += probeRows {
		to := min(from+probeRows, len(rows))
		hashes := t.probe.Hash(keys, rows[from:to])
		t.makeRoom(len(hashes))
		t.warm(hashes)
		t.claim(hashes, ids[from:to])
		t.storeKeys(t.added)
		if len(t.added) == len(hashes) || t.verify(ids[from:to]) {
			continue
		}
		for k, h := range hashes {
			ids[from+k] = t.findOne(h, k)
		}
	}
}

// shift returns the number of bits by which the product of a hash and slotFactor exceeds the index of a slot.
func (t *Table) shift() int { return bits.LeadingZeros64(uint64(len(t.slots) - 1)) }

// makeRoom ensures that there are slots for n more groups.
func (t *Table) makeRoom(n int) {
	if slotsPerGroup*(t.groups+n) <= len(t.slots) {
		return
	}
	slots := resize(&t.slots, 1<<bits.Len(uint(slotsPerGroup*(max(t.groups, t.expected)+n))))
	clear(slots)
	mask := uint32(len(slots) - 1)
	shift := t.shift() & 63
	for id, h := range t.hashes {
		i := uint32(h * slotFactor >> shift)
		for slots[i] != 0 {
			i = (i + 1) & mask
		}
		slots[i] = uint32(h)&^mask | uint32(id+1)
	}
}

// warm loads the first slot of each hash. This loop has no branch to mispredict, so its cache misses overlap.
func (t *Table) warm(hashes []uint64) {
	if len(t.slots) <= cachedSlots {
		return
	}
	shift := t.shift() & 63
	var sum uint32
	for _, h := range hashes {
		sum += t.slots[h*slotFactor>>shift]
	}
	t.sink = sum
}

// claim sets each id to the first group with the row's hash. It gives new ids to the other rows, and lists them in added.
func (t *Table) claim(hashes []uint64, ids []int32) {
	extend(&t.hashes, len(hashes))
	stored := t.hashes
	added := resize(&t.added, len(hashes))
	slots := t.slots
	mask := uint32(len(slots) - 1)
	shift := t.shift() & 63
	next := t.groups
	ids = ids[:len(hashes)]
	for k, h := range hashes {
		for i := uint32(h * slotFactor >> shift); ; i = (i + 1) & mask {
			slot := slots[i]
			if slot == 0 {
				ids[k] = int32(next)
				stored[next] = h
				added[next-t.groups] = int32(k)
				next++
				slots[i] = uint32(h)&^mask | uint32(next)
				break
			}
			if id := slot&mask - 1; slot^uint32(h) <= mask && stored[id] == h {
				ids[k] = int32(id)
				break
			}
		}
	}
	t.hashes = stored[:next]
	t.added = added[:next-t.groups]
}

// storeKeys makes some rows of the probe the next groups.
func (t *Table) storeKeys(rows []int32) {
	if len(rows) == 0 {
		return
	}
	for j, c := range t.keys.All {
		c.appendView(t.probe.keys.All[j], rows)
	}
	t.groups += len(rows)
}

// verify reports whether all rows of the probe are identical to the keys of their groups.
func (t *Table) verify(ids []int32) bool {
	last := len(t.keys.All) - 1
	for j, c := range t.keys.All {
		probe := t.probe.keys.All[j]
		if j == last && c.isPlain() && probe.isPlain() {
			break // Given the other columns, the hash is a bijection of this one.
		}
		if !c.matches(probe, ids) {
			return false
		}
	}
	return true
}

// findOne returns the group of row k of the probe, and adds it if it is new.
func (t *Table) findOne(h uint64, k int) int32 {
	mask := uint32(len(t.slots) - 1)
	i := uint32(h * slotFactor >> t.shift())
	for ; t.slots[i] != 0; i = (i + 1) & mask {
		if id := int(t.slots[i]&mask - 1); t.hashes[id] == h && t.equal(id, k) {
			return int32(id)
		}
	}
	t.hashes = append(t.hashes, h)
	t.storeKeys([]int32{int32(k)})
	t.slots[i] = uint32(h)&^mask | uint32(t.groups)
	return int32(t.groups - 1)
}

func (t *Table) equal(id, k int) bool {
	for j, c := range t.keys.All {
		if !c.equal(id, t.probe.keys.All[j], k) {
			return false
		}
	}
	return true
}
