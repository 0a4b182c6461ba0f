package batch

import (
	"math/bits"
	"unsafe"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/flow/codec"
	"github.com/weirflow/weir/flow/keyhash"
	"github.com/weirflow/weir/internal/base/prefetch"
)

// flat is a table whose groups lie in its slots: a hash alone says which memory a record needs, so one wait serves it, and
// can begin early. It has any number of slots, and who fills it says when it grows.
type flat[K comparable, A any] struct {
	slots []slot[K, A]
	n     int
	keys  *codec.Codec[K]
	accs  *codec.Codec[A]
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

// near is the first slot with a mark, mostly that of its key, or a free one.
func (t *flat[K, A]) near(mark uint64) *slot[K, A] {
	// This is home, which the compiler would call from generic code.
	for at, _ := bits.Mul64(mark*scatter, uint64(len(t.slots))); ; at++ {
		if at >= uint64(len(t.slots)) {
			at = 0
		}
		if s := &t.slots[at]; s.mark == mark || s.mark == 0 {
			return s
		}
	}
}

// find is the slot of a key, or the free one that it would get.
func (t *flat[K, A]) find(mark uint64, key K) *slot[K, A] {
	for at := home(mark, len(t.slots)); ; at++ {
		if at == len(t.slots) {
			at = 0
		}
		if s := &t.slots[at]; s.mark == 0 || s.mark == mark && (s.key == key || t.floats != nil && sameKey(t.floats, s.key, key)) {
			return s
		}
	}
}

// take gives a free slot to a key.
func (t *flat[K, A]) take(s *slot[K, A], mark uint64, key K) {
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

// fetch starts to load the slots of the first fetchKeys hashes.
func (t *flat[K, A]) fetch(hashes []flow.Hash) {
	fetchSlots(unsafe.Pointer(unsafe.SliceData(t.slots)), len(t.slots), t.slotBytes(), hashes)
}

// farFrom is the size in bytes from which on a table is unlikely to be in any cache.
const farFrom = 16 << 20

// fetchSlots asks for two lines for each hash, as a slot may end in the next one, and a key be in the next slot. Where a
// line that is missing is waited for longest it asks for a third.
func fetchSlots(first unsafe.Pointer, slots, size int, hashes []flow.Hash) {
	lines, last := 2, slots*size-1
	if last < touchFrom {
		return
	}
	if last >= farFrom {
		lines = 3
	}
	var at [3 * fetchKeys]unsafe.Pointer
	hashes = hashes[:min(len(hashes), fetchKeys)]
	for i, h := range hashes {
		from := home(markOf(h), slots) * size
		*(*[3]unsafe.Pointer)(at[i*lines:]) = [3]unsafe.Pointer{unsafe.Add(first, from), unsafe.Add(first, min(from+64, last)), unsafe.Add(first, min(from+128, last))}
	}
	prefetch.Lines(&at[0], lines*len(hashes))
}

func (t *flat[K, A]) slotBytes() int { return int(unsafe.Sizeof(slot[K, A]{})) }

// full reports whether one more key would make searches long.
func (t *flat[K, A]) full() bool { return 8*(t.n+1) > 5*len(t.slots) }

// size is all that the table holds.
func (t *flat[K, A]) size() int { return len(t.slots)*t.slotBytes() + t.beside + t.besideAccs }

// resize moves the groups into so many slots.
func (t *flat[K, A]) resize(slots int) {
	old := t.slots
	t.slots = prefetch.Table[slot[K, A]](slots)
	for i := range old {
		if s := &old[i]; s.mark != 0 {
			*t.find(s.mark, s.key) = *s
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
		t.slots = make([]slot[K, A], slots)
	} else {
		clear(t.slots)
	}
	t.n, t.beside, t.besideAccs = 0, 0, 0
}
