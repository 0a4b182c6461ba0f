package hybrid

import (
	"context"
	"sync"

	"github.com/weirflow/weir/operator"
)

// measured is the reader of the latest phase, for Backlog, which runs on another goroutine.
type measured struct {
	mu struct {
		sync.Mutex
		reader operator.BacklogReader // nil if the reader cannot measure its backlog
		cancel context.CancelFunc     // of the call in progress, or nil
	}
	calls sync.WaitGroup
}

// set replaces the reader. It cancels a call to the previous reader and waits for it, so that this can be closed.
func (m *measured) set(reader any) {
	m.mu.Lock()
	m.mu.reader = nil
	if m.mu.cancel != nil {
		m.mu.cancel()
	}
	m.mu.Unlock()
	m.calls.Wait()
	m.mu.Lock()
	defer m.mu.Unlock()
	m.mu.reader, _ = reader.(operator.BacklogReader)
}

// Backlog returns the backlog of the latest phase that the subtask has entered. It implements [operator.BacklogReader].
func (r *reader[T]) Backlog(ctx context.Context) (operator.Backlog, error) {
	m := &r.measured
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	m.mu.Lock()
	inner := m.mu.reader
	if inner == nil {
		m.mu.Unlock()
		return operator.Backlog{}, nil
	}
	m.mu.cancel = cancel
	m.calls.Add(1)
	m.mu.Unlock()
	defer m.calls.Done()
	return inner.Backlog(ctx)
}
