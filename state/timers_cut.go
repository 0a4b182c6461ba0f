package state

import (
	"bytes"
	"slices"
	"unsafe"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/flow/layout"
)

// Entries is how many timers there are, here and on disk, at least.
func (t *timers) Entries() int64 {
	if t.p != nil {
		return t.p.total
	}
	return int64(t.known.n)
}

// Counts is Entries by key group; nil if only the sum is known.
func (t *timers) Counts() []int64 { return t.p.by }

// Changed is how many timers have changed since the last Cut, about.
func (t *timers) Changed() int { return len(t.p.dirtied) }

// Cut freezes what has changed since the last Cut.
func (t *timers) Cut(put Put, join bool) {
	t.p.freeze(put, join)
	t.p.list()
}

// Flush begins to put what has changed without freezing it.
func (t *timers) Flush(put Put) {
	t.p.flush(put)
	t.p.list()
}

// list has Drain go through what has changed, and what is left of a flush.
func (p *timerPages) list() {
	p.leaving, p.dirtied = joined(p.leaving[p.next:], p.dirtied)
	p.next = 0
	p.bury, p.gone = append(p.bury, p.gone...), p.gone[:0]
}

// Drain gives about n timers of the cut to put, and forgets deleted ones that
// hide nothing any more.
func (t *timers) Drain(n int) (done bool) {
	p := t.p
	if p.from == 0 {
		return true
	}
	defer failEncode(p.Disk, t.f.desc)
	for ; n > 0 && p.next < len(p.leaving); n-- {
		i := p.leaving[p.next]
		p.next++
		p.marks[i] &^= listing(p.from)
		if p.marks[i]&p.from != 0 {
			t.give(i)
		}
	}
	for ; n > 0 && len(p.bury) > 0; n-- {
		i := p.bury[len(p.bury)-1]
		p.bury = p.bury[:len(p.bury)-1]
		switch m := p.marks[i]; {
		case m&gone == 0 || m&dirty != 0:
			// It is there again, or it will be put once more.
		case m&p.flying != 0:
			p.gone = append(p.gone, i)
		default:
			t.forget(i)
		}
	}
	if p.next < len(p.leaving) || len(p.bury) > 0 {
		return false
	}
	p.leaving = p.leaving[:0]
	p.next = 0
	p.drained()
	return true
}

// forget lets go of timer i, which is in no list.
func (t *timers) forget(i uint32) {
	t.known.remove(t.timer(i).h, t.keyOf(i), t.idOf(t.nameOf(i), t.p.ats[i]))
	t.p.marks[i] &= listed
	t.release(i)
}

// give puts a changed timer.
func (t *timers) give(i uint32) {
	p := t.p
	if p.marks[i]&gone != 0 {
		p.put(t.group(i), t.encoded(i), nil)
		p.gone = append(p.gone, i)
	} else {
		p.put(t.group(i), t.encoded(i), p.value)
		t.sample(i)
	}
	p.marks[i] = p.given(p.marks[i])
}

// giveNow puts a frozen timer that is about to change.
func (t *timers) giveNow(i uint32) {
	defer failEncode(t.p.Disk, t.f.desc)
	t.give(i)
}

// Settled says that what was put at the earliest cut that has not settled is on
// disk.
func (t *timers) Settled() { t.p.settled() }

// Evict lets go of about n bytes: the timers that are due last. It keeps a quarter of
// those that are here.
func (t *timers) Evict(n int64) int64 {
	p := t.p
	before := t.Bytes()
	if p.here == 0 {
		t.shrink()
		return before - t.Bytes()
	}
	// What one timer takes, with its places in the tables and its part of a list.
	each := max(before/p.here, 1)
	want := min(max(n/each, p.here/8)+1, p.here*3/4)
	from := t.lateTime(want)
	for _, d := range t.heap {
		if d.at < from || want <= 0 {
			continue
		}
		for i := t.lists[d.list].head; i != none && want > 0; {
			next := t.timer(i).next
			if p.idle(p.marks[i]) {
				t.letGo(i)
				want--
			}
			i = next
		}
		if t.lists[d.list].head == none {
			t.empty++
		}
	}
	p.look()
	t.recount()
	t.sweep()
	t.shrink()
	return before - t.Bytes()
}

