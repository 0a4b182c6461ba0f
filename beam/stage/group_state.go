package stage

import (
	"fmt"

	"github.com/weirflow/weir/beam/coder"
	"github.com/weirflow/weir/beam/window"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/state"
)

// pageBytes is the size of one page of a bag. A changed state entry is rewritten completely at the next checkpoint, so
// a bag in a single entry would be rewritten again and again as it grows.
const pageBytes = 16 << 10

// unset marks a timer or hold that is not set. It is not a whole millisecond, so no Beam timestamp equals it. MinTime
// would not do: it is the timestamp of an Impulse's element.
const unset = flow.MinTime + 1

// slot is the stored state of a key and slot: the first page of its bag, its metadata (Note), and its timers. They
// share one entry, so that an element costs one lookup.
type slot struct {
	// Count and Size are the bag's number of values and bytes. Last is its last page, of which Fill bytes are used.
	Count int64  `msgpack:"n"`
	Size  int64  `msgpack:"b"`
	Last  uint32 `msgpack:"l"`
	Fill  int32  `msgpack:"f"`
	// Event, Processing and Synchronised are the timers, and Hold is the watermark hold. Each may be unset.
	Event        flow.Time `msgpack:"e"`
	Processing   flow.Time `msgpack:"p"`
	Synchronised flow.Time `msgpack:"s"`
	Hold         flow.Time `msgpack:"h"`
	Note         []byte    `msgpack:"o"`
	// Page is page 0.
	Page []byte `msgpack:"v"`
}

func (s *slot) empty() bool {
	return s.Count == 0 && len(s.Note) == 0 && s.Event == unset && s.Processing == unset && s.Synchronised == unset && s.Hold == unset
}

// page identifies a further page of a bag. Numbers start at 1.
type page struct {
	Slot window.Window `msgpack:"w"`
	No   uint32        `msgpack:"n"`
}

// clockTimer identifies a slot's processing-time timer.
type clockTimer struct {
	Slot   window.Window `msgpack:"w"`
	Domain window.Domain `msgpack:"d"`
}

// groupState implements window.State on the task's keyed state, for the key that setKey has set.
type groupState struct {
	hash flow.Hash
	key  string
	// domain is the domain of the timer that popDue returned last.
	domain window.Domain
	holds  window.Holds

	slots      *state.Cells[string, window.Window, slot]
	pages      *state.Cells[string, page, []byte]
	windows    *state.Cells[string, struct{}, []byte]
	event      *state.Timers[string, window.Window]
	processing *state.Timers[string, clockTimer]
}

// open declares the states. form is the strategy's StateForm. It is part of the state names, so that the state of an
// incompatible strategy is reported as unclaimed instead of being misread.
func (s *groupState) open(ctx *operator.Context, form string) (err error) {
	d := func(name string) state.Descriptor {
		return state.Descriptor{Operator: ctx.Operator, Name: name + " " + form}
	}
	if s.slots, err = state.NewCells[string, window.Window, slot](ctx.State, d("slots")); err != nil {
		return err
	}
	if s.pages, err = state.NewCells[string, page, []byte](ctx.State, d("pages")); err != nil {
		return err
	}
	if s.windows, err = state.NewCells[string, struct{}, []byte](ctx.State, d("windows")); err != nil {
		return err
	}
	if s.event, err = state.NewTimers[string, window.Window](ctx.State, d("event timers")); err != nil {
		return err
	}
	if s.processing, err = state.NewTimers[string, clockTimer](ctx.State, d("processing timers")); err != nil {
		return err
	}
	s.slots.Each(func(_ flow.Hash, _ string, _ window.Window, v *slot) bool {
		if v.Hold != unset {
			s.holds.Add(coder.MillisOf(v.Hold))
		}
		return true
	})
	return nil
}

// setKey sets the current key.
func (s *groupState) setKey(h flow.Hash, key string) {
	s.hash = h
	s.key = key
}

