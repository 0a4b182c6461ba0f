package batch

import (
	"reflect"
	"unsafe"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/flow/codec"
	"github.com/weirflow/weir/flow/keyhash"
	"github.com/weirflow/weir/operator"
)

// group is an entry of a table, as it is emitted.
type group[K comparable, A any] = operator.KeyValue[K, A]

// chunk is some groups, with the hashes of their keys: a batch, as it is emitted.
type chunk[K comparable, A any] = flow.Batch[group[K, A]]

// chunks hands out memory for groups to several tables, which give it back.
type chunks[K comparable, A any] struct {
	shift int // a chunk has 1<<shift groups
	bytes int // of one chunk
	made  int // chunks in tables
	free  []chunk[K, A]
	keys  *codec.Codec[K]
	accs  *codec.Codec[A]
	// fixedKey and fixedAcc say that nothing has memory of its own.
	fixedKey, fixedAcc bool
	// floats compares keys that hold floats, of which == takes NaNs for different ones; nil for others.
	floats *keyhash.Type
}

func newChunks[K comparable, A any](keys *codec.Codec[K], accs *codec.Codec[A], memory int) *chunks[K, A] {
	c := &chunks[K, A]{keys: keys, accs: accs, fixedKey: keys.Pointerless(), fixedAcc: accs.Pointerless(), floats: floatKeys[K]()}
	size := int(unsafe.Sizeof(group[K, A]{}) + unsafe.Sizeof(flow.Hash(0)))
	// Many tables share the memory, and each has a chunk that is not full.
	for most := min(memory/256, 64<<10); 2<<c.shift*size <= most; c.shift++ {
	}
	c.bytes = size << c.shift
	return c
}

// floatKeys compares keys of a type that holds floats; nil for others.
func floatKeys[K comparable]() *keyhash.Type {
	if t, err := keyhash.Of(reflect.TypeFor[K]()); err == nil && t.Floats() {
		return t
	}
	return nil
}

func sameKey[K comparable](t *keyhash.Type, a, b K) bool {
	return t.Equal(unsafe.Pointer(&a), unsafe.Pointer(&b))
}

func (c *chunks[K, A]) get() chunk[K, A] {
	c.made++
	if n := len(c.free); n > 0 {
		g := c.free[n-1]
		c.free = c.free[:n-1]
		return g
	}
	return chunk[K, A]{Values: make([]group[K, A], 0, 1<<c.shift), Hashes: make([]flow.Hash, 0, 1<<c.shift)}
}

func (c *chunks[K, A]) put(g chunk[K, A]) {
	c.made--
	if c.fixedKey && c.fixedAcc {
		g.Truncate()
	} else {
		g.Reset()
	}
	c.free = append(c.free, g)
}

// drop forgets free chunks, of so many bytes in all if there are as many.
func (c *chunks[K, A]) drop(bytes int) {
	if n := min(len(c.free), (bytes+c.bytes-1)/c.bytes); n > 0 {
		clear(c.free[len(c.free)-n:])
		c.free = c.free[:len(c.free)-n]
	}
}

// trim forgets free chunks, so that the memory may serve for something else.
func (c *chunks[K, A]) trim() { c.free = nil }

// size is what is held, free chunks too.
func (c *chunks[K, A]) size() int { return (c.made + len(c.free)) * c.bytes }

// table maps keys to accumulators: an index with open addressing over groups in chunks, which
// never move.
type table[K comparable, A any] struct {
	mem    *chunks[K, A]
	index  index
	chunks []chunk[K, A]
	n      int
	// beside is the memory of keys and, as measured last, of accumulators.
	beside, besideAccs int
}

// find finds or makes the group of a key. h is the key's hash.
func (t *table[K, A]) find(h flow.Hash, key K) (g *group[K, A], isNew bool) {
	if g := t.look(h, key); g != nil {
		return g, false
	}
	if t.index.full() {
		t.index.grow()
	}
	t.n++
	t.index.enter(h, t.n)
	return t.add(h, key), true
}

// look finds the group of a key, or nil.
func (t *table[K, A]) look(h flow.Hash, key K) *group[K, A] {
	slots := t.index.slots
	if len(slots) == 0 {
		return nil
	}
	tag := mixed(h) >> 32
	for at := tag; ; at++ {
		s := slots[at&uint64(len(slots)-1)]
		if s == 0 {
			return nil
		}
		if s>>32 == tag {
			if g := t.group(uint32(s)); t.is(g, key) {
				return g
			}
		}
	}
}

// group is the group with a number, from 1.
func (t *table[K, A]) group(n uint32) *group[K, A] {
	i, shift := uint(n)-1, t.mem.shift&63
	return &t.chunks[i>>shift].Values[i&(1<<shift-1)]
}

func (t *table[K, A]) is(g *group[K, A], key K) bool {
	return g.Key == key || t.mem.floats != nil && sameKey(t.mem.floats, g.Key, key)
}

// touchFrom is the size in bytes of an index from which on groups are loaded ahead.
const touchFrom = 128 << 10

func (t *table[K, A]) add(h flow.Hash, key K) *group[K, A] {
	last := len(t.chunks) - 1
	if last < 0 || len(t.chunks[last].Values) == 1<<t.mem.shift {
		t.chunks = append(t.chunks, t.mem.get())
		last++
	}
	c := &t.chunks[last]
	n := len(c.Values)
	c.Values, c.Hashes = c.Values[:n+1], append(c.Hashes, h)
	g := &c.Values[n]
	*g = group[K, A]{Key: key}
	if !t.mem.fixedKey {
		t.beside += t.mem.keys.MemSize([]K{key}) - int(unsafe.Sizeof(key))
	}
	return g
}

// emit lends all groups to f, in batches.
func (t *table[K, A]) emit(f func(b *flow.Batch[group[K, A]]) error) error {
	for _, c := range t.chunks {
		for len(c.Values) > 0 {
			n := min(len(c.Values), emitBatch)
			if err := f(&chunk[K, A]{Values: c.Values[:n:n], Hashes: c.Hashes[:n:n]}); err != nil {
				return err
			}
			c.Values = c.Values[n:]
			c.Hashes = c.Hashes[n:]
		}
	}
	return nil
}

// growth is the memory that the next call of find needs for its index, the old one and
// the new one at once.
func (t *table[K, A]) growth() int {
	if t.index.full() {
		return 16*len(t.index.slots) + 128
	}
	return 0
}

// measure looks at all accumulators.
func (t *table[K, A]) measure() {
	if t.mem.fixedAcc {
		return
	}
	t.besideAccs = 0
	for _, c := range t.chunks {
		for i := range c.Values {
			t.besideAccs += t.mem.accs.MemSize([]A{c.Values[i].Value}) - int(unsafe.Sizeof(c.Values[i].Value))
		}
	}
}

// size is the memory that reset gives back.
func (t *table[K, A]) size() int {
	return len(t.chunks)*t.mem.bytes + 8*len(t.index.slots) + t.beside + t.besideAccs
}

// besides is size without chunks.
func (t *table[K, A]) besides() int { return 8*len(t.index.slots) + t.beside + t.besideAccs }

// reset empties the table. keep keeps its index, for a table that fills again at once.
func (t *table[K, A]) reset(keep bool) {
	for _, c := range t.chunks {
		t.mem.put(c)
	}
	clear(t.chunks)
	t.chunks = t.chunks[:0]
	t.index.n = 0
	if keep {
		clear(t.index.slots)
	} else {
		t.index.slots = nil
	}
	t.n, t.beside, t.besideAccs = 0, 0, 0
}
