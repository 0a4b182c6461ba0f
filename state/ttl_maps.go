package state

import (
	"unsafe"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/flow/layout"
)

// expiringMaps is maps whose entries have a time to live: each value has a stamp in front, see
// [stamped].
type expiringMaps struct {
	submaps
	life
	sweeping
	swept   sweptMaps
	plain   *layout.Type   // of a value without its stamp
	scratch unsafe.Pointer // a value with it
}

// Schema is the shape of the entries.
func (e *expiringMaps) Schema() Schema { return e.seen(e.submaps.Schema()) }

// get copies the value of u in k's map to v.
func (e *expiringMaps) get(h flow.Hash, k, u, v unsafe.Pointer) bool {
	if !e.submaps.get(h, k, u, e.scratch) {
		return false
	}
	now, at := e.now(), expiresOf(e.scratch)
	if *at <= now {
		return false
	}
	e.plain.Set(v, stampedAt(e.scratch))
	if e.onRead && !e.walking() {
		*at = now.Plus(e.after)
		e.submaps.put(h, k, u, e.scratch)
	}
	return true
}

// walking reports that each is under way, during which nothing can be written.
func (e *expiringMaps) walking() bool { return e.swept.walking > 0 }

func (e *expiringMaps) put(h flow.Hash, k, u, v unsafe.Pointer) {
	*expiresOf(e.scratch) = e.now().Plus(e.after)
	e.plain.Set(stampedAt(e.scratch), v)
	e.submaps.put(h, k, u, e.scratch)
}

func (e *expiringMaps) delete(h flow.Hash, k, u unsafe.Pointer) bool {
	if !e.submaps.get(h, k, u, e.scratch) {
		return false
	}
	at := *expiresOf(e.scratch)
	return e.submaps.delete(h, k, u) && at > e.now()
}

// each calls f for the entries that have not expired. With OnReadAndWrite those are
// renewed that f was called for.
func (e *expiringMaps) each(h flow.Hash, k unsafe.Pointer, f func(u, v unsafe.Pointer) bool) {
	now := e.now()
	var seen layout.Slice // of entries
	e.swept.walking++
	defer func() {
		e.swept.walking--
		for i := range seen.Len {
			u := e.pairs.At(seen.Data, i)
			v := e.pairs.valueOf(u)
			*expiresOf(v) = now.Plus(e.after)
			e.submaps.put(h, k, u, v)
		}
	}()
	e.submaps.each(h, k, func(u, v unsafe.Pointer) bool {
		if *expiresOf(v) <= now {
			return true
		}
		if e.onRead {
			e.pairs.Grow(&seen, 1)
			seen.Len++
			to := e.pairs.At(seen.Data, seen.Len-1)
			e.pairs.key.Layout().Set(to, u)
			e.pairs.value.Set(e.pairs.valueOf(to), v)
		}
		return f(u, stampedAt(v))
	})
}

// len goes through the map: an entry may expire at any time.
func (e *expiringMaps) len(h flow.Hash, k unsafe.Pointer) (n int) {
	now := e.now()
	e.submaps.each(h, k, func(_, v unsafe.Pointer) bool {
		if *expiresOf(v) > now {
			n++
		}
		return true
	})
	return n
}

// Freeze leaves out what has expired.
func (e *expiringMaps) Freeze(maxParallelism int, groups flow.KeyGroupRange) (Frozen, error) {
	z, err := e.submaps.Freeze(maxParallelism, groups)
	return live{z, e.now()}, err
}

// Mount says that entries which the tables lack may be on a disk.
func (e *expiringMaps) Mount(m Mount) {
	e.sweeping.mount(m)
	e.submaps.Mount(m)
}

// Sweep removes some of what has expired.
func (e *expiringMaps) Sweep(n int) (more bool) { return e.sweep(&e.life, n, &e.swept) }

// sweptMaps is maps as a sweep sees them.
type sweptMaps struct {
	m       *submaps
	walking int
	walk    walk
	expired []doomed
	scratch unsafe.Pointer // a value
}

// doomed is an entry that a sweep has found.
type doomed struct {
	owner
	u unsafe.Pointer
}

func (s *sweptMaps) here(n int, now, most flow.Time) (done bool) {
	pairs, t := s.m.pairs, &s.m.t
	if s.m.p != nil {
		t = &s.m.p.t
	}
	look := func(h flow.Hash, e unsafe.Pointer) {
		var m *submap
		var marks []mark
		if s.m.p == nil {
			m = (*submap)(t.valueOf(e))
		} else {
			paged := *(**pagedMap)(t.valueOf(e))
			m = &paged.submap
			marks = paged.marks
		}
		n -= m.entries.Len
		for i := range m.entries.Len {
			u, v := pairs.entry(m, i)
			if at := *expiresOf(v); (marks == nil || marks[i]&gone == 0) && (at <= now || at > most) {
				s.expired = append(s.expired, doomed{owner{h, t.keep(e)}, pairs.keep(u)})
			}
		}
	}
	const slots = 8 // at a time: a map may be large
	for n > 0 && !done {
		n -= slots
		done = s.walk.some(t, slots, look)
	}
	for _, e := range s.expired {
		s.settle(e.h, e.k, e.u, now, most)
	}
	clear(s.expired)
	s.expired = s.expired[:0]
	return done
}

func (s *sweptMaps) there(g flow.KeyGroup, key []byte, now, most flow.Time) {
	f := &s.m.f
	k, u := f.key.Layout().Make(1), f.ns.Layout().Make(1)
	h, err := f.decodeKey(key, g, s.m.p.MaxParallelism, k, u)
	if err != nil {
		s.m.p.Disk.Fail(err)
		return
	}
	s.settle(h, k, u, now, most)
}

// settle removes an entry that has expired, or lets it expire at most.
func (s *sweptMaps) settle(h flow.Hash, k, u unsafe.Pointer, now, most flow.Time) {
	if !s.m.get(h, k, u, s.scratch) {
		return
	}
	switch at := expiresOf(s.scratch); {
	case *at <= now:
		s.m.delete(h, k, u)
	case *at > most:
		*at = most
		s.m.put(h, k, u, s.scratch)
	}
}
