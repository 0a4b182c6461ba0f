package scheduler

import "sync"

// inbox is a goroutine's mailbox. Any goroutine may call post. The owner calls take after receiving from wake.
type inbox[T any] struct {
	mu    sync.Mutex
	queue []T
	wake  chan struct{}
}

func newInbox[T any]() inbox[T] { return inbox[T]{wake: make(chan struct{}, 1)} }

func (i *inbox[T]) post(v T) {
	i.mu.Lock()
	i.queue = append(i.queue, v)
	i.mu.Unlock()
	i.notify()
}

// notify wakes the owner without posting a value.
func (i *inbox[T]) notify() {
	select {
	case i.wake <- struct{}{}:
	default:
	}
}

// take returns the values posted since the last call, in order.
func (i *inbox[T]) take() []T {
	i.mu.Lock()
	defer i.mu.Unlock()
	q := i.queue
	i.queue = nil
	return q
}
