package window

import (
	"bytes"
	"fmt"
	"slices"
)

// candidate is a window that may merge: an open entry's window, or a new one.
type candidate struct {
	w     Window
	entry int // index in the active set, or -1 for a new window
}

// redirect records the window into which another window has merged.
type redirect struct {
	from, into Window
}

// mergeElements adds elements of the current key whose windows merge.
func (m *Machine) mergeElements(es []Element) error {
	if err := m.loadWindows(); err != nil {
		return err
	}
	if err := m.mergeNew(es); err != nil {
		return err
	}
	// Look up all target entries first, because adding an element may close one.
	m.targets = m.targets[:0]
	for i := range es {
		at := -1
		if !m.s.Expired(es[i].Window, m.in) {
			at = m.entryFor(es[i].Window)
		}
		m.targets = append(m.targets, at)
	}
	for i, at := range m.targets {
		if at < 0 {
			m.dropped.Late++
			continue
		}
		e, h := &es[i], m.active.entries[at]
		if h.closed {
			m.dropped.Closed++
			continue
		}
		closed, err := m.add(slotName(h.slot), h.w, e.Time, e.Value)
		if err != nil {
			return err
		}
		if closed {
			m.active.entries[at].closed, m.synced = true, false
		}
	}
	return m.saveWindows()
}

// entryFor returns the index of the entry that receives elements of w.
func (m *Machine) entryFor(w Window) int {
	for i := range m.redirects {
		if m.redirects[i].from == w {
			w = m.redirects[i].into
			break
		}
	}
	at := m.active.entryFor(w, m.s.Fn.kind == sessions)
	if at < 0 {
		panic(fmt.Sprintf("window: no window for an element of %v", w))
	}
	return at
}

// mergeNew merges the elements' windows with the open ones, so that each has an entry. It skips expired windows.
func (m *Machine) mergeNew(es []Element) error {
	m.candidates = m.candidates[:0]
	m.redirects = m.redirects[:0]
	for i := range es {
		w := es[i].Window
		if m.s.Fn.kind == sessions && (w.Kind != Interval || w.Start >= w.End) {
			return fmt.Errorf("%v is not a session window: %w", w, ErrInvalid)
		}
		if m.s.Expired(w, m.in) || m.known(w) {
			continue
		}
		m.candidates = append(m.candidates, candidate{w: w, entry: -1})
	}
	if len(m.candidates) == 0 {
		return nil
	}
	m.synced = false
	n := len(m.active.entries)
	m.hasClosed = n > 0 && m.active.entries[n-1].closed
	if m.s.Fn.kind != sessions {
		for i, e := range m.active.entries {
			if !e.closed {
				m.candidates = append(m.candidates, candidate{w: e.w, entry: i})
			}
		}
		return m.mergeWithSDK()
	}
	// Only the open sessions within the range of the new windows can merge.
	first, end := m.candidates[0].w.Start, m.candidates[0].w.End
	for _, c := range m.candidates {
		first, end = min(first, c.w.Start), max(end, c.w.End)
	}
	for i := max(m.active.search(first)-1, 0); i < m.active.search(end); i++ {
		m.candidates = append(m.candidates, candidate{w: m.active.entries[i].w, entry: i})
	}
	slices.SortFunc(m.candidates, func(a, b candidate) int {
		if a.w.Start != b.w.Start {
			return int(min(max(a.w.Start-b.w.Start, -1), 1))
		}
		return int(min(max(a.w.End-b.w.End, -1), 1))
	})
	for from, to := 0, 1; from < len(m.candidates); from, to = to, to+1 {
		into := m.candidates[from].w
		for ; to < len(m.candidates) && m.candidates[to].w.Start < into.End; to++ {
			into.End = max(into.End, m.candidates[to].w.End)
		}
		if err := m.mergeGroup(into, m.candidates[from:to]); err != nil {
			return err
		}
	}
	m.active.sort()
	return nil
}

// known reports whether w needs no merging: an open entry equals or covers it, or it is already a candidate.
func (m *Machine) known(w Window) bool {
	if i := m.active.entryFor(w, m.s.Fn.kind == sessions); i >= 0 && !m.active.entries[i].closed {
		return true
	}
	return slices.ContainsFunc(m.candidates, func(c candidate) bool { return c.w == w })
}

// mergeWithSDK has the SDK merge the candidates.
func (m *Machine) mergeWithSDK() error {
	m.mergeRequest = m.mergeRequest[:0]
	for _, c := range m.candidates {
		m.mergeRequest = append(m.mergeRequest, c.w)
	}
	merged, err := m.c.Merger.Merge(m.mergeRequest)
	if err != nil {
		return err
	}
	left := slices.Clone(m.candidates)
	group := make([]candidate, 0, len(m.candidates))
	for k, g := range merged {
		if slices.ContainsFunc(merged[:k], func(o Merged) bool { return o.Into == g.Into }) {
			return fmt.Errorf("%s merged windows into %v twice: %w", m.s.Fn.URN, g.Into, ErrInvalid)
		}
		group = group[:0]
		for _, w := range g.From {
			i := slices.IndexFunc(left, func(c candidate) bool { return c.w == w })
			if i < 0 {
				return fmt.Errorf("%s merged %v into %v, but that window was not a merge candidate or was merged twice: %w", m.s.Fn.URN, w, g.Into, ErrInvalid)
			}
			group = append(group, left[i])
			left = slices.Delete(left, i, i+1)
		}
		// The result may be an existing window.
		if i := slices.IndexFunc(left, func(c candidate) bool { return c.w == g.Into }); i >= 0 {
			group = append(group, left[i])
			left = slices.Delete(left, i, i+1)
		}
		if len(group) == 0 {
			continue
		}
		if err := m.mergeGroup(g.Into, group); err != nil {
			return err
		}
		for _, c := range group {
			m.redirects = append(m.redirects, redirect{from: c.w, into: g.Into})
		}
	}
	for i := range left {
		if err := m.mergeGroup(left[i].w, left[i:i+1]); err != nil {
			return err
		}
	}
	m.active.sort()
	return nil
}

