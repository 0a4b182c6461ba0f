// Package gate lets one goroutine hold back the operations of others for a moment. Unlike with a sync.RWMutex, both sides can give up.
package gate

import (
	"context"
	"sync"
)

// Gate is safe for concurrent use. Its zero value is open.
type Gate struct {
	mu sync.Mutex
	// inside counts the operations in progress, and closers the calls of Close that have not been undone.
	inside, closers int
	// opened and drained are nil unless the gate is closed. drained is also nil once the operations have left.
	opened, drained chan struct{}
}

// Enter waits while the gate is closed. Unless it returns an error, Leave must follow.
func (g *Gate) Enter(ctx context.Context) error {
	for {
		g.mu.Lock()
		opened := g.opened
		if opened == nil {
			g.inside++
		}
		g.mu.Unlock()
		if opened == nil {
			return nil
		}
		select {
		case <-opened:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// Leave ends an operation.
func (g *Gate) Leave() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.inside--
	g.notifyLocked()
}

func (g *Gate) notifyLocked() {
	if g.inside == 0 && g.drained != nil {
		close(g.drained)
		g.drained = nil
	}
}

// Close holds back further operations until the first call of open. drained is closed when those in progress have left.
func (g *Gate) Close() (drained <-chan struct{}, open func()) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.closers++
	if g.opened == nil {
		g.opened = make(chan struct{})
	}
	if g.drained == nil {
		g.drained = make(chan struct{})
	}
	drained = g.drained
	g.notifyLocked()
	return drained, sync.OnceFunc(g.open)
}

func (g *Gate) open() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.closers--
	if g.closers == 0 {
		close(g.opened)
		g.opened = nil
		g.drained = nil
	}
}
