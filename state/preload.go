package state

import (
	"bytes"
	"unsafe"

	"github.com/weirflow/weir/flow"
)

// Preloader is a [Paged] state that can read its restored entries into memory with a sequential scan. That costs far
// less than a lookup per entry, and once all entries are in memory, a new key needs no lookup at all.
type Preloader interface {
	// Preload reads about n entries, and reports whether there are more to read. It stops for good when the memory
	// budget is reached.
	Preload(n int) (more bool)
}

// preloadRoom is the free memory that a scan requires.
const preloadRoom = 1 << 20

// preloadScan is the position of a [Preloader]. It is safe to continue after any modification, because an entry that is
// not in memory has its current value on disk.
type preloadScan struct {
	done  bool
	group int    // from the first of the task's key groups
	from  []byte // nil at the start of a key group
}

// next passes the next n entries to load.
func (s *preloadScan) next(m *Mount, n int, load func(g flow.KeyGroup, key, value []byte) error) (more bool) {
	for n > 0 && !s.done {
		if s.group == m.KeyGroups.Len() || !m.Disk.Room(preloadRoom) {
			s.done = true
			break
		}
		g := m.KeyGroups.First + flow.KeyGroup(s.group)
		from := s.from
		left := min(n, chunk)
		s.from = nil
		n -= left
		m.Disk.Scan(g, nil, from, func(key, value []byte) bool {
			left--
			if left < 0 {
				s.from = bytes.Clone(key)
				return false
			}
			if err := load(g, key, value); err != nil {
				m.Disk.Fail(err)
				s.done = true
			}
			return !s.done
		})
		if s.from == nil {
			s.group++
		}
	}
	return !s.done
}

// Preload implements [Preloader].
func (c *cells) Preload(n int) (more bool) {
	t, pg := &c.t, c.t.pages
	if pg.Entries == 0 || t.complete() {
		return false
	}
	k := t.Make(1)
	name := t.nameOf(k)
	return pg.preload.next(&pg.Mount, n, func(g flow.KeyGroup, key, value []byte) error {
		t.Clear(k, 1)
		h, err := c.f.decodeKey(key, g, pg.MaxParallelism, k, name)
		if err != nil {
			return err
		}
		if s, _ := t.find(h, k, name); s != nil {
			return nil
		}
		if err := c.f.decodeValue(value, pg.scratch); err != nil {
			c.f.value.Layout().Clear(pg.scratch, 1)
			return err
		}
		pg.sample(k, name, pg.scratch)
		s, i := t.take(t.place(h, name), h, k, name)
		s.marks[i] = onDisk
		return nil
	})
}

// Preload implements [Preloader].
func (m *submaps) Preload(n int) (more bool) {
	p := m.p
	if p.Entries == 0 || p.complete() {
		return false
	}
	k, u := p.f.key.Layout().Make(1), p.pairs.Make(1)
	return p.preload.next(&p.Mount, n, func(g flow.KeyGroup, key, value []byte) error {
		p.f.key.Layout().Clear(k, 1)
		p.pairs.Clear(u, 1)
		return p.preloadEntry(g, key, value, k, u)
	})
}

// preloadEntry decodes an entry into k and u, and adds it to its map unless that has it.
func (p *mapPages) preloadEntry(g flow.KeyGroup, key, value []byte, k, u unsafe.Pointer) error {
	h, err := p.f.decodeKey(key, g, p.MaxParallelism, k, u)
	if err != nil {
		return err
	}
	if _, i := p.look(h, k, u); i >= 0 {
		return nil
	}
	v := p.pairs.valueOf(u)
	if err := p.f.decodeValue(value, v); err != nil {
		return err
	}
	p.sample(u, v)
	p.add(p.open(h, k), u, v, onDisk, true)
	return nil
}
