package state

import (
	"unsafe"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/flow/layout"
)

// cut begins a cut that freezes what is dirty.
func (p *mapPages) cut(put Put, join bool) {
	p.freeze(put, join)
	p.list()
}

// flush begins a cut that does not.
func (p *mapPages) flush(put Put) {
	p.cuts.flush(put)
	p.list()
}

// list has drain go through what has changed, and what is left of a flush.
func (p *mapPages) list() {
	p.leaving.skip(p.next)
	p.next = 0
	if p.leaving.len() < p.dirtied.len() {
		p.leaving, p.dirtied = p.dirtied, p.leaving
	}
	p.leaving.move(&p.dirtied)
	p.bury.move(&p.gone)
}

// give puts a changed entry.
func (p *mapPages) give(s *pagedMap, i int) {
	m := s.marks[i]
	u, v := p.entry(s, i)
	p.key = p.f.appendKey(p.key[:0], s.k, u)
	if m&gone != 0 {
		p.put(p.group(s.h), p.key, nil)
		p.gone.push(s, u)
	} else {
		p.value = p.f.value.Append(p.value[:0], v)
		p.put(p.group(s.h), p.key, p.value)
		p.sample(u, v)
	}
	s.marks[i] = p.given(m)
}

// giveNow puts a frozen entry that is about to change.
func (p *mapPages) giveNow(s *pagedMap, i int) {
	defer failEncode(p.Disk, p.f.desc)
	p.give(s, i)
}

// drain puts about n entries of the cut, and forgets deleted ones that hide nothing.
func (p *mapPages) drain(n int) (done bool) {
	if p.from == 0 {
		return true
	}
	defer failEncode(p.Disk, p.f.desc)
	for ; n > 0 && p.next < p.leaving.len(); n-- {
		s, u := p.leaving.at(p.next)
		p.next++
		if i := p.pairs.find(&s.submap, u); i >= 0 && s.marks[i]&p.from != 0 {
			p.give(s, i)
		}
	}
	p.forget(&n)
	if p.next < p.leaving.len() || p.bury.len() > 0 {
		return false
	}
	p.leaving.cut(0)
	p.next = 0
	p.cuts.drained()
	return true
}

// forget drops about n deleted entries that hide nothing any more.
func (p *mapPages) forget(n *int) {
	for ; *n > 0 && p.bury.len() > 0; *n-- {
		last := p.bury.len() - 1
		s, u := p.bury.at(last)
		i := p.pairs.find(&s.submap, u)
		switch {
		case i < 0 || s.marks[i]&gone == 0 || s.marks[i]&dirty != 0:
			// It is there again, or it will be put once more.
		case s.marks[i]&p.flying != 0:
			p.gone.push(s, u)
		default:
			p.drop(s, i)
			p.close(s)
		}
		p.bury.cut(last)
	}
}

// evict lets go of about n bytes: a clock over all entries, map by map.
func (p *mapPages) evict(n int64) int64 {
	before := p.memory()
	var some []*pagedMap
	for rounds := 0; rounds < 2 && before-p.memory() < n; {
		if p.hand.some(&p.t, chunk, func(_ flow.Hash, e unsafe.Pointer) {
			some = append(some, *(**pagedMap)(p.t.valueOf(e)))
		}) {
			rounds++
		}
		for _, s := range some {
			p.thin(s)
		}
		some = some[:0]
	}
	p.t.trim()
	return before - p.memory()
}

// thin lets go of those entries of a map that were not used since the last time.
func (p *mapPages) thin(s *pagedMap) {
	if p.complete() {
		p.left, p.thinned = departed{}, departed{} // all that had left is here again
	}
	for i := s.entries.Len - 1; i >= 0; i-- {
		switch m := s.marks[i]; {
		case !p.idle(m):
		case m&used != 0:
			s.marks[i] &^= used
		default:
			s.whole = s.whole && m&gone != 0
			if m&gone == 0 {
				u, _ := p.entry(s, i)
				p.left.add(p.place(s.h, u), p.total-p.here)
				p.thinned.add(uint64(s.h), p.total-p.here)
			}
			p.drop(s, i)
		}
	}
	p.close(s)
}

// entryRefs is a list of entries of maps, each by its map and a copy of its key. One leads to
// nothing once the entry, or the map, is here no more.
type entryRefs struct {
	maps []*pagedMap
	keys layout.Slice // beside maps
	key  *layout.Type
}

func (r *entryRefs) len() int { return len(r.maps) }

// at is entry i. The key is valid until the next change of the list.
func (r *entryRefs) at(i int) (s *pagedMap, u unsafe.Pointer) {
	return r.maps[i], r.key.At(r.keys.Data, i)
}

func (r *entryRefs) push(s *pagedMap, u unsafe.Pointer) {
	r.maps = append(r.maps, s)
	r.key.Grow(&r.keys, 1)
	r.keys.Len++
	r.key.Set(r.key.At(r.keys.Data, r.keys.Len-1), u)
}

// cut leaves the first n.
func (r *entryRefs) cut(n int) {
	if n == r.len() {
		return
	}
	clear(r.maps[n:])
	r.maps = r.maps[:n]
	r.key.Clear(r.key.At(r.keys.Data, n), r.keys.Len-n)
	r.keys.Len = n
}

// skip takes away the first n.
func (r *entryRefs) skip(n int) {
	if n == 0 {
		return
	}
	left := r.len() - n
	if left > 0 {
		copy(r.maps, r.maps[n:])
		r.key.Copy(r.keys.Data, r.key.At(r.keys.Data, n), left)
	}
	r.cut(left)
}

// move takes all of another list.
func (r *entryRefs) move(from *entryRefs) {
	n := from.len()
	if n == 0 {
		return
	}
	r.maps = append(r.maps, from.maps...)
	r.key.Grow(&r.keys, n)
	r.key.Copy(r.key.At(r.keys.Data, r.keys.Len), from.keys.Data, n)
	r.keys.Len += n
	from.cut(0)
}

func (r *entryRefs) bytes() int64 { return int64(cap(r.maps))*8 + int64(r.keys.Cap)*int64(r.key.Size) }
