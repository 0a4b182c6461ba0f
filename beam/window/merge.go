package window

import (
	"bytes"
	"fmt"
	"slices"
)

// candidate is a window that may merge: an open entry's window, or a new one.
type cand struct {
	w     Window
	entry int // index in the active set, or -1 for a new window
}

// redirect records the window into which another window has merged.
type moved struct {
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
	m.homes = m.homes[:0]
	for i := range es {
		at := -1
		if !m.s.Expired(es[i].Window, m.in) {
			at = m.home(es[i].Window)
		}
		m.homes = append(m.homes, at)
	}
	for i, at := range m.homes {
		if at < 0 {
			m.dropped.Late++
			continue
		}
		e, h := &es[i], m.act.entries[at]
		if h.closed {
			m.dropped.Closed++
			continue
		}
		closed, err := m.add(slotName(h.slot), h.w, e.Time, e.Value)
		if err != nil {
			return err
		}
		if closed {
			m.act.entries[at].closed, m.synced = true, false
		}
	}
	return m.saveWindows()
}

// entryFor returns the index of the entry that receives elements of w.
func (m *Machine) home(w Window) int {
	for i := range m.moved {
		if m.moved[i].from == w {
			w = m.moved[i].into
			break
		}
	}
	at := m.act.home(w, m.s.Fn.form == sessions)
	if at < 0 {
		panic(fmt.Sprintf("window: no window for an element of %v", w))
	}
	return at
}

// mergeNew merges the elements' windows with the open ones, so that each has an entry. It skips expired windows.
func (m *Machine) mergeNew(es []Element) error {
	m.cands = m.cands[:0]
	m.moved = m.moved[:0]
	for i := range es {
		w := es[i].Window
		if m.s.Fn.form == sessions && (w.Kind != Interval || w.Start >= w.End) {
			return fmt.Errorf("%v is not a session window: %w", w, ErrInvalid)
		}
		if m.s.Expired(w, m.in) || m.known(w) {
			continue
		}
		m.cands = append(m.cands, cand{w: w, entry: -1})
	}
	if len(m.cands) == 0 {
		return nil
	}
	m.synced = false
	n := len(m.act.entries)
	m.closed = n > 0 && m.act.entries[n-1].closed
	if m.s.Fn.form != sessions {
		for i, e := range m.act.entries {
			if !e.closed {
				m.cands = append(m.cands, cand{w: e.w, entry: i})
			}
		}
		return m.askMerger()
	}
	// Only the open sessions within the range of the new windows can merge.
	first, end := m.cands[0].w.Start, m.cands[0].w.End
	for _, c := range m.cands {
		first, end = min(first, c.w.Start), max(end, c.w.End)
	}
	for i := max(m.act.from(first)-1, 0); i < m.act.from(end); i++ {
		m.cands = append(m.cands, cand{w: m.act.entries[i].w, entry: i})
	}
	slices.SortFunc(m.cands, func(a, b cand) int {
		if a.w.Start != b.w.Start {
			return int(min(max(a.w.Start-b.w.Start, -1), 1))
		}
		return int(min(max(a.w.End-b.w.End, -1), 1))
	})
	for from, to := 0, 1; from < len(m.cands); from, to = to, to+1 {
		into := m.cands[from].w
		for ; to < len(m.cands) && m.cands[to].w.Start < into.End; to++ {
			into.End = max(into.End, m.cands[to].w.End)
		}
		if err := m.mergeGroup(into, m.cands[from:to]); err != nil {
			return err
		}
	}
	m.act.sort()
	return nil
}

// known reports whether w needs no merging: an open entry equals or covers it, or it is already a candidate.
func (m *Machine) known(w Window) bool {
	if i := m.act.home(w, m.s.Fn.form == sessions); i >= 0 && !m.act.entries[i].closed {
		return true
	}
	return slices.ContainsFunc(m.cands, func(c cand) bool { return c.w == w })
}

// mergeWithSDK has the SDK merge the candidates.
func (m *Machine) askMerger() error {
	m.ask = m.ask[:0]
	for _, c := range m.cands {
		m.ask = append(m.ask, c.w)
	}
	merged, err := m.c.Merger.Merge(m.ask)
	if err != nil {
		return err
	}
	left := slices.Clone(m.cands)
	group := make([]cand, 0, len(m.cands))
	for k, g := range merged {
		if slices.ContainsFunc(merged[:k], func(o Merged) bool { return o.Into == g.Into }) {
			return fmt.Errorf("%s merged windows into %v twice: %w", m.s.Fn.URN, g.Into, ErrInvalid)
		}
		group = group[:0]
		for _, w := range g.From {
			i := slices.IndexFunc(left, func(c cand) bool { return c.w == w })
			if i < 0 {
				return fmt.Errorf("%s merged %v into %v, but that window was not a merge candidate or was merged twice: %w", m.s.Fn.URN, w, g.Into, ErrInvalid)
			}
			group = append(group, left[i])
			left = slices.Delete(left, i, i+1)
		}
		// The result may be an existing window.
		if i := slices.IndexFunc(left, func(c cand) bool { return c.w == g.Into }); i >= 0 {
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
			m.moved = append(m.moved, moved{from: c.w, into: g.Into})
		}
	}
	for i := range left {
		if err := m.mergeGroup(left[i].w, left[i:i+1]); err != nil {
			return err
		}
	}
	m.act.sort()
	return nil
}

