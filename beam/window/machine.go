package window

import (
	"bytes"
	"fmt"
)

// Domain is the clock that a timer goes by.
type Domain uint8

const (
	// EventTime is the input watermark.
	EventTime Domain = iota
	// ProcessingTime is the wall clock, or TestStream's.
	ProcessingTime
	// SynchronizedTime is the earliest of the processing times of all that is
	// upstream: by it, all elements up to then have come.
	SynchronizedTime
)

// String is event, processing or synchronised.
func (d Domain) String() string {
	return [...]string{"event", "processing", "synchronised"}[d]
}

// Bags keeps the values of the current key, by slot.
type Bags interface {
	// Append adds a value to a bag, copying it, and returns the bag's new length.
	Append(slot Window, value []byte) (n int, err error)
	// Join moves what is in the bag of from to the end of the bag of into.
	Join(into, from Window) error
	// Clear empties a bag, which may be empty.
	Clear(slot Window) error
}

// Notes keeps small state of the current key.
type Notes interface {
	// Note is a slot's note, or nothing; the machine reads it before its next call.
	Note(slot Window) ([]byte, error)
	// SetNote keeps a copy of b for a slot; nothing deletes what is there.
	SetNote(slot Window, b []byte) error
	// Windows is the set of the key's windows, if they merge; as Note.
	Windows() ([]byte, error)
	// SetWindows keeps a copy of b as that set; nothing deletes what is there.
	SetWindows(b []byte) error
}

// Timers keeps the current key's timers and holds. Each slot has at most one timer of
// each domain and one hold.
type Timers interface {
	// SetTimer asks for a call when the clock has reached at. It replaces the timer
	// that the slot has in the domain.
	SetTimer(slot Window, d Domain, at Time) error
	// DeleteTimer takes a timer back. There may be none.
	DeleteTimer(slot Window, d Domain) error
	// SetHold holds the output watermark at or before a time; it replaces the
	// slot's hold.
	SetHold(slot Window, at Time) error
	// ClearHold takes a hold back.
	ClearHold(slot Window) error
}

// State is the keyed state under a machine.
type State interface {
	Bags
	Notes
	Timers
}

// Output is a pane that leaves. Its values are in the slot's bag.
type Output struct {
	// Window and Time are those of the group.
	Window Window
	Time   Time
	// Pane is its place among the window's panes.
	Pane Pane
	// Slot has the values.
	Slot Window
	// Clears says that the bag is cleared when Emit has returned, so Emit may as
	// well take it away.
	Clears bool
}

// Merged is one result of merging windows.
type Merged struct {
	// Into is the new window, which may be one of From.
	Into Window
	// From has the windows that are part of it. A window is in one Merged at most.
	From []Window
}

// Merger merges windows of an SDK's function: merge_windows, run in a bundle.
type Merger interface {
	// Merge is given all windows of a key and returns those that are to be merged.
	Merge(windows []Window) ([]Merged, error)
}

// Config is what a Machine works with.
type Config struct {
	// Strategy is the windowing of the machine's input.
	Strategy *Strategy
	// State keeps what is to be kept for the current key.
	State State
	// Emit takes a pane of the current key.
	Emit func(Output) error
	// Merger is needed if windows of a function that is not native merge.
	Merger Merger
	// Compact may be set if values are accumulators: it is called when a bag has
	// CompactAt of them, and may put one in their place. Default: none.
	Compact func(slot Window) error
	// CompactAt is the bags' length at which Compact is called. Default: 64.
	CompactAt int
}

// Dropped counts elements in windows that were dropped.
type Dropped struct {
	// Late came when their window had expired.
	Late int64
	// Closed came when their window's trigger had finished.
	Closed int64
}

// Element is an element in one of its windows.
type Element struct {
	// Window is one of the element's windows, as assigned; it need not be merged.
	Window Window
	// Time is its event time.
	Time Time
	// Value is its encoded value.
	Value []byte
}

