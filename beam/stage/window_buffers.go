package stage

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/weirflow/weir/beam/coder"
	"github.com/weirflow/weir/beam/window"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/state"
)

// windowBuffers buffers elements by window, whether or not they are partitioned by key. The elements are in keyed
// state, so they are checkpointed and not limited by memory; the in-memory index takes a few words per page of several
// kilobytes.
//
// The state key is the smallest number that hashes into the element's key group, so on rescaling the elements move with
// their key group. Elements without a key use the subtask's first key group.
type windowBuffers struct {
	pages   *state.Cells[uint64, bufferPageID, bufferPage]
	buffers map[window.Window]*windowBuffer
	next    uint64 // the number of the next page
	groups  groupNumbers
	first   flow.KeyGroup
}

// groupNumbers finds a representative number for each key group.
type groupNumbers struct {
	of    func(uint64) flow.Hash
	total int
	found map[flow.KeyGroup]uint64
	tried uint64 // all smaller numbers have been examined
}

func (g *groupNumbers) number(k flow.KeyGroup) uint64 {
	for {
		if n, ok := g.found[k]; ok {
			return n
		}
		of := flow.KeyGroupOf(g.of(g.tried), g.total)
		if _, ok := g.found[of]; !ok {
			g.found[of] = g.tried
		}
		g.tried++
	}
}

// bufferPageID identifies a page. Page numbers increase across all buffers.
type bufferPageID struct {
	Window window.Window `msgpack:"w"`
	No     uint64        `msgpack:"n"`
}

// bufferPage holds some elements of a buffer, none of which is earlier than Hold.
type bufferPage struct {
	Data  []byte    `msgpack:"d"`
	Count int32     `msgpack:"n"`
	Hold  flow.Time `msgpack:"h"`
}

// windowBuffer is the in-memory index of one window's buffer.
type windowBuffer struct {
	hold  window.Time
	pages []bufferPageRef   // oldest first
	last  map[uint64]uint64 // the latest page of each state key
}

type bufferPageRef struct{ no, key uint64 }

// open declares the state under the given name, and rebuilds the index from it.
func (p *windowBuffers) open(ctx *operator.Context, name string) (err error) {
	p.groups = groupNumbers{of: hashOf, total: ctx.State.MaxParallelism(), found: map[flow.KeyGroup]uint64{}}
	p.first = ctx.State.KeyGroups().First
	p.pages, err = state.NewCells[uint64, bufferPageID, bufferPage](ctx.State, state.Descriptor{Operator: ctx.Operator, Name: name})
	if err != nil {
		return err
	}
	p.buffers = map[window.Window]*windowBuffer{}
	p.pages.Each(func(_ flow.Hash, key uint64, id bufferPageID, s *bufferPage) bool {
		p.indexPage(id, bufferPageRef{id.No, key}, coder.MillisOf(s.Hold))
		return true
	})
	for _, l := range p.buffers {
		slices.SortFunc(l.pages, func(a, b bufferPageRef) int { return cmp.Or(cmp.Compare(a.no, b.no), cmp.Compare(a.key, b.key)) })
	}
	return nil
}

func (p *windowBuffers) indexPage(id bufferPageID, r bufferPageRef, hold window.Time) {
	l := p.buffers[id.Window]
	if l == nil {
		l = &windowBuffer{hold: hold, last: map[uint64]uint64{}}
		p.buffers[id.Window] = l
	}
	l.hold = min(l.hold, hold)
	l.pages = append(l.pages, r)
	l.last[r.key] = max(l.last[r.key], r.no)
	p.next = max(p.next, id.No+1)
}

// add copies elements into the buffer of a window. None of them may be earlier than hold, and those with keys must all
// belong to key group g.
func (p *windowBuffers) add(g flow.KeyGroup, w window.Window, data []byte, count int32, hold window.Time) {
	key := p.groups.number(g)
	hash := p.groups.of(key)
	if l := p.buffers[w]; l != nil {
		if last, ok := l.last[key]; ok {
			s, _ := p.pages.Ref(hash, key, bufferPageID{w, last})
			if len(s.Data)+len(data) <= pageBytes {
				s.Data = append(s.Data, data...)
				s.Count += count
				s.Hold = min(s.Hold, hold.Time())
				l.hold = min(l.hold, hold)
				return
			}
		}
	}
	id := bufferPageID{w, p.next}
	p.pages.Put(hash, key, id, bufferPage{Data: slices.Clone(data), Count: count, Hold: hold.Time()})
	p.indexPage(id, bufferPageRef{id.No, key}, hold)
}

// read calls f for each page of a buffer, oldest first. f may retain the chunk.
func (p *windowBuffers) read(w window.Window, f func(Chunk) error) error {
	if l := p.buffers[w]; l != nil {
		for _, r := range l.pages {
			s := p.pages.Find(p.groups.of(r.key), r.key, bufferPageID{w, r.no})
			if s == nil {
				return fmt.Errorf("the buffered elements of window %v are missing", w)
			}
			if err := f(Chunk{Data: slices.Clone(s.Data), Count: s.Count}); err != nil {
				return err
			}
		}
	}
	return nil
}

// drop deletes a buffer.
func (p *windowBuffers) drop(w window.Window) {
	if l := p.buffers[w]; l != nil {
		for _, r := range l.pages {
			p.pages.Delete(p.groups.of(r.key), r.key, bufferPageID{w, r.no})
		}
		delete(p.buffers, w)
	}
}

// windows returns the buffered windows for which f returns true, sorted by their end.
func (p *windowBuffers) windows(f func(window.Window) bool) []window.Window {
	var all []window.Window
	for w := range p.buffers {
		if f(w) {
			all = append(all, w)
		}
	}
	slices.SortFunc(all, func(a, b window.Window) int {
		return cmp.Or(cmp.Compare(a.Last(), b.Last()), cmp.Compare(a.Start, b.Start), cmp.Compare(a.Data, b.Data))
	})
	return all
}

// hold returns the earliest hold of all buffers, or window.MaxTime if there are none.
func (p *windowBuffers) hold() window.Time {
	t := window.MaxTime
	for _, l := range p.buffers {
		t = min(t, l.hold)
	}
	return t
}