// mergeGroup merges the entries and new windows of a group into one entry.
func (m *Machine) mergeGroup(into Window, group []candidate) error {
	m.from = m.from[:0]
	for _, c := range group {
		if c.entry < 0 {
			continue
		}
		m.from = append(m.from, c.entry)
		if m.active.entries[c.entry].w == into {
			// Keep this entry's slot, because its pane sequence continues.
			k := len(m.from) - 1
			m.from[0], m.from[k] = m.from[k], m.from[0]
		}
	}
	closed := -1
	if m.hasClosed {
		closed = slices.IndexFunc(m.active.entries, func(e entry) bool { return e.slot != mergedAway && e.closed && e.w == into })
	}
	switch {
	case len(m.from) == 0 && closed >= 0:
		// The result is a closed window, so these windows' elements are dropped.
		for _, c := range group {
			m.redirects = append(m.redirects, redirect{from: c.w, into: into})
		}
		return nil
	case len(m.from) == 0:
		m.active.add(into)
		return nil
	case len(m.from) == 1 && m.active.entries[m.from[0]].w == into:
		return nil
	}
	if closed >= 0 {
		// Open windows merge into a window that was closed: discard the closed entry.
		slot := slotName(m.active.entries[closed].slot)
		if err := m.read(slot, &m.meta); err != nil {
			return err
		}
		if err := m.c.State.DeleteTimer(slot, EventTime); err != nil {
			return err
		}
		if err := m.clearSlot(slot, &m.meta); err != nil {
			return err
		}
		m.active.entries[closed].slot = mergedAway
	}
	return m.mergeSlots(into)
}

// mergeSlots merges the state of the entries m.from into the slot of the first.
func (m *Machine) mergeSlots(into Window) error {
	for len(m.sourceMeta) < len(m.from) {
		m.sourceMeta = append(m.sourceMeta, slotMeta{})
	}
	src := m.sourceMeta[:len(m.from)]
	n, st := &m.meta, m.c.State
	keep := slotName(m.active.entries[m.from[0]].slot)
	for k := len(src) - 1; k >= 0; k-- { // in reverse, so that m.storedMeta belongs to the first
		if err := m.read(slotName(m.active.entries[m.from[k]].slot), &src[k]); err != nil {
			return err
		}
	}
	n.reset(len(m.runner.nodes))
	n.found = src[0].found
	n.timerSet = src[0].timerSet
	n.timerAt = src[0].timerAt
	next := expiryTimer
	if m.in <= into.Last() {
		next = endTimer
	}
	for k := range src {
		f := &src[k]
		// A slot without metadata has on-time elements from the fast path.
		n.dirty = n.dirty || f.dirty || !f.found
		if f.phase == endTimer || !f.found {
			next = endTimer // the timer may be due, but has not fired
		}
		if f.held && (!n.held || m.s.OutputTime == Earliest && f.hold < n.hold || m.s.OutputTime == Latest && f.hold > n.hold) {
			n.held = true
			n.hold = f.hold
		}
		if k == 0 {
			if m.active.entries[m.from[0]].w == into {
				n.hasPane = f.hasPane
				n.pane = f.pane
			}
			continue
		}
		slot := slotName(m.active.entries[m.from[k]].slot)
		if err := st.Join(keep, slot); err != nil {
			return err
		}
		if err := st.DeleteTimer(slot, EventTime); err != nil {
			return err
		}
		if err := m.clearSlot(slot, f); err != nil {
			return err
		}
		m.active.entries[m.from[k]].slot = mergedAway
	}
	if n.held && m.s.OutputTime == EndOfWindow {
		n.hold = into.Last()
	}
	if n.held && !(src[0].held && src[0].hold == n.hold) {
		if err := st.SetHold(keep, n.hold); err != nil {
			return err
		}
	}
	m.bindRunner(into)
	m.runner.merge(0, src)
	m.active.entries[m.from[0]].w = into
	if err := m.arm(keep, into, next); err != nil {
		return err
	}
	if m.s.fastPath && !n.found && !n.hasPane && n.phase == endTimer && n.trig.zero() {
		return nil // the state is as if all elements had taken the fast path
	}
	return m.save(keep)
}

// loadWindows reads the key's active window set. It skips parsing if the set is already loaded.
func (m *Machine) loadWindows() error {
	b, err := m.c.State.Windows()
	if err != nil {
		return err
	}
	if m.synced && bytes.Equal(b, m.storedSet) {
		return nil
	}
	m.storedSet = append(m.storedSet[:0], b...)
	err = m.active.parse(b)
	m.synced = err == nil
	return err
}

// saveWindows writes the active window set if it has changed.
func (m *Machine) saveWindows() error {
	if m.synced {
		return nil
	}
	m.active.sort()
	m.scratch = m.active.append(m.scratch[:0])
	if !bytes.Equal(m.scratch, m.storedSet) {
		if err := m.c.State.SetWindows(m.scratch); err != nil {
			return err
		}
		m.storedSet = append(m.storedSet[:0], m.scratch...)
	}
	m.synced = true
	return nil
}
