package state

import (
	"bytes"
	"unsafe"

	"github.com/weirflow/weir/flow"
)

// found is entries that were read from the disk, as those of a submap.
type found struct {
	at unsafe.Pointer
	n  int
}

// fill brings all entries of k's map here. Where there is no room for them it
// brings none, and reports false.
func (p *mapPages) fill(h flow.Hash, k unsafe.Pointer) (s *pagedMap, ok bool) {
	if s = p.of(h, k); s != nil && s.whole || p.allHere(h) {
		return s, true
	}
	if p.lending > 0 {
		return s, false
	}
	for from := []byte(nil); ; {
		found, next := p.scan(h, k, from)
		if found.n > 0 {
			if s == nil {
				s = p.open(h, k)
			}
			if found.n == chunk && !p.Disk.Room(int64(found.n)*(int64(p.pairs.Size)+int64(p.behind))) {
				return s, false
			}
		}
		for i := range found.n {
			if u, v := p.foundAt(found, i); p.pairs.find(&s.submap, u) < 0 {
				p.add(s, u, v, onDisk|used, true)
			}
		}
		if next == nil {
			if s != nil {
				s.whole = true
			}
			return s, true
		}
		from = next
	}
}

func (p *mapPages) foundAt(f found, i int) (u, v unsafe.Pointer) {
	u = p.pairs.At(f.at, i)
	return u, p.pairs.valueOf(u)
}

// scan reads some entries of k's map from the disk. next is where there are more.
func (p *mapPages) scan(h flow.Hash, k unsafe.Pointer, from []byte) (f found, next []byte) {
	p.key = p.f.appendOwner(p.key[:0], k)
	prefix := bytes.Clone(p.key)
	g := p.group(h)
	key := p.f.key.Layout().Make(1)
	p.Disk.Scan(g, prefix, from, func(entry, value []byte) bool {
		if f.n == chunk {
			next = bytes.Clone(entry)
			return false
		}
		if f.at == nil {
			f.at = p.pairs.Make(chunk)
		}
		u, v := p.foundAt(f, f.n)
		_, err := p.f.decodeKey(entry, g, p.MaxParallelism, key, u)
		if err == nil {
			err = p.f.decodeValue(value, v)
		}
		if err != nil {
			p.Disk.Fail(err)
			return false
		}
		p.sample(u, v)
		f.n++
		return true
	})
	return f, next
}

// each calls f for the entries of k's map.
func (p *mapPages) each(h flow.Hash, k unsafe.Pointer, f func(u, v unsafe.Pointer) bool) {
	s, all := p.fill(h, k)
	// While f runs, what it asks for must not move to where this has been already.
	p.lending++
	defer func() { p.lending-- }()
	if s != nil {
		for i := range s.entries.Len {
			if s.marks[i]&gone != 0 {
				continue
			}
			p.lend(s, i)
			if !f(p.entry(s, i)) {
				return
			}
		}
	}
	for from := []byte(nil); !all; {
		found, next := p.scan(h, k, from)
		for i := range found.n {
			if u, v := p.foundAt(found, i); (s == nil || p.pairs.find(&s.submap, u) < 0) && !f(u, v) {
				return
			}
		}
		from = next
		all = next == nil
	}
}

func (p *mapPages) count(h flow.Hash, k unsafe.Pointer) (n int) {
	s, all := p.fill(h, k)
	if s != nil {
		n = s.entries.Len - s.gone
	}
	for from := []byte(nil); !all; {
		found, next := p.scan(h, k, from)
		for i := range found.n {
			if u, _ := p.foundAt(found, i); s == nil || p.pairs.find(&s.submap, u) < 0 {
				n++
			}
		}
		from = next
		all = next == nil
	}
	return n
}

func (p *mapPages) clear(h flow.Hash, k unsafe.Pointer) {
	s, all := p.fill(h, k)
	if s == nil {
		return // nothing is here, and there was room for what is on disk: there is nothing
	}
	for i := s.entries.Len - 1; i >= 0; i-- {
		if s.marks[i]&gone == 0 {
			p.strike(s, i)
		}
	}
	for from := []byte(nil); !all; {
		found, next := p.scan(h, k, from)
		for i := range found.n {
			if u, v := p.foundAt(found, i); p.pairs.find(&s.submap, u) < 0 {
				p.strike(s, p.add(s, u, v, onDisk, true))
			}
		}
		from = next
		all = next == nil
	}
	p.close(s)
}

// eachKey calls f for all keys that have a map.
func (p *mapPages) eachKey(f func(h flow.Hash, k unsafe.Pointer) bool) {
	var keys []owner
	p.t.each(func(_ flow.Hash, e unsafe.Pointer) bool {
		if s := *(**pagedMap)(p.t.valueOf(e)); s.entries.Len > s.gone {
			keys = append(keys, s.owner)
		}
		return true
	})
	if !p.complete() {
		keys = p.keysOnDisk(keys)
	}
	for _, e := range keys {
		if !f(e.h, e.k) {
			return
		}
	}
}

// keysOnDisk appends the keys of which nothing is here.
func (p *mapPages) keysOnDisk(keys []owner) []owner {
	u := p.f.ns.Layout().Make(1)
	for g := p.KeyGroups.First; g < p.KeyGroups.End; g++ {
		here := len(keys)
		p.Disk.Scan(g, nil, nil, func(key, _ []byte) bool {
			k := p.f.key.Layout().Make(1)
			h, err := p.f.decodeKey(key, g, p.MaxParallelism, k, u)
			if err != nil {
				p.Disk.Fail(err)
				return false
			}
			if n := len(keys); n > here && p.t.key.Equal(keys[n-1].k, k) {
				return true // entries of one key stand together
			}
			if s := p.of(h, k); s == nil || s.entries.Len == s.gone && p.pairs.find(&s.submap, u) < 0 {
				keys = append(keys, owner{h, k})
			}
			return true
		})
	}
	return keys
}
