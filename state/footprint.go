package state

import (
	"unsafe"

	"github.com/weirflow/weir/flow"
)

// Footprint returns the memory that a state uses in a store without a disk. Unlike Bytes, it includes the memory that
// keys and values point to, and so takes time proportional to the number of entries.
func Footprint(r Resident) int64 {
	if m, ok := r.(interface{ footprint() int64 }); ok {
		return max(m.footprint(), r.Bytes())
	}
	return r.Bytes()
}

func (c *cells) footprint() int64 {
	size := c.t.bytes
	if c.t.pages == nil && !c.f.pointerless() {
		c.t.each(func(_ flow.Hash, e unsafe.Pointer) bool {
			size += int64(c.f.behind(e, c.t.nameOf(e), c.t.valueOf(e)))
			return true
		})
	}
	return size
}

func (m *submaps) footprint() int64 {
	size := m.Bytes()
	if m.p != nil || m.f.pointerless() {
		return size
	}
	m.t.each(func(_ flow.Hash, e unsafe.Pointer) bool {
		size += int64(m.f.key.MemSize(e, 1)) - int64(m.f.key.Layout().Size)
		s := (*submap)(m.t.valueOf(e))
		for i := range s.entries.Len {
			u, v := m.pairs.entry(s, i)
			size += int64(m.f.ns.MemSize(u, 1)+m.f.value.MemSize(v, 1)) - int64(m.f.ns.Layout().Size+m.f.value.Layout().Size)
		}
		return true
	})
	return size
}
