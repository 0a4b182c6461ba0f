package state

import (
	"unsafe"

	"github.com/weirflow/weir/flow"
)

// Descriptor says which state this is.
func (m *submaps) Descriptor() Descriptor { return m.f.desc }

// Schema is the shape of the entries. The namespace's is that of the maps' keys.
func (m *submaps) Schema() Schema { return m.f.schema() }

// Entries is the number of entries of all maps, here and on disk.
func (m *submaps) Entries() int64 {
	if m.p != nil {
		return m.p.total
	}
	return int64(m.n)
}

// Bytes is the memory that keys and maps take, without what they point to; that is
// estimated and added if the store has a disk.
func (m *submaps) Bytes() int64 {
	if m.p != nil {
		return m.p.memory()
	}
	return m.t.bytes + m.spilled
}

// Freeze gives access to all entries by key group. It also gives back memory not
// needed since the last call.
func (m *submaps) Freeze(maxParallelism int, r flow.KeyGroupRange) (Frozen, error) {
	m.t.trim()
	g, err := byGroup(m.f.desc, m.t.n, maxParallelism, r, m.t.each)
	if err != nil {
		return nil, err
	}
	return &frozenMaps{m: m, g: g}, nil
}

type frozenMaps struct {
	m          *submaps
	g          *groups[unsafe.Pointer]
	key, value []byte
}

func (z *frozenMaps) Each(g flow.KeyGroup, f func(key, value []byte) error) (err error) {
	of := &z.m.f
	defer caught(of.desc, &err)
	for _, at := range z.g.of(g) {
		s := (*submap)(z.m.t.valueOf(at))
		for i := range s.entries.Len {
			u, v := z.m.pairs.entry(s, i)
			z.key = of.appendKey(z.key[:0], at, u)
			z.value = of.value.Append(z.value[:0], v)
			if err := f(z.key, z.value); err != nil {
				return err
			}
		}
	}
	return nil
}

// Loader takes entries that were written with another schema, or the same. It passes over
// what has expired.
func (m *submaps) Loader(maxParallelism int, written Schema) (Loader, error) {
	f, err := m.f.reading(written)
	if err != nil {
		return nil, err
	}
	return sparse{&mapsLoader{m: m, f: f, max: maxParallelism, entry: f.shape.Make(1)}}, nil
}

type mapsLoader struct {
	m     *submaps
	f     format
	max   int
	entry unsafe.Pointer // where one is decoded
}

func (l *mapsLoader) Load(g flow.KeyGroup, key, value []byte) error {
	k, u, v := l.entry, l.f.shape.nameOf(l.entry), l.f.shape.valueOf(l.entry)
	h, err := l.f.decodeKey(key, g, l.max, k, u)
	if err != nil {
		return err
	}
	if err := l.f.decodeValue(value, v); err != nil {
		return err
	}
	before := l.m.Entries()
	l.m.put(h, k, u, v)
	if l.m.Entries() == before {
		return l.f.twice()
	}
	return nil
}

func (l *mapsLoader) Done() {}

// Mount says that entries which the tables lack may be on a disk.
func (m *submaps) Mount(to Mount) { m.p = newMapPages(m, to) }

// Counts is Entries by key group; nil if only the sum is known.
func (m *submaps) Counts() []int64 { return m.p.by }

// Changed is how many entries have changed since the last Cut, about.
func (m *submaps) Changed() int { return m.p.dirtied.len() }

// Cut freezes what has changed since the last Cut.
func (m *submaps) Cut(put Put, join bool) { m.p.cut(put, join) }

// Flush begins to put what has changed without freezing it.
func (m *submaps) Flush(put Put) { m.p.flush(put) }

// Drain gives about n entries of the cut to put.
func (m *submaps) Drain(n int) (done bool) { return m.p.drain(n) }

// Settled says that all that was put is on disk.
func (m *submaps) Settled() { m.p.cuts.settled() }

// Evict lets go of about n bytes.
func (m *submaps) Evict(n int64) int64 { return m.p.evict(n) }
