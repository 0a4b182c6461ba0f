package window

import "container/heap"

// Holds is a multiset of timestamps that tracks its minimum: the watermark holds of a stage's windows and timers. The
// zero value is empty.
type Holds struct {
	n    map[Time]int
	heap timeHeap
}

// Add adds a hold.
func (h *Holds) Add(t Time) {
	if h.n == nil {
		h.n = map[Time]int{}
	}
	if _, queued := h.n[t]; !queued {
		heap.Push(&h.heap, t)
	}
	h.n[t]++
}

// Remove releases a hold that was added.
func (h *Holds) Remove(t Time) {
	if h.n[t] <= 0 {
		panic("window: a hold was removed that was not there: " + t.String())
	}
	h.n[t]--
	for len(h.heap) > 0 && h.n[h.heap[0]] == 0 {
		delete(h.n, heap.Pop(&h.heap).(Time))
	}
}

// Bound returns the output watermark for the input watermark in.
func (h *Holds) Bound(in Time) Time {
	if len(h.heap) > 0 {
		return min(in, h.heap[0])
	}
	return in
}

// timeHeap holds each timestamp once. A timestamp whose count is 0 is removed lazily, when it reaches the top.
type timeHeap []Time

func (h timeHeap) Len() int           { return len(h) }
func (h timeHeap) Less(i, j int) bool { return h[i] < h[j] }
func (h timeHeap) Swap(i, j int)      { h[i], h[j] = h[j], h[i] }

func (h *timeHeap) Push(x any) { *h = append(*h, x.(Time)) }

func (h *timeHeap) Pop() any {
	old := *h
	t := old[len(old)-1]
	*h = old[:len(old)-1]
	return t
}
