package window

import (
	"bytes"
	"fmt"
)

// Domain is the time domain of a timer.
type Domain uint8

const (
	// EventTime is the input watermark.
	EventTime Domain = iota
	// ProcessingTime is the wall clock, or TestStream's.
	ProcessingTime
	// SynchronizedTime is the minimum processing time of all upstream stages: every element that was produced before it
	// has arrived.
	SynchronizedTime
)

// String is event, processing or synchronised.
func (d Domain) String() string {
	return [...]string{"event", "processing", "synchronised"}[d]
}

// Bags stores the values of the current key, by slot.
type Bags interface {
	// Append adds a value to a bag, copying it, and returns the bag's new length.
	Append(slot Window, value []byte) (n int, err error)
	// Join moves the values in the bag of from to the end of the bag of into.
	Join(into, from Window) error
	// Clear empties a bag, which may already be empty.
	Clear(slot Window) error
}

// MetaStore stores the window metadata of the current key.
type MetaStore interface {
	// Meta returns a slot's metadata, or no bytes. The result need only be valid until the machine's next call.
	Meta(slot Window) ([]byte, error)
	// SetMeta stores a copy of b as a slot's metadata. An empty b deletes it.
	SetMeta(slot Window, b []byte) error
	// Windows returns the key's active window set, if windows merge. The result is valid as for Meta.
	Windows() ([]byte, error)
	// SetWindows stores a copy of b as the active window set. An empty b deletes it.
	SetWindows(b []byte) error
}

// Timers stores the current key's timers and holds. A slot has at most one timer per domain, and one hold.
type Timers interface {
	// SetTimer sets a timer for the given time. It replaces the slot's timer in that domain.
	SetTimer(slot Window, d Domain, at Time) error
	// DeleteTimer deletes the slot's timer in that domain, if there is one.
	DeleteTimer(slot Window, d Domain) error
	// SetHold holds the output watermark at or before a time; it replaces the
	// slot's hold.
	SetHold(slot Window, at Time) error
	// ClearHold releases the slot's hold.
	ClearHold(slot Window) error
}

// State is the keyed state that a Machine uses.
type State interface {
	Bags
	MetaStore
	Timers
}

// Output is an emitted pane. Its values are in the slot's bag.
type Output struct {
	// Window and Time are the window and timestamp of the output element.
	Window Window
	Time   Time
	// Pane is the pane info.
	Pane Pane
	// Slot identifies the bag that has the values.
	Slot Window
}

// Merged is one result of merging windows.
type Merged struct {
	// Into is the new window, which may be one of From.
	Into Window
	// From lists the windows that merge. A window appears in at most one Merged.
	From []Window
}

// Merger merges the windows of a custom window function by running merge_windows in a bundle.
type Merger interface {
	// Merge receives all open windows of a key and returns the merges to perform.
	Merge(windows []Window) ([]Merged, error)
}

// Config configures a Machine.
type Config struct {
	// Strategy is the windowing of the machine's input.
	Strategy *Strategy
	// State stores the state of the current key.
	State State
	// Emit receives each pane of the current key.
	Emit func(Output) error
	// Merger is required if the window function is custom and merging.
	Merger Merger
}

// Dropped counts dropped elements, once for each of their windows.
type Dropped struct {
	// Late counts elements whose window had expired.
	Late int64
	// Closed counts elements whose window's trigger had finished.
	Closed int64
}

// Element is an element in one of its windows.
type Element struct {
	// Window is one of the element's assigned windows, before merging.
	Window Window
	// Time is its event time.
	Time Time
	// Value is its encoded value.
	Value []byte
}

// Machine groups elements by key and window and decides when panes fire, like Beam's ReduceFnRunner. The package
// comment lists its guarantees.
//
// Between calls it retains only the clocks and the drop counters. Everything about a key is written to [State] before a
// call returns, so one machine serves all keys, and a checkpoint of the keyed state is enough to resume every trigger
// after a failure or a rescale.
type Machine struct {
	c Config
	s *Strategy

	in, out    Time
	proc, sync Time

	dropped Dropped

	meta         slotMeta   // the current slot's metadata
	sourceMeta   []slotMeta // the metadata of the slots that are merging
	runner       triggerRunner
	storedMeta   []byte // the current metadata as it was read
	scratch      []byte
	active       activeSet
	storedSet    []byte // the active window set as it was read
	synced       bool   // active matches storedSet
	hasClosed    bool   // active had closed windows when mergeNew began
	candidates   []candidate
	mergeRequest []Window
	from         []int
	redirects    []redirect
	targets      []int
	one          [1]Element
}

// New validates the configuration and returns a machine whose clocks are at MinTime.
func New(c Config) (*Machine, error) {
	s := c.Strategy
	if s.Merging && !s.Fn.Native() && c.Merger == nil {
		return nil, fmt.Errorf("windows of %s merge, which requires its SDK's merge_windows: %w", s.Fn.URN, ErrUnsupported)
	}
	m := &Machine{c: c, s: s, in: MinTime, out: MinTime, proc: MinTime, sync: MinTime}
	m.runner = triggerRunner{nodes: s.Trigger.nodes, merging: s.Merging}
	m.meta.reset(len(m.runner.nodes))
	return m, nil
}

// Advance sets the input watermark and the last emitted output watermark. Call it before firing the timers of a new
// input watermark, and again when the output watermark has moved.
func (m *Machine) Advance(in, out Time) { m.in, m.out = in, out }

// Clock sets processing time and synchronised processing time. Call it before the first element, because trigger delays
// start at an element's processing time.
func (m *Machine) Clock(proc, sync Time) { m.proc, m.sync = proc, sync }

