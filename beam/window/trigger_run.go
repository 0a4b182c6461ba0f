package window

// triggerState is the state of a trigger tree in one window.
type triggerState struct {
	// finished has the finished bit of each trigger.
	finished []bool
	// val has each trigger's element count, or its firing time encoded by timeVal; 0 means unset.
	val []int64
}

func (t *triggerState) reset(n int) {
	if cap(t.finished) < n {
		t.finished = make([]bool, n)
		t.val = make([]int64, n)
	}
	t.finished = t.finished[:n]
	t.val = t.val[:n]
	clear(t.finished)
	clear(t.val)
}

// zero reports whether the state is the initial one.
func (t *triggerState) zero() bool {
	for i := range t.finished {
		if t.finished[i] || t.val[i] != 0 {
			return false
		}
	}
	return true
}

// timeVal encodes a time as a positive number, so that 0 can mean unset.
func timeVal(t Time) int64   { return int64(t-MinTime) + 1 }
func valTime(v int64) Time   { return Time(v-1) + MinTime }
func validTime(v int64) bool { return v >= 1 && v <= timeVal(MaxTime) }

// triggerRunner evaluates a trigger tree against the state of one window.
type triggerRunner struct {
	nodes   []node
	st      *triggerState
	last    Time // the window's maximum timestamp
	in      Time // the input watermark
	proc    Time // processing time
	sync    Time // synchronised processing time
	merging bool
	// timer says that a timer, not an element, caused the evaluation. Only then does a firing time equal to the current
	// time count as reached, so that elements that arrived together are emitted in the same pane.
	timer bool
}

func (r *triggerRunner) ended() bool { return r.in > r.last }

// unfinished is the index of the first unfinished subtrigger, or 0.
func (r *triggerRunner) unfinished(n *node) int {
	for _, j := range n.subs {
		if !r.st.finished[j] {
			return j
		}
	}
	return 0
}

func (r *triggerRunner) onElement(i int) {
	switch n := &r.nodes[i]; n.op {
	case elementCount:
		r.st.val[i]++
	case afterProcessingTime, afterSynchronized:
		// Only the first element sets the firing time.
		if r.st.val[i] == 0 {
			at := r.proc
			for _, t := range n.times {
				at = t.apply(at)
			}
			r.st.val[i] = timeVal(at)
		}
	case afterEndOfWindow, afterEach:
		if r.merging {
			// A merge may reactivate any subtrigger, so each must see the element.
			for _, j := range n.subs {
				r.onElement(j)
			}
		} else if j := r.unfinished(n); j > 0 {
			r.onElement(j)
		}
	case afterAll:
		for _, j := range n.subs {
			if !r.st.finished[j] {
				r.onElement(j)
			}
		}
	case afterAny, orFinally, repeat:
		for _, j := range n.subs {
			r.onElement(j)
		}
	}
}

func (r *triggerRunner) shouldFire(i int) bool {
	switch n := &r.nodes[i]; n.op {
	case always:
		return true
	case defaultTrigger:
		return r.ended()
	case elementCount:
		return r.st.val[i] >= n.count
	case afterProcessingTime:
		at := valTime(r.st.val[i])
		return r.st.val[i] != 0 && (r.proc > at || r.timer && r.proc == at)
	case afterSynchronized:
		// All upstream stages are past the element's arrival time.
		return r.st.val[i] != 0 && r.sync > valTime(r.st.val[i])
	case afterEndOfWindow:
		switch {
		case n.early == 0:
			return r.ended()
		case !r.st.finished[n.early]:
			return r.ended() || r.shouldFire(n.early)
		}
		return n.late > 0 && r.shouldFire(n.late)
	case afterAll:
		for _, j := range n.subs {
			if !r.st.finished[j] && !r.shouldFire(j) {
				return false
			}
		}
		return true
	case afterAny:
		for _, j := range n.subs {
			if r.st.finished[j] || r.shouldFire(j) {
				return true
			}
		}
	case afterEach:
		j := r.unfinished(n)
		return j > 0 && r.shouldFire(j)
	case orFinally, repeat:
		for _, j := range n.subs {
			if r.shouldFire(j) {
				return true
			}
		}
	}
	return false
}