// Machine groups by key and window. It is for one key at a time, the one that its
// State stands for, and otherwise keeps only the clocks.
type Machine struct {
	c Config
	s *Strategy

	in, out    Time
	proc, sync Time

	dropped Dropped

	n      note   // of the current slot
	src    []note // of those that merge
	r      run
	was    []byte // the current note as it was read
	now    []byte
	act    active
	wins   []byte // the set of windows as it was read
	synced bool   // act is what wins says
	closed bool   // act has closed windows, as mergeNew begins
	cands  []cand
	ask    []Window
	from   []int
	moved  []moved
	homes  []int
	one    [1]Element
}

// New checks the configuration. The clocks are at the start of time.
func New(c Config) (*Machine, error) {
	s := c.Strategy
	if s.Merging && !s.Fn.Native() && c.Merger == nil {
		return nil, fmt.Errorf("windows of %s merge, which requires its SDK's merge_windows: %w", s.Fn.URN, ErrUnsupported)
	}
	if c.CompactAt <= 0 {
		c.CompactAt = 64
	}
	m := &Machine{c: c, s: s, in: MinTime, out: MinTime, proc: MinTime, sync: MinTime}
	m.r = run{nodes: s.Trigger.nodes, merging: s.Merging}
	m.n.reset(len(m.r.nodes))
	return m, nil
}

// Advance tells the input watermark and how far the output watermark has come. It is
// called before the timers of the new watermark fire, with the output watermark that
// has been passed on, and again when that has moved.
func (m *Machine) Advance(in, out Time) { m.in, m.out = in, out }

// Clock tells processing time and synchronised processing time. It is called before
// the first element, since delays begin with an element's processing time.
func (m *Machine) Clock(proc, sync Time) { m.proc, m.sync = proc, sync }

// Dropped is what has been dropped up to now.
func (m *Machine) Dropped() Dropped { return m.dropped }

// Elements adds elements of the current key in their order.
func (m *Machine) Elements(es []Element) error {
	if m.s.Merging {
		return m.mergeElements(es)
	}
	for i := range es {
		if err := m.Element(es[i].Window, es[i].Time, es[i].Value); err != nil {
			return err
		}
	}
	return nil
}

// Element adds one element of the current key in one of its windows. With windows
// that merge, Elements is better.
func (m *Machine) Element(w Window, at Time, value []byte) error {
	if m.s.Merging {
		m.one[0] = Element{Window: w, Time: at, Value: value}
		return m.mergeElements(m.one[:])
	}
	if m.s.Expired(w, m.in) {
		m.dropped.Late++
		return nil
	}
	_, err := m.add(w, w, at, value)
	return err
}

// add puts an element into a slot. It returns whether the window is closed, be it
// that the element was dropped for that, or was its last one.
func (m *Machine) add(slot, w Window, at Time, value []byte) (closed bool, err error) {
	if m.s.direct && m.in <= w.Last() {
		return false, m.addDirect(slot, w, value)
	}
	if err := m.load(slot, w); err != nil {
		return false, err
	}
	n := &m.n
	if n.closed {
		m.dropped.Closed++
		return true, nil
	}
	size, err := m.append(slot, value)
	if err != nil {
		return false, err
	}
	if m.s.direct && !n.found && size > 1 {
		n.phase = ending // by elements that came on time, and left no note
	}
	n.dirty = true
	if err := m.schedule(slot, w); err != nil {
		return false, err
	}
	if err := m.holdFor(slot, w, at); err != nil {
		return false, err
	}
	if !n.trig.fin[0] {
		m.r.onElement(0)
		if m.r.shouldFire(0) {
			if err := m.fire(slot, w); err != nil {
				return false, err
			}
		}
	}
	return n.closed, m.save(slot)
}

