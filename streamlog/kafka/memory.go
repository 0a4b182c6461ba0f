package kafka

import (
	"context"
	"math/bits"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"
)

// unreserved is the size up to which a request needs no reservation, so that heartbeats never wait for memory. The
// limit on connections bounds the total.
const unreserved = 8 << 10

// budget is a number of bytes that requests reserve. A request for more than all of it runs alone.
type budget struct {
	size    int64
	free    *semaphore.Weighted
	waiting atomic.Int32
	mu      struct {
		sync.Mutex
		due map[*loan]bool
	}
}

func newBudget(size int64) *budget {
	b := &budget{size: size, free: semaphore.NewWeighted(size)}
	b.mu.due = map[*loan]bool{}
	return b
}

// reservation is a part of a budget. The zero value holds nothing.
type reservation struct {
	from *budget
	size int64
}

func (b *budget) reserve(ctx context.Context, n int) (reservation, error) {
	if n <= unreserved {
		return reservation{}, nil
	}
	size := min(int64(n), b.size)
	if r, ok := b.tryReserve(int(size)); ok {
		return r, nil
	}
	b.waiting.Add(1)
	defer b.waiting.Add(-1)
	if r, ok := b.tryReserve(int(size)); ok { // A loan may have fallen due without seeing this request.
		return r, nil
	}
	if err := b.free.Acquire(ctx, size); err != nil {
		return reservation{}, err
	}
	return reservation{b, size}, nil
}

// tryReserve does not wait, but ends as many due loans as necessary.
func (b *budget) tryReserve(n int) (reservation, bool) {
	for !b.free.TryAcquire(int64(n)) {
		l := b.dueLoan()
		if l == nil {
			return reservation{}, false
		}
		l.end()
	}
	return reservation{b, int64(n)}, true
}

// contentionInterval is how often a request that holds memory while it waits checks whether others need it.
const contentionInterval = 250 * time.Millisecond

// wanted reports whether a request is waiting for the reservation's budget.
func (r reservation) wanted() bool { return r.from != nil && r.from.waiting.Load() > 0 }

// release may be called more than once.
func (r *reservation) release() {
	if r.from != nil {
		r.from.free.Release(r.size)
		r.from = nil
	}
}

// buffers pools byte slices whose capacity is a power of two, up to 16 MiB.
var buffers [25]sync.Pool

type buffer struct {
	bytes []byte
	class int
}

func bufferClass(n int) int { return bits.Len(uint(max(n, 512) - 1)) }

// bufferSize returns the capacity of a buffer for n bytes.
func bufferSize(n int) int {
	if class := bufferClass(n); class < len(buffers) {
		return 1 << class
	}
	return n
}

// newBuffer returns an empty buffer with room for n bytes.
func newBuffer(n int) *buffer {
	class := bufferClass(n)
	if class < len(buffers) {
		if b, ok := buffers[class].Get().(*buffer); ok {
			return b
		}
	}
	return &buffer{make([]byte, 0, bufferSize(n)), class}
}

func (b *buffer) release() {
	if b.class < len(buffers) {
		buffers[b.class].Put(b)
	}
}