// onFire is called when the trigger or one of its ancestors fires.
func (r *triggerRunner) onFire(i int) {
	switch n := &r.nodes[i]; n.op {
	case elementCount, afterProcessingTime, afterSynchronized:
		r.st.val[i] = 0
		r.st.finished[i] = true
	case afterEndOfWindow:
		r.fireEndOfWindow(i, n)
	case afterAll:
		for _, j := range n.subs {
			r.onFire(j)
		}
		r.st.finished[i] = true
	case afterAny:
		for _, j := range n.subs {
			if r.shouldFire(j) {
				r.onFire(j)
			} else {
				r.clear(j) // the elements that it has seen are emitted now
			}
		}
		r.st.finished[i] = true
	case afterEach:
		if j := r.unfinished(n); j > 0 {
			r.onFire(j)
		}
		if r.merging {
			for _, j := range n.subs {
				r.clear(j)
			}
		}
		r.st.finished[i] = r.unfinished(n) == 0
	case orFinally:
		main, until := n.subs[0], n.subs[1]
		if r.shouldFire(until) {
			r.onFire(until)
			r.clear(main)
		} else {
			r.onFire(main) // until keeps its state, because it spans all panes
		}
		r.st.finished[i] = r.st.finished[main] || r.st.finished[until]
	case repeat:
		j := n.subs[0]
		r.onFire(j)
		if r.st.finished[j] {
			r.restart(j)
		}
	}
}

func (r *triggerRunner) fireEndOfWindow(i int, n *node) {
	switch {
	case n.early == 0:
		r.st.finished[i] = true
	case !r.st.finished[n.early] && !r.ended():
		r.onFire(n.early)
		r.restart(n.early) // early firings repeat
	case !r.st.finished[n.early]:
		r.clear(n.early)
		r.st.finished[n.early] = true
		if n.late > 0 {
			r.clear(n.late) // the elements that it has counted are emitted now
		} else {
			r.st.finished[i] = true
		}
	case n.late > 0:
		r.onFire(n.late)
		r.restart(n.late) // so do late ones
	default:
		r.st.finished[i] = true
	}
}

// clear resets the counts and firing times of a subtree, but not its finished bits.
func (r *triggerRunner) clear(i int) { clear(r.st.val[i:r.nodes[i].end]) }

// restart resets a subtree to its initial state.
func (r *triggerRunner) restart(i int) {
	r.clear(i)
	clear(r.st.finished[i:r.nodes[i].end])
}

// merge computes the state of subtree i in a merged window from the states in from. The state must start as zero.
func (r *triggerRunner) merge(i int, from []slotMeta) {
	all := true
	some := false
	sum := int64(0)
	first := int64(0)
	for k := range from {
		f := &from[k].trig
		all, some = all && f.finished[i], some || f.finished[i]
		sum += f.val[i]
		if v := f.val[i]; v != 0 && (first == 0 || v < first) {
			first = v
		}
	}
	switch n := &r.nodes[i]; n.op {
	case elementCount:
		// A count that was reached in any window is also reached in the merged one.
		r.st.finished[i] = some
		if !some {
			r.st.val[i] = sum
		}
	case afterProcessingTime, afterSynchronized:
		r.st.finished[i] = all
		if !all {
			r.st.val[i] = first
		}
	case afterEndOfWindow:
		r.mergeEndOfWindow(i, n, all, from)
	case afterAll, afterAny, orFinally:
		finished := n.op == afterAll
		for _, j := range n.subs {
			r.merge(j, from)
			if n.op == afterAll {
				finished = finished && r.st.finished[j]
			} else {
				finished = finished || r.st.finished[j]
			}
		}
		r.st.finished[i] = finished
	case afterEach:
		// The subtriggers after the first unfinished one have not started.
		for _, j := range n.subs {
			r.merge(j, from)
			if !r.st.finished[j] {
				break
			}
		}
		r.st.finished[i] = r.unfinished(n) == 0
	case repeat:
		r.merge(n.subs[0], from)
	}
}

func (r *triggerRunner) mergeEndOfWindow(i int, n *node, all bool, from []slotMeta) {
	if n.early == 0 {
		r.st.finished[i] = all && r.ended()
		return
	}
	late := r.ended()
	for k := range from {
		late = late && from[k].trig.finished[n.early]
	}
	if !late {
		// A source window or the merged window has not reached its end, so early firings continue and late firings have
		// not started.
		r.merge(n.early, from)
		r.st.finished[n.early] = false
		return
	}
	r.st.finished[n.early] = true
	if n.late > 0 {
		r.merge(n.late, from)
	}
	r.st.finished[i] = n.late == 0
}

// nextFiring returns the earliest time at which a trigger of the given kind (processing time or synchronised processing
// time) becomes ready. The result may be the current time, unless a timer caused the evaluation.
func (r *triggerRunner) nextFiring(of op) (at Time, ok bool) {
	for i := range r.nodes {
		v := r.st.val[i]
		if r.nodes[i].op != of || v == 0 || r.st.finished[i] {
			continue
		}
		t, now := valTime(v), r.proc
		if of == afterSynchronized {
			t, now = min(t+1, MaxTime), r.sync
		}
		if (t > now || t == now && !r.timer) && (!ok || t < at) {
			at = t
			ok = true
		}
	}
	return at, ok
}