// ref returns the slot's entry, and creates it if necessary. The pointer is valid until the next call.
func (s *groupState) ref(w window.Window) *slot {
	v, fresh := s.slots.Ref(s.hash, s.key, w)
	if fresh {
		v.Event, v.Processing, v.Synchronised, v.Hold = unset, unset, unset, unset
	}
	return v
}

// dropIfEmpty removes the slot's entry if it is empty.
func (s *groupState) dropIfEmpty(w window.Window, v *slot) {
	if v.empty() {
		s.slots.Delete(s.hash, s.key, w)
	}
}

// size returns the number of values and bytes in the slot's bag.
func (s *groupState) size(w window.Window) (n, bytes int) {
	if v := s.slots.Find(s.hash, s.key, w); v != nil {
		return int(v.Count), int(v.Size)
	}
	return 0, 0
}

// values appends the values in the slot's bag to dst.
func (s *groupState) values(dst []byte, w window.Window) []byte {
	_ = s.pagesOf(w, func(page []byte) error { dst = append(dst, page...); return nil })
	return dst
}

// pagesOf calls f for each page of the slot's bag, and stops at the first error.
func (s *groupState) pagesOf(w window.Window, f func(page []byte) error) error {
	v := s.slots.Find(s.hash, s.key, w)
	if v == nil {
		return nil
	}
	last := v.Last
	if err := f(v.Page); err != nil {
		return err
	}
	for no := uint32(1); no <= last; no++ {
		if p := s.pages.Find(s.hash, s.key, page{w, no}); p != nil {
			if err := f(*p); err != nil {
				return err
			}
		}
	}
	return nil
}

// Append implements window.Bags.
func (s *groupState) Append(w window.Window, value []byte) (int, error) {
	return s.appendAll(w, value, 1), nil
}

// appendAll appends count concatenated values.
func (s *groupState) appendAll(w window.Window, values []byte, count int64) int {
	v := s.ref(w)
	if v.Fill > 0 && int(v.Fill)+len(values) > pageBytes {
		v.Last++
		v.Fill = 0
	}
	v.Count += count
	v.Size += int64(len(values))
	v.Fill += int32(len(values))
	n := int(v.Count)
	if v.Last == 0 {
		v.Page = append(v.Page, values...)
		return n
	}
	p, _ := s.pages.Ref(s.hash, s.key, page{w, v.Last})
	*p = append(*p, values...)
	return n
}

// Join implements window.Bags.
func (s *groupState) Join(into, from window.Window) error {
	v := s.slots.Find(s.hash, s.key, from)
	if v == nil || v.Count == 0 {
		return nil
	}
	// Values are not delimited here, so each page moves as a whole, and the first one carries the count for all.
	count, last, first := v.Count, v.Last, append([]byte(nil), v.Page...)
	s.appendAll(into, first, count)
	for no := uint32(1); no <= last; no++ {
		if p := s.pages.Find(s.hash, s.key, page{from, no}); p != nil {
			s.appendAll(into, append([]byte(nil), *p...), 0)
		}
	}
	return s.Clear(from)
}

// Clear implements window.Bags.
func (s *groupState) Clear(w window.Window) error {
	v := s.slots.Find(s.hash, s.key, w)
	if v == nil {
		return nil
	}
	last := v.Last
	v = s.ref(w)
	v.Count = 0
	v.Size = 0
	v.Last = 0
	v.Fill = 0
	v.Page = nil
	s.dropIfEmpty(w, v)
	for no := uint32(1); no <= last; no++ {
		s.pages.Delete(s.hash, s.key, page{w, no})
	}
	return nil
}

// Meta implements window.MetaStore.
func (s *groupState) Meta(w window.Window) ([]byte, error) {
	if v := s.slots.Find(s.hash, s.key, w); v != nil {
		return v.Note, nil
	}
	return nil, nil
}

