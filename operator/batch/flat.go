package batch

import (
	"encoding/binary"
	"math/bits"
	"unsafe"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/flow/codec"
	"github.com/weirflow/weir/flow/keyhash"
	"github.com/weirflow/weir/internal/base/prefetch"
)

// flat is a table whose groups lie in its slots: a hash alone says which memory a record needs, so one wait serves it, and
// can begin early. It has any number of slots, and who fills it says when it grows.
//
// A search reads the tags, which are small enough to stay in the cache. It therefore loads only the slot that it wants,
// even when the table is nearly full.
type flat[K comparable, A any] struct {
	slots []slot[K, A]
	// tags has a byte of the mark of each slot, or 0 if the slot is free. A word of zeros follows the last one.
	tags []byte
	n    int
	keys *codec.Codec[K]
	accs *codec.Codec[A]
	// floats compares keys that hold floats; nil for others.
	floats *keyhash.Type
	// beside is the memory of keys and, as measured last, of accumulators.
	beside, besideAccs int
}

// slot is free where its mark is 0.
type slot[K comparable, A any] struct {
	mark uint64
	key  K
	acc  A
}

// homeless is the hash whose mark is 0. Its keys have no place in the table.
const homeless = 0x8f1bbcdcbfa53e0b

func markOf(h flow.Hash) uint64 { return uint64(h) ^ homeless }

const scatter = 0xd6e8feb86659fd93

// home is the slot at which the search for a mark begins. Marks keep their order in a table of another size, which is
// therefore filled from its beginning to its end.
func home(mark uint64, slots int) int {
	at, _ := bits.Mul64(mark*scatter, uint64(slots))
	return int(at)
}

func tagOf(mark uint64) byte { return max(byte(mark*scatter>>24), 1) }

// candidate returns how many of the eight tags at a position come before the first that is free or equals tag.
func candidate(tags []byte, at int, tag byte) int {
	const lows = 0x0101010101010101
	word := binary.LittleEndian.Uint64(tags[at:])
	other := word ^ uint64(tag)*lows
	return bits.TrailingZeros64(((word-lows)&^word|(other-lows)&^other)&(lows<<7)) / 8
}

// probe returns the first slot that is free or has the tag of a mark. It begins after a slot, or at home if that is -1.
func probe(tags []byte, mark uint64, after int) int {
	slots := len(tags) - 8
	at := after + 1
	if after < 0 {
		at = home(mark, slots)
	}
	for {
		n := candidate(tags, at, tagOf(mark))
		at += n
		if at >= slots {
			at = 0
		} else if n < 8 {
			return at
		}
	}
}

// guess appends the slot that each hash most likely has, or would get.
func guess(to []int, tags []byte, hashes []flow.Hash) []int {
	slots := len(tags) - 8
	var lines [prefetch.Burst]unsafe.Pointer
	for i, h := range hashes {
		if ahead := i + 4*len(lines); i%len(lines) == 0 && ahead+len(lines) <= len(hashes) && slots >= touchFrom {
			for j := range lines {
				lines[j] = unsafe.Pointer(&tags[home(markOf(hashes[ahead+j]), slots)])
			}
			prefetch.Lines(&lines[0], len(lines))
		}
		at := home(markOf(h), slots)
		n := candidate(tags, at, tagOf(markOf(h)))
		at += n
		if n == 8 || at >= slots {
			at = probe(tags, markOf(h), at-1)
		}
		to = append(to, at)
	}
	return to
}

// find returns the slot of a key, or the free one that it would get.
func (t *flat[K, A]) find(mark uint64, key K) int {
	for at := -1; ; {
		at = probe(t.tags, mark, at)
		if s := &t.slots[at]; t.tags[at] == 0 || s.mark == mark && (s.key == key || t.floats != nil && sameKey(t.floats, s.key, key)) {
			return at
		}
	}
}

// take gives a free slot to a key.
func (t *flat[K, A]) take(at int, mark uint64, key K) {
	t.tags[at] = tagOf(mark)
	s := &t.slots[at]
	s.mark = mark
	s.key = key
	t.n++
	if !t.keys.Pointerless() {
		t.beside += t.keys.MemSize(unsafe.Slice(&s.key, 1)) - int(unsafe.Sizeof(key))
	}
}

// fetchKeys is for how many keys memory is asked for at a time, and fetchAhead how many records before they are needed.
const (
	fetchKeys  = prefetch.Burst / 2
	fetchAhead = 4 * fetchKeys
)

// fetch starts to load the first fetchKeys of some slots. It asks for two lines, as a slot may end in the next one.
func (t *flat[K, A]) fetch(slots []int) {
	var lines [fetchKeys][2]unsafe.Pointer
	slots = slots[:min(len(slots), fetchKeys)]
	for i, at := range slots {
		s := &t.slots[min(at, len(t.slots)-1)]
		lines[i][0] = unsafe.Pointer(s)
		lines[i][1] = unsafe.Add(unsafe.Pointer(s), min(unsafe.Sizeof(*s)-1, 64))
	}
	prefetch.Lines(&lines[0][0], 2*len(slots))
}

// slotBytes is the size of a slot with its tag.
func (t *flat[K, A]) slotBytes() int { return int(unsafe.Sizeof(slot[K, A]{})) + 1 }

// full reports whether one more key would make searches long.
func (t *flat[K, A]) full() bool { return 16*(t.n+1) > 13*len(t.slots) }

// size is all that the table holds.
func (t *flat[K, A]) size() int { return len(t.slots)*t.slotBytes() + t.beside + t.besideAccs }

// allocate replaces the slots with free ones.
func (t *flat[K, A]) allocate(slots int) {
	t.slots = prefetch.Table[slot[K, A]](slots)
	t.tags = make([]byte, slots+8)
	clear(t.tags) // The system would map each fresh page twice, to be read and to be written.
}

// resize moves the groups into so many slots.
func (t *flat[K, A]) resize(slots int) {
	old := t.slots
	t.allocate(slots)
	for i := range old {
		if s := &old[i]; s.mark != 0 {
			at := t.find(s.mark, s.key)
			t.slots[at] = *s
			t.tags[at] = tagOf(s.mark)
		}
	}
}

// measure looks at all accumulators.
func (t *flat[K, A]) measure() {
	t.besideAccs = 0
	for i := range t.slots {
		if s := &t.slots[i]; s.mark != 0 {
			t.besideAccs += t.accs.MemSize(unsafe.Slice(&s.acc, 1)) - int(unsafe.Sizeof(s.acc))
		}
	}
}

// reset empties the table, and leaves it so many slots at most.
func (t *flat[K, A]) reset(slots int) {
	if len(t.slots) > slots {
		t.allocate(slots)
	} else {
		clear(t.slots)
		clear(t.tags)
	}
	t.n, t.beside, t.besideAccs = 0, 0, 0
}
