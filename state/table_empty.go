package state

import (
	"unsafe"

	"github.com/weirflow/weir/flow"
)

// empty calls f for all entries and removes them. f must not use t. Entry after entry as they lie is many
// times faster than by their keys. With again the memory stays, if much of it was used.
func (t *table) empty(again bool, f func(h flow.Hash, e unsafe.Pointer)) {
	if t.pages != nil {
		t.emptyPages(f)
		return
	}
	t.each(func(h flow.Hash, e unsafe.Pointer) bool { f(h, e); return true })
	t.n, again = 0, again && 8*t.n > t.slots()
	if !again {
		t.restart()
		return
	}
	t.forget()
	for d := 0; d < len(t.dir); d += len(t.dir) >> t.dir[d].depth {
		s := t.dir[d]
		clear(s.tags)
		t.Clear(s.slots, s.len())
		s.used = 0
	}
}

// slots is how many entries there is room for.
func (t *table) slots() (n int) {
	for d := 0; d < len(t.dir); d += len(t.dir) >> t.dir[d].depth {
		n += t.dir[d].len()
	}
	return n
}

// emptyPages is empty where entries may be on disk.
func (t *table) emptyPages(f func(h flow.Hash, e unsafe.Pointer)) {
	pg := t.pages
	for d := 0; d < len(t.dir); d += len(t.dir) >> t.dir[d].depth {
		s := t.dir[d]
		for i := uint64(0); i <= s.mask; {
			if s.tags[i] == 0 || s.marks[i]&gone != 0 {
				i++
				continue
			}
			h, e := t.hashAt(s, i), s.at(i)
			f(h, e)
			t.strike(h, e, t.nameOf(e), s, i) // it is gone, or another entry is in the slot now
		}
	}
	t.eachOnDisk(func(h flow.Hash, e unsafe.Pointer) bool {
		f(h, e)
		s, i := t.take(t.place(h, t.nameOf(e)), h, e, t.nameOf(e))
		s.marks[i] = onDisk | gone | pg.cur
		pg.hidden++
		pg.dirtied++
		pg.add(h, -1)
		return true
	})
}
