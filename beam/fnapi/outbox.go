package fnapi

import "sync"

// outbox is what waits to be sent on one stream. Putting never waits; who puts more than
// a few things asks how much is queued.
type outbox[T any] struct {
	size func(T) int64
	// full has a token when something was put since the last take.
	full chan struct{}
	mu   struct {
		sync.Mutex
		items []T
		shut  bool
	}
}

func newOutbox[T any](size func(T) int64) *outbox[T] {
	return &outbox[T]{size: size, full: make(chan struct{}, 1)}
}

// put queues an item. It reports false when the outbox was shut; the item is not kept.
func (o *outbox[T]) put(item T) bool {
	o.mu.Lock()
	if o.mu.shut {
		o.mu.Unlock()
		return false
	}
	o.mu.items = append(o.mu.items, item)
	o.mu.Unlock()
	o.ring()
	return true
}

func (o *outbox[T]) ring() {
	select {
	case o.full <- struct{}{}:
	default:
	}
}

// take moves items to dst until they have limit bytes, at least one if there is any.
// What it leaves rings again.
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
		o.ring()
	}
	return dst
}

// close refuses further items and returns those that wait.
func (o *outbox[T]) close() []T {
	o.mu.Lock()
	defer o.mu.Unlock()
	items := o.mu.items
	o.mu.items = nil
	o.mu.shut = true
	return items
}
