package window

// EventTimer is called when the input watermark has reached a slot's event-time timer.
func (m *Machine) EventTimer(slot Window) error {
	w, at, ok, err := m.find(slot)
	if err != nil || !ok {
		return err
	}
	m.runner.timer = true
	defer func() { m.runner.timer = false }()
	if m.in <= w.Last() {
		// The window has grown since the timer was set, and merging has set a new timer.
		return nil
	}
	if err := m.load(slot, w); err != nil {
		return err
	}
	n := &m.meta
	if !n.found {
		if !m.s.fastPath {
			return nil
		}
		// The fast path set the timer, and wrote no metadata.
		n.dirty = true
		n.phase = endTimer
	}
	if m.s.Expired(w, m.in) {
		return m.expire(slot, w, at)
	}
	if !n.closed && !n.trig.finished[0] && m.runner.shouldFire(0) {
		if err := m.fire(slot, w); err != nil {
			return err
		}
		if err := m.close(at); err != nil {
			return err
		}
	}
	if err := m.holdEnd(slot, w); err != nil {
		return err
	}
	n.phase = noTimer
	if err := m.schedule(slot, w); err != nil {
		return err
	}
	return m.save(slot)
}

// holdEnd holds the output watermark at the window's maximum timestamp if elements are still buffered after the
// window's end. Until then the input watermark had the same effect.
func (m *Machine) holdEnd(slot, w Window) error {
	n := &m.meta
	if m.s.OutputTime != EndOfWindow || !n.dirty || n.held || w.Last() < m.out {
		return nil
	}
	n.held = true
	n.hold = w.Last()
	return m.c.State.SetHold(slot, n.hold)
}

// Timer is called when the clock of domain d has reached a slot's timer.
func (m *Machine) Timer(slot Window, d Domain) error {
	if d == EventTime {
		return m.EventTimer(slot)
	}
	w, at, ok, err := m.find(slot)
	if err != nil || !ok {
		return err
	}
	m.runner.timer = true
	defer func() { m.runner.timer = false }()
	if err := m.load(slot, w); err != nil {
		return err
	}
	n := &m.meta
	if !n.found || n.closed {
		return nil
	}
	n.timerSet[d-ProcessingTime] = false
	// If the window has expired, the due event-time timer emits the final pane.
	if !m.s.Expired(w, m.in) && !n.trig.finished[0] && m.runner.shouldFire(0) {
		if err := m.fire(slot, w); err != nil {
			return err
		}
		if err := m.close(at); err != nil {
			return err
		}
	}
	return m.save(slot)
}

// find returns the window of a slot and, if windows merge, the index of its entry. ok is false if the slot no longer
// exists.
func (m *Machine) find(slot Window) (w Window, at int, ok bool, err error) {
	if !m.s.Merging {
		return slot, -1, true, nil
	}
	if err := m.loadWindows(); err != nil {
		return Window{}, 0, false, err
	}
	if at = m.active.slotIndex(slot); at < 0 {
		return Window{}, 0, false, nil
	}
	return m.active.entries[at].w, at, true, nil
}

// close marks a merging window's entry as closed if its trigger has finished.
func (m *Machine) close(at int) error {
	if at < 0 || !m.meta.closed {
		return nil
	}
	m.active.entries[at].closed, m.synced = true, false
	return m.saveWindows()
}

// fire runs the trigger's onFire and emits the pane. The caller has checked shouldFire.
func (m *Machine) fire(slot, w Window) error {
	n := &m.meta
	m.runner.onFire(0)
	finished := n.trig.finished[0] && !m.s.neverCloses
	if err := m.emit(slot, w, finished); err != nil {
		return err
	}
	n.dirty = false
	if finished || !m.s.Accumulating {
		if err := m.c.State.Clear(slot); err != nil {
			return err
		}
	}
	if finished {
		n.closed = true
		n.hasPane = false
		n.pane = Pane{}
		n.trig.reset(len(m.runner.nodes))
	}
	return nil
}

// expire emits the final pane and garbage-collects the window. If the trigger has finished without closing the window,
// that pane has the elements that arrived since.
func (m *Machine) expire(slot, w Window, at int) error {
	n, st := &m.meta, m.c.State
	if !n.closed {
		if n.dirty || !n.trig.finished[0] && (!m.s.finalIfRemaining || m.runner.shouldFire(0)) {
			if err := m.emit(slot, w, true); err != nil {
				return err
			}
		}
		if err := st.Clear(slot); err != nil {
			return err
		}
	}
	if err := m.clearSlot(slot, n); err != nil {
		return err
	}
	if at < 0 {
		return nil
	}
	m.active.remove(at)
	m.synced = false
	return m.saveWindows()
}

// clearSlot deletes a slot's metadata, processing-time timers and hold.
func (m *Machine) clearSlot(slot Window, n *slotMeta) error {
	st := m.c.State
	for i, on := range n.timerSet {
		if on {
			if err := st.DeleteTimer(slot, ProcessingTime+Domain(i)); err != nil {
				return err
			}
		}
	}
	if n.held {
		if err := st.ClearHold(slot); err != nil {
			return err
		}
	}
	if n.found {
		return st.SetMeta(slot, nil)
	}
	return nil
}

// emit emits a pane if it has new elements or the strategy requires it even when empty, and releases the hold.
func (m *Machine) emit(slot, w Window, last bool) error {
	n := &m.meta
	p := m.nextPane(w, last)
	if n.dirty || p.Timing == OnTime && m.s.OnTimeAlways || last && m.s.CloseAlways {
		at := w.Last()
		if n.held {
			at = n.hold
		}
		n.hasPane = true
		n.pane = p
		if err := m.c.Emit(Output{Window: w, Time: at, Pane: p, Slot: slot}); err != nil {
			return err
		}
	}
	if !n.held {
		return nil
	}
	n.held = false
	n.hold = 0
	return m.c.State.ClearHold(slot)
}

// nextPane returns the pane info for a firing at this moment. A pane is late if an earlier pane was not early, or if
// the output watermark has passed the window.
func (m *Machine) nextPane(w Window, last bool) Pane {
	n := &m.meta
	p := Pane{First: !n.hasPane, Last: last}
	early := true
	if n.hasPane {
		p.Index, p.NonSpeculative = n.pane.Index+1, n.pane.NonSpeculative+1
		early = n.pane.Timing == Early
	}
	switch {
	case !early || w.Last() < m.out:
		p.Timing = Late
	case m.in <= w.Last():
		p.Timing = Early
		p.NonSpeculative = -1
	default:
		p.Timing = OnTime
	}
	return p
}