// lateTime is a time so that about n timers are due then or later.
func (t *timers) lateTime(n int64) flow.Time {
	const samples = 512
	all := uint32(t.timers.Len)
	ats := make([]flow.Time, 0, samples)
	step := max(all/samples, 1)
	for i := uint32(0); i < all; i += step {
		if t.timer(i).list != none && t.p.marks[i]&gone == 0 {
			ats = append(ats, t.p.ats[i])
		}
	}
	if len(ats) == 0 {
		return flow.MinTime
	}
	slices.Sort(ats)
	keep := int64(len(ats)) - (n*int64(len(ats))+t.p.here-1)/t.p.here
	return ats[min(max(keep, 0), int64(len(ats))-1)]
}

// letGo forgets timer i, which is on disk, and takes its group's cursor back to it.
func (t *timers) letGo(i uint32) {
	p := t.p
	c := t.cursorOf(i)
	at := p.ats[i]
	if !c.open || at < c.at || at == c.at && bytes.Compare(t.encoded(i), c.key) < 0 {
		c.open, c.at, c.key = true, at, append(c.key[:0], t.encoded(i)...)
	}
	t.unlink(i)
	t.forget(i)
	p.here--
}

// shrink gives memory back where less than a quarter of it is used: it numbers timers
// and lists anew.
func (t *timers) shrink() {
	t.known.trim()
	t.times.trim()
	if cap(t.heap) > least && len(t.heap) < cap(t.heap)/4 {
		t.heap = slices.Clone(t.heap)
	}
	if t.timers.Len > least && t.known.n < t.timers.Len/4 {
		t.renumber()
	}
	if len(t.lists) > least && t.times.n < len(t.lists)/4 {
		t.renumberLists()
	}
}

// least is how many timers or lists may always be there.
const least = 4096

func (t *timers) renumber() {
	p := t.p
	to := make([]uint32, t.timers.Len)
	for i := range to {
		to[i] = none
	}
	timers := layout.Slice{Data: t.slot.Make(t.known.n), Cap: t.known.n}
	marks := make([]mark, 0, t.known.n)
	ats := make([]flow.Time, 0, t.known.n)
	t.known.each(func(_ flow.Hash, e unsafe.Pointer) bool {
		number := (*uint32)(t.known.valueOf(e))
		i := *number
		*number = uint32(timers.Len)
		to[i] = *number
		t.slot.Set(t.slot.At(timers.Data, timers.Len), unsafe.Pointer(t.timer(i)))
		timers.Len++
		marks = append(marks, p.marks[i])
		ats = append(ats, p.ats[i])
		return true
	})
	at := func(i uint32) uint32 {
		if i == none {
			return none
		}
		return to[i]
	}
	t.timers = timers
	for i := range marks {
		if e := t.timer(uint32(i)); marks[i]&gone == 0 {
			e.prev, e.next = at(e.prev), at(e.next)
		}
	}
	for _, d := range t.heap {
		l := &t.lists[d.list]
		l.head, l.tail = at(l.head), at(l.tail)
	}
	t.freeTmr = none
	p.marks = marks
	p.ats = ats
	known := func(list []uint32) []uint32 {
		kept := make([]uint32, 0, len(list))
		for _, i := range list {
			if to[i] != none {
				kept = append(kept, to[i])
			}
		}
		return kept
	}
	p.dirtied, p.leaving, p.next = known(p.dirtied), known(p.leaving[p.next:]), 0
	p.gone, p.bury = known(p.gone), known(p.bury)
}

func (t *timers) renumberLists() {
	to := make([]uint32, len(t.lists))
	lists := make([]timerList, 0, len(t.heap))
	for i := range t.heap {
		d := &t.heap[i]
		to[d.list] = uint32(len(lists))
		lists = append(lists, t.lists[d.list])
		d.list = to[d.list]
	}
	t.times.each(func(_ flow.Hash, e unsafe.Pointer) bool {
		list := (*uint32)(t.times.valueOf(e))
		*list = to[*list]
		return true
	})
	for i := range uint32(t.timers.Len) {
		if e := t.timer(i); e.list != none && t.p.marks[i]&gone == 0 {
			e.list = to[e.list]
		}
	}
	t.lists = lists
	t.freeList = none
	t.recent = none
}