// Dropped returns the counts of dropped elements so far.
func (m *Machine) Dropped() Dropped { return m.dropped }

// Elements adds elements of the current key, in order.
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

// Element adds one element of the current key in one of its windows. Prefer Elements if windows merge.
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

// add adds an element to a slot. It reports whether the window is now closed: either it was closed and the element was
// dropped, or the element finished the trigger.
func (m *Machine) add(slot, w Window, at Time, value []byte) (closed bool, err error) {
	if m.s.fastPath && m.in <= w.Last() {
		return false, m.addFast(slot, w, value)
	}
	if err := m.load(slot, w); err != nil {
		return false, err
	}
	n := &m.meta
	if n.closed {
		m.dropped.Closed++
		return true, nil
	}
	size, err := m.c.State.Append(slot, value)
	if err != nil {
		return false, err
	}
	if m.s.fastPath && !n.found && size > 1 {
		n.phase = endTimer // the fast path set the timer, and wrote no metadata
	}
	n.dirty = true
	if err := m.schedule(slot, w); err != nil {
		return false, err
	}
	if err := m.holdFor(slot, w, at); err != nil {
		return false, err
	}
	if !n.trig.finished[0] {
		m.runner.onElement(0)
		if m.runner.shouldFire(0) {
			if err := m.fire(slot, w); err != nil {
				return false, err
			}
		}
	}
	return n.closed, m.save(slot)
}

// addFast is the fast path of add, for an on-time element whose trigger ignores elements.
func (m *Machine) addFast(slot, w Window, value []byte) error {
	size, err := m.c.State.Append(slot, value)
	if err != nil || size > 1 {
		return err
	}
	// Only the first element checks for metadata. It exists if panes fired before a merge, or if the watermark has
	// decreased, which should not happen.
	if err := m.load(slot, w); err != nil || !m.meta.found {
		if err == nil {
			err = m.c.State.SetTimer(slot, EventTime, w.Last()+1)
		}
		return err
	}
	if m.meta.closed {
		m.dropped.Closed++
		return m.c.State.Clear(slot)
	}
	m.meta.dirty = true
	if err := m.schedule(slot, w); err != nil {
		return err
	}
	return m.save(slot)
}

// schedule sets the event-time timer that the window needs, unless it is set. An end-of-window timer that has not fired
// yet is left in place, even if the watermark has passed it.
func (m *Machine) schedule(slot, w Window) error {
	p := endTimer
	if m.in > w.Last() {
		p = expiryTimer
	}
	if m.meta.phase == p || m.meta.phase == endTimer {
		return nil
	}
	return m.arm(slot, w, p)
}

// arm sets the event-time timer for the window's end or its expiry.
func (m *Machine) arm(slot, w Window, p phase) error {
	m.meta.phase = p
	at := w.Last() + 1
	if p == expiryTimer {
		at = m.s.Expiry(w) + 1
	}
	return m.c.State.SetTimer(slot, EventTime, at)
}

// holdFor adds an element's watermark hold, unless the output watermark has passed the element, or the window has
// ended, so that no end-of-window timer would release the hold.
func (m *Machine) holdFor(slot, w Window, at Time) error {
	if m.s.OutputTime == EndOfWindow || m.in > w.Last() {
		return nil
	}
	at = min(at, w.Last())
	n := &m.meta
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

// load reads the slot's metadata and binds the trigger runner to it.
func (m *Machine) load(slot, w Window) error {
	if err := m.read(slot, &m.meta); err != nil {
		return err
	}
	m.bindRunner(w)
	return nil
}

func (m *Machine) bindRunner(w Window) {
	m.runner.st = &m.meta.trig
	m.runner.last = w.Last()
	m.runner.in, m.runner.proc, m.runner.sync = m.in, m.proc, m.sync
}

func (m *Machine) read(slot Window, n *slotMeta) error {
	b, err := m.c.State.Meta(slot)
	if err != nil {
		return err
	}
	m.storedMeta = append(m.storedMeta[:0], b...)
	if len(b) == 0 {
		n.reset(len(m.runner.nodes))
		return nil
	}
	if err := n.parse(b, m.runner.nodes); err != nil {
		return fmt.Errorf("%v: %w", slot, err)
	}
	return nil
}

// save updates the processing-time timers, and writes the metadata if it has changed.
func (m *Machine) save(slot Window) error {
	if m.s.Trigger.timed {
		if err := m.updateProcessingTimers(slot); err != nil {
			return err
		}
	}
	m.scratch = m.meta.append(m.scratch[:0])
	if bytes.Equal(m.scratch, m.storedMeta) {
		return nil
	}
	return m.c.State.SetMeta(slot, m.scratch)
}

// updateProcessingTimers sets the processing-time timers to the next time at which a trigger may fire.
func (m *Machine) updateProcessingTimers(slot Window) error {
	n := &m.meta
	for i, of := range [...]op{afterProcessingTime, afterSynchronized} {
		d := ProcessingTime + Domain(i)
		at, ok := m.runner.nextFiring(of)
		if n.closed || n.trig.finished[0] {
			ok = false
		}
		var err error
		switch {
		case ok && !(n.timerSet[i] && n.timerAt[i] == at):
			err = m.c.State.SetTimer(slot, d, at)
		case !ok && n.timerSet[i]:
			err = m.c.State.DeleteTimer(slot, d)
			at = 0
		}
		if err != nil {
			return err
		}
		n.timerSet[i] = ok
		n.timerAt[i] = at
	}
	return nil
}
