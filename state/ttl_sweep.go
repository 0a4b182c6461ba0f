package state

import (
	"unsafe"

	"github.com/weirflow/weir/flow"
)

// Sweeper is a [Resident] whose entries can expire. The store calls Sweep in Step.
type Sweeper interface {
	Resident
	// Sweep examines about n entries and removes the expired ones. It reports whether more entries are due to be
	// examined now: one pass over all entries is made in every quarter of the TTL.
	Sweep(n int) (more bool)
}

// Sweepers holds the states of a store that need TTL cleanup.
type Sweepers struct {
	list []Sweeper
	turn int
}

// sweepPiece is how many entries a Step looks at: some microseconds in memory, some
// tens of them on disk.
const sweepPiece = 128

// Add registers a state if its entries can expire.
func (s *Sweepers) Add(r Resident) {
	if w, ok := r.(Sweeper); ok {
		s.list = append(s.list, w)
	}
}

// Step sweeps part of one state, and reports whether more work is ready.
func (s *Sweepers) Step() (more bool) {
	for range s.list {
		s.turn++
		if s.turn >= len(s.list) {
			s.turn = 0
		}
		if s.list[s.turn].Sweep(sweepPiece) {
			return true
		}
	}
	return false
}

// swept is the state that a sweep goes through.
type swept interface {
	// here looks at about n entries in memory: it removes those that have expired at
	// now, and lets none expire after most. done says that it has been through.
	here(n int, now, most flow.Time) (done bool)
	// there does it for an entry on disk, which may be in memory too.
	there(g flow.KeyGroup, key []byte, now, most flow.Time)
}

// sweeping is how far the sweep of a state has come: first through memory, then
// through the disk, if there is one.
type sweeping struct {
	disk  Disk // nil if there is none
	own   flow.KeyGroupRange
	next  flow.Time // when the next pass begins
	stage stage
	group flow.KeyGroup
	from  []byte // the key at which the disk is read on; nil for the first
	keys  []byte // of entries found on disk, one behind the other
	ends  []int
}

type stage uint8

const (
	resting stage = iota
	throughMemory
	throughDisk
)

func (s *sweeping) mount(m Mount) {
	s.disk = m.Disk
	s.own = m.KeyGroups
}

func (s *sweeping) sweep(l *life, n int, t swept) (more bool) {
	now := l.now()
	most := now.Plus(l.after)
	switch s.stage {
	case resting:
		if now < s.next {
			return false
		}
		s.next = now.Plus(max(l.after/4, 1))
		s.stage = throughMemory
	case throughMemory:
		if !t.here(n, now, most) {
			break
		}
		s.stage = throughDisk
		s.group = s.own.First
		s.from = nil
		if s.disk == nil {
			s.stage = resting
		}
	case throughDisk:
		if s.group >= s.own.End {
			s.stage = resting
		} else if s.through(n, now, most, t) {
			s.group++
			s.from = nil
		}
	}
	return s.stage != resting
}

// through looks at about n entries of a key group on disk, and reports whether that
// was the last of them.
func (s *sweeping) through(n int, now, most flow.Time, t swept) (done bool) {
	done = true
	s.keys = s.keys[:0]
	s.ends = s.ends[:0]
	from := s.from
	s.disk.Scan(s.group, nil, from, func(key, value []byte) bool {
		n--
		if n < 0 {
			s.from = append(s.from[:0:0], key...)
			done = false
			return false
		}
		if at, _, err := expiry(value); err == nil && (at <= now || at > most) {
			s.keys = append(s.keys, key...)
			s.ends = append(s.ends, len(s.keys))
		}
		return true
	})
	start := 0
	for _, end := range s.ends {
		t.there(s.group, s.keys[start:end], now, most)
		start = end
	}
	return done
}

// walk goes through a table, some entries at a time, while it changes. It may come
// by an entry twice, or not at all if the entry moves meanwhile.
type walk struct {
	seg  *segment
	at   uint64 // the place at which seg begins
	slot int
}

// some calls f for the entries in about n slots, and reports whether the table has
// come to its end. f must not change the table.
func (w *walk) some(t *table, n int, f func(h flow.Hash, e unsafe.Pointer)) (done bool) {
	for n > 0 {
		s := t.dir[w.at>>1>>(t.shift&63)]
		if s != w.seg {
			w.seg = s
			w.slot = 0
		}
		end := min(w.slot+n, s.len())
		n -= end - w.slot
		for i := w.slot; i < end; i++ {
			if s.tags[i] != 0 && (s.marks == nil || s.marks[i]&gone == 0) {
				f(t.hashAt(s, uint64(i)), s.at(uint64(i)))
			}
		}
		w.slot = end
		if end < s.len() {
			return false
		}
		width := uint64(1) << 63 >> s.depth << 1 // 0 for all places
		w.at &^= width - 1
		w.at += width
		if w.at == 0 {
			*w = walk{}
			return true
		}
	}
	return false
}