// mergeGroup merges the entries and new windows of a group into one entry.
func (m *Machine) mergeGroup(into Window, group []cand) error {
	m.from = m.from[:0]
	for _, c := range group {
		if c.entry < 0 {
			continue
		}
		m.from = append(m.from, c.entry)
		if m.act.entries[c.entry].w == into {
			// Keep this entry's slot, because its pane sequence continues.
			k := len(m.from) - 1
			m.from[0], m.from[k] = m.from[k], m.from[0]
		}
	}
	closed := -1
	if m.closed {
		closed = slices.IndexFunc(m.act.entries, func(e entry) bool { return e.slot != gone && e.closed && e.w == into })
	}
	switch {
	case len(m.from) == 0 && closed >= 0:
		// The result is a closed window, so these windows' elements are dropped.
		for _, c := range group {
			m.moved = append(m.moved, moved{from: c.w, into: into})
		}
		return nil
	case len(m.from) == 0:
		m.act.add(into)
		return nil
	case len(m.from) == 1 && m.act.entries[m.from[0]].w == into:
		return nil
	}
	if closed >= 0 {
		// Open windows merge into a window that was closed: discard the closed entry.
		slot := slotName(m.act.entries[closed].slot)
		if err := m.read(slot, &m.n); err != nil {
			return err
		}
		if err := m.c.State.DeleteTimer(slot, EventTime); err != nil {
			return err
		}
		if err := m.forget(slot, &m.n); err != nil {
			return err
		}
		m.act.entries[closed].slot = gone
	}
	return m.mergeSlots(into)
}

// mergeSlots merges the state of the entries m.from into the slot of the first.
func (m *Machine) mergeSlots(into Window) error {
	for len(m.src) < len(m.from) {
		m.src = append(m.src, note{})
	}
	src := m.src[:len(m.from)]
	n, st := &m.n, m.c.State
	keep := slotName(m.act.entries[m.from[0]].slot)
	for k := len(src) - 1; k >= 0; k-- { // in reverse, so that m.storedMeta belongs to the first
		if err := m.read(slotName(m.act.entries[m.from[k]].slot), &src[k]); err != nil {
			return err
		}
	}
	n.reset(len(m.r.nodes))
	n.found = src[0].found
	n.waking = src[0].waking
	n.wake = src[0].wake
	next := dying
	if m.in <= into.Last() {
		next = ending
	}
	for k := range src {
		f := &src[k]
		// A slot without metadata has on-time elements from the fast path.
		n.dirty = n.dirty || f.dirty || !f.found
		if f.phase == ending || !f.found {
			next = ending // the timer may be due, but has not fired
		}
		if f.held && (!n.held || m.s.OutputTime == Earliest && f.hold < n.hold || m.s.OutputTime == Latest && f.hold > n.hold) {
			n.held = true
			n.hold = f.hold
		}
		if k == 0 {
			if m.act.entries[m.from[0]].w == into {
				n.paned = f.paned
				n.pane = f.pane
			}
			continue
		}
		slot := slotName(m.act.entries[m.from[k]].slot)
		if err := st.Join(keep, slot); err != nil {
			return err
		}
		if err := st.DeleteTimer(slot, EventTime); err != nil {
			return err
		}
		if err := m.forget(slot, f); err != nil {
			return err
		}
		m.act.entries[m.from[k]].slot = gone
	}
	if n.held && m.s.OutputTime == EndOfWindow {
		n.hold = into.Last()
	}
	if n.held && !(src[0].held && src[0].hold == n.hold) {
		if err := st.SetHold(keep, n.hold); err != nil {
			return err
		}
	}
	m.look(into)
	m.r.merge(0, src)
	m.act.entries[m.from[0]].w = into
	if err := m.arm(keep, into, next); err != nil {
		return err
	}
	if m.s.direct && !n.found && !n.paned && n.phase == ending && n.trig.zero() {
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
	if m.synced && bytes.Equal(b, m.wins) {
		return nil
	}
	m.wins = append(m.wins[:0], b...)
	err = m.act.parse(b)
	m.synced = err == nil
	return err
}

// saveWindows writes the active window set if it has changed.
func (m *Machine) saveWindows() error {
	if m.synced {
		return nil
	}
	m.act.sort()
	m.now = m.act.append(m.now[:0])
	if !bytes.Equal(m.now, m.wins) {
		if err := m.c.State.SetWindows(m.now); err != nil {
			return err
		}
		m.wins = append(m.wins[:0], m.now...)
	}
	m.synced = true
	return nil
}
