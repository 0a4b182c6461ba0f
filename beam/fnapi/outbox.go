package fnapi

import "sync"

// outbox is the send queue of one stream. put never blocks, so a caller that queues much must apply backpressure itself.
type outbox[T any] struct {
	size func(T) int64
	// ready is signalled when the queue has items.
	ready chan struct{}
	mu    struct {
		sync.Mutex
		items  []T
		closed bool
	}
}

func newOutbox[T any](size func(T) int64) *outbox[T] {
	return &outbox[T]{size: size, ready: make(chan struct{}, 1)}
}

// put queues an item. It returns false, and drops the item, if the outbox is closed.
func (o *outbox[T]) put(item T) bool {
	o.mu.Lock()
	if o.mu.closed {
		o.mu.Unlock()
		return false
	}
	o.mu.items = append(o.mu.items, item)
	o.mu.Unlock()
	o.signal()
	return true
}

func (o *outbox[T]) signal() {
	select {
	case o.ready <- struct{}{}:
	default:
	}
}

// take moves up to limit bytes of items to dst, but at least one item if there is any. It signals ready again if items
// remain.
func (o *outbox[T]) take(dst []T, limit int64) []T {
	o.mu.Lock()
	defer o.mu.Unlock()
	var n int
	var bytes int64
	for n < len(o.mu.items) {
		s := o.size(o.mu.items[n])
		if n > 0 && bytes+s > limit {
			break
		}
		bytes += s
		n++
	}
	dst = append(dst, o.mu.items[:n]...)
	rest := copy(o.mu.items, o.mu.items[n:])
	clear(o.mu.items[rest:])
	o.mu.items = o.mu.items[:rest]
	if rest > 0 {
		o.signal()
	}
	return dst
}

// close rejects further items and returns the queued ones.
func (o *outbox[T]) close() []T {
	o.mu.Lock()
	defer o.mu.Unlock()
	items := o.mu.items
	o.mu.items = nil
	o.mu.closed = true
	return items
}
