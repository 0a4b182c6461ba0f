package aggregate

import (
	"encoding/binary"
	"unsafe"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/base/prefetch"
	"github.com/weirflow/weir/sql/rowenc"
)

// keyTable assigns consecutive ids to encoded keys, and stores a note with each. It has no pointer per key, so millions
// of keys cost the garbage collector nothing. The zero value is empty.
type keyTable struct {
	slots []keySlot // open addressing with linear probing
	// offsets locates each key: the index of its block in the upper 32 bits, and its offset in the lower ones.
	offsets []uint64
	blocks  [][]byte // length-prefixed keys and notes, which never change once they are written
	bytes   int64
}

type keySlot struct{ hash, id uint32 } // The id counts from 1; 0 marks a free slot.

const (
	minKeyBlock = 4 << 10
	maxKeyBlock = 256 << 10
	// keyOverhead is the average size of a key's slots and offset.
	keyOverhead = 36
)

// slotHash mixes a hash, because the keys of a task agree in the bits that select their key group.
func slotHash(h flow.Hash) uint32 { return uint32((uint64(h) * 0x9e3779b97f4a7c15) >> 32) }

func (t *keyTable) len() int { return len(t.offsets) }

// find returns the id of a key. If the key is new, find adds it if insert is true, and otherwise returns -1.
func (t *keyTable) find(hash uint32, key, note string, insert bool) int {
	if t.slots == nil {
		t.slots = make([]keySlot, 256)
	}
	mask := uint32(len(t.slots) - 1)
	for i := hash & mask; ; i = (i + 1) & mask {
		s := &t.slots[i]
		if s.id == 0 {
			if !insert {
				return -1
			}
			t.add(key, note)
			s.hash, s.id = hash, uint32(t.len())
			if 2*t.len() > len(t.slots) {
				t.grow()
			}
			return t.len() - 1
		}
		if s.hash == hash {
			if stored, _ := rowenc.CutText(t.entry(int(s.id - 1))); stored == key {
				return int(s.id - 1)
			}
		}
	}
}

func (t *keyTable) grow() {
	old := t.slots
	t.slots = prefetch.Table[keySlot](2 * len(old))
	mask := uint32(len(t.slots) - 1)
	for _, s := range old {
		if s.id == 0 {
			continue
		}
		i := s.hash & mask
		for t.slots[i].id != 0 {
			i = (i + 1) & mask
		}
		t.slots[i] = s
	}
}

func (t *keyTable) add(key, note string) {
	need := len(key) + len(note) + 2*binary.MaxVarintLen32
	if last := len(t.blocks) - 1; last < 0 || cap(t.blocks[last])-len(t.blocks[last]) < need {
		size := max(min(int(t.bytes), maxKeyBlock), minKeyBlock, need)
		t.blocks = append(t.blocks, make([]byte, 0, size))
	}
	t.bytes += int64(len(key) + len(note) + 2 + keyOverhead)
	b := &t.blocks[len(t.blocks)-1]
	t.offsets = append(t.offsets, uint64(len(t.blocks)-1)<<32|uint64(len(*b)))
	*b = rowenc.AppendText(rowenc.AppendText(*b, key), note)
}

func (t *keyTable) entry(id int) string {
	offset := t.offsets[id]
	return rowenc.Lent(t.blocks[offset>>32][uint32(offset):])
}

// get returns the key and the note of an id.
func (t *keyTable) get(id int) (key, note string) {
	key, rest := rowenc.CutText(t.entry(id))
	note, _ = rowenc.CutText(rest)
	return key, note
}

// prefetch requests the memory of the keys with up to prefetchDistance hashes, and returns the probable ids of those that exist.
func (t *keyTable) prefetch(hashes []flow.Hash, ids *[prefetchDistance]int) []int {
	if t.len() < groupsPerBlock {
		return nil
	}
	var at [prefetchDistance]unsafe.Pointer
	mask, n := uint32(len(t.slots)-1), 0
	for i, h := range hashes {
		at[i] = unsafe.Pointer(&t.slots[slotHash(h)&mask])
	}
	prefetch.Lines(&at[0], len(hashes))
	for _, h := range hashes {
		hash := slotHash(h)
		for i := hash & mask; t.slots[i].id != 0; i = (i + 1) & mask {
			if t.slots[i].hash == hash {
				ids[n] = int(t.slots[i].id - 1)
				at[n] = unsafe.Pointer(&t.offsets[ids[n]])
				n++
				break
			}
		}
	}
	prefetch.Lines(&at[0], n)
	for i, id := range ids[:n] {
		offset := t.offsets[id]
		at[i] = unsafe.Pointer(&t.blocks[offset>>32][uint32(offset)])
	}
	prefetch.Lines(&at[0], n)
	return ids[:n]
}