// SetMeta implements window.MetaStore.
func (s *groupState) SetMeta(w window.Window, b []byte) error {
	v := s.ref(w)
	v.Note = append(v.Note[:0:0], b...)
	s.dropIfEmpty(w, v)
	return nil
}

// Windows implements window.MetaStore.
func (s *groupState) Windows() ([]byte, error) {
	if v := s.windows.Find(s.hash, s.key, struct{}{}); v != nil {
		return *v, nil
	}
	return nil, nil
}

// SetWindows implements window.MetaStore.
func (s *groupState) SetWindows(b []byte) error {
	if len(b) == 0 {
		s.windows.Delete(s.hash, s.key, struct{}{})
		return nil
	}
	s.windows.Put(s.hash, s.key, struct{}{}, append([]byte(nil), b...))
	return nil
}

// timer returns the field that holds the slot's timer in domain d.
func (v *slot) timer(d window.Domain) *flow.Time {
	switch d {
	case window.EventTime:
		return &v.Event
	case window.ProcessingTime:
		return &v.Processing
	case window.SynchronizedTime:
		return &v.Synchronised
	}
	panic(fmt.Sprintf("stage: a timer of domain %d", d))
}

// SetTimer implements window.Timers.
func (s *groupState) SetTimer(w window.Window, d window.Domain, at window.Time) error {
	v := s.ref(w)
	p, to := v.timer(d), at.Time()
	if *p == to {
		return nil
	}
	old := *p
	*p = to
	if old != unset {
		s.remove(w, d, old)
	}
	if d == window.EventTime {
		s.event.Add(s.hash, s.key, w, to)
	} else {
		s.processing.Add(s.hash, s.key, clockTimer{w, d}, to)
	}
	return nil
}

func (s *groupState) remove(w window.Window, d window.Domain, at flow.Time) {
	if d == window.EventTime {
		s.event.Delete(s.hash, s.key, w, at)
	} else {
		s.processing.Delete(s.hash, s.key, clockTimer{w, d}, at)
	}
}

// DeleteTimer implements window.Timers.
func (s *groupState) DeleteTimer(w window.Window, d window.Domain) error {
	v := s.slots.Find(s.hash, s.key, w)
	if v == nil {
		return nil
	}
	if old := *v.timer(d); old != unset {
		v = s.ref(w)
		*v.timer(d) = unset
		s.dropIfEmpty(w, v)
		s.remove(w, d, old)
	}
	return nil
}

// popDue removes the next due timer in event time, or else in either processing-time domain, and makes its key current.
// Synchronised processing time equals processing time here, because no stage holds it back.
func (s *groupState) popDue(d window.Domain, upTo flow.Time) (window.Window, bool) {
	var w window.Window
	if d == window.EventTime {
		h, k, slot, _, ok := s.event.Pop(upTo)
		if !ok {
			return w, false
		}
		s.setKey(h, k)
		w = slot
		s.domain = d
	} else {
		h, k, t, _, ok := s.processing.Pop(upTo)
		if !ok {
			return w, false
		}
		s.setKey(h, k)
		w = t.Slot
		s.domain = t.Domain
	}
	// The entry may be empty now. The machine then writes or clears it.
	v := s.ref(w)
	*v.timer(s.domain) = unset
	s.dropIfEmpty(w, v)
	return w, true
}

// SetHold implements window.Timers.
func (s *groupState) SetHold(w window.Window, at window.Time) error {
	v := s.ref(w)
	if v.Hold != unset {
		s.holds.Remove(coder.MillisOf(v.Hold))
	}
	s.holds.Add(at)
	v.Hold = at.Time()
	return nil
}

// ClearHold implements window.Timers.
func (s *groupState) ClearHold(w window.Window) error {
	v := s.slots.Find(s.hash, s.key, w)
	if v == nil || v.Hold == unset {
		return nil
	}
	v = s.ref(w)
	s.holds.Remove(coder.MillisOf(v.Hold))
	v.Hold = unset
	s.dropIfEmpty(w, v)
	return nil
}
