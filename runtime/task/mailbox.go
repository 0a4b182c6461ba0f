package task

import (
	"slices"
	"sync"
	"sync/atomic"
)

// mailbox is a queue of functions to run on the task's goroutine.
type mailbox struct {
	count atomic.Int32
	mu    struct {
		sync.Mutex
		queue  []func() error
		next   int // queue[:next] has been dequeued
		closed bool
	}
}

func (m *mailbox) pending() bool { return m.count.Load() > 0 }

func (m *mailbox) put(f func() error) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.mu.closed {
		return false
	}
	if m.mu.next > 64 && 2*m.mu.next > len(m.mu.queue) {
		m.mu.queue = slices.Delete(m.mu.queue, 0, m.mu.next)
		m.mu.next = 0
	}
	m.mu.queue = append(m.mu.queue, f)
	m.count.Store(int32(len(m.mu.queue) - m.mu.next))
	return true
}

// take dequeues the oldest function, or returns nil.
func (m *mailbox) take() func() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.mu.next == len(m.mu.queue) {
		return nil
	}
	f := m.mu.queue[m.mu.next]
	m.mu.queue[m.mu.next] = nil
	m.mu.next++
	if m.mu.next == len(m.mu.queue) {
		m.mu.queue = m.mu.queue[:0]
		m.mu.next = 0
	}
	m.count.Store(int32(len(m.mu.queue) - m.mu.next))
	return f
}

// close rejects further mail, and returns the functions that are still queued.
func (m *mailbox) close() []func() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	left := m.mu.queue[m.mu.next:]
	m.mu.closed = true
	m.mu.queue = nil
	m.mu.next = 0
	m.count.Store(0)
	return left
}