// addDirect is add for an element on time when no trigger looks at elements.
func (m *Machine) addDirect(slot, w Window, value []byte) error {
	size, err := m.append(slot, value)
	if err != nil || size > 1 {
		return err
	}
	// The first one looks for a note: of panes before a merge, or of the time before
	// the watermark went back, which it should not.
	if err := m.load(slot, w); err != nil || !m.n.found {
		if err == nil {
			err = m.c.State.SetTimer(slot, EventTime, w.Last()+1)
		}
		return err
	}
	if m.n.closed {
		m.dropped.Closed++
		return m.c.State.Clear(slot)
	}
	m.n.dirty = true
	if err := m.schedule(slot, w); err != nil {
		return err
	}
	return m.save(slot)
}

func (m *Machine) append(slot Window, value []byte) (int, error) {
	size, err := m.c.State.Append(slot, value)
	if err == nil && m.c.Compact != nil && size >= m.c.CompactAt {
		err = m.c.Compact(slot)
	}
	return size, err
}

// schedule sets the event timer that the window needs now, if it is not set. One for
// the end that has not fired yet stays, though the watermark may be past it.
func (m *Machine) schedule(slot, w Window) error {
	p := ending
	if m.in > w.Last() {
		p = dying
	}
	if m.n.phase == p || m.n.phase == ending {
		return nil
	}
	return m.arm(slot, w, p)
}

// arm sets the event timer for the window's end or its expiry.
func (m *Machine) arm(slot, w Window, p phase) error {
	m.n.phase = p
	at := w.Last() + 1
	if p == dying {
		at = m.s.Expiry(w) + 1
	}
	return m.c.State.SetTimer(slot, EventTime, at)
}

// holdFor lets an element hold the output watermark, if that is not past it, and if
// the window's end will come to release it.
func (m *Machine) holdFor(slot, w Window, at Time) error {
	if m.s.OutputTime == EndOfWindow || m.in > w.Last() {
		return nil
	}
	at = min(at, w.Last())
	n := &m.n
	switch {
	case at < m.out:
		return nil
	case n.held && m.s.OutputTime == Earliest && at >= n.hold, n.held && m.s.OutputTime == Latest && at <= n.hold:
		return nil
	}
	n.held = true
	n.hold = at
	return m.c.State.SetHold(slot, at)
}

// load reads the slot's note, and makes the triggers look at it.
func (m *Machine) load(slot, w Window) error {
	if err := m.read(slot, &m.n); err != nil {
		return err
	}
	m.look(w)
	return nil
}

func (m *Machine) look(w Window) {
	m.r.st = &m.n.trig
	m.r.last = w.Last()
	m.r.in, m.r.proc, m.r.sync = m.in, m.proc, m.sync
}

func (m *Machine) read(slot Window, n *note) error {
	b, err := m.c.State.Note(slot)
	if err != nil {
		return err
	}
	m.was = append(m.was[:0], b...)
	if len(b) == 0 {
		n.reset(len(m.r.nodes))
		return nil
	}
	if err := n.parse(b, m.r.nodes); err != nil {
		return fmt.Errorf("%v: %w", slot, err)
	}
	return nil
}

// save writes the note, if it is another one than it was, and sets timers.
func (m *Machine) save(slot Window) error {
	if m.s.Trigger.timed {
		if err := m.wake(slot); err != nil {
			return err
		}
	}
	m.now = m.n.append(m.now[:0])
	if bytes.Equal(m.now, m.was) {
		return nil
	}
	return m.c.State.SetNote(slot, m.now)
}

// wake sets the timers in processing time to when a trigger may next fire.
func (m *Machine) wake(slot Window) error {
	n := &m.n
	for i, of := range [...]op{afterProcessingTime, afterSynchronized} {
		d := ProcessingTime + Domain(i)
		at, ok := m.r.wake(of)
		if n.closed || n.trig.fin[0] {
			ok = false
		}
		var err error
		switch {
		case ok && !(n.waking[i] && n.wake[i] == at):
			err = m.c.State.SetTimer(slot, d, at)
		case !ok && n.waking[i]:
			err = m.c.State.DeleteTimer(slot, d)
			at = 0
		}
		if err != nil {
			return err
		}
		n.waking[i] = ok
		n.wake[i] = at
	}
	return nil
}
