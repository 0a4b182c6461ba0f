package state

// The heap is 4-ary: half as deep as a binary one, and the four children that
// are compared stand in one cache line. No two entries have the same time.

func (t *timers) push(d due) {
	t.heap = append(t.heap, d)
	h := t.heap
	i := len(h) - 1
	for i > 0 {
		up := (i - 1) / 4
		if h[up].at <= d.at {
			break
		}
		h[i] = h[up]
		i = up
	}
	h[i] = d
}

// dropTop removes the first list from the heap and forgets it.
func (t *timers) dropTop() {
	t.releaseList(t.heap[0].list)
	last := len(t.heap) - 1
	t.heap[0] = t.heap[last]
	t.heap = t.heap[:last]
	if last > 0 {
		t.down(0)
	}
}

func (t *timers) down(i int) {
	h := t.heap
	d := h[i]
	for {
		first := 4*i + 1
		if first >= len(h) {
			break
		}
		least := first
		for j := first + 1; j < min(first+4, len(h)); j++ {
			if h[j].at < h[least].at {
				least = j
			}
		}
		if h[least].at >= d.at {
			break
		}
		h[i] = h[least]
		i = least
	}
	h[i] = d
}

// sweepIfSparse sweeps if most lists are empty. That comes about as a list becomes empty, and as
// one that was not leaves the heap.
func (t *timers) sweepIfSparse() {
	if t.empty > 64 && t.empty > len(t.heap)/2 {
		t.sweep()
	}
}

// sweep removes all empty lists from the heap.
func (t *timers) sweep() {
	kept := t.heap[:0]
	for _, d := range t.heap {
		if t.lists[d.list].head == none {
			t.releaseList(d.list)
		} else {
			kept = append(kept, d)
		}
	}
	t.heap = kept
	t.empty = 0
	for i := (len(kept) - 2) / 4; i >= 0; i-- {
		if i < len(kept) {
			t.down(i)
		}
	}
}
