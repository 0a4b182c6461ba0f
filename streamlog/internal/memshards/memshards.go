// Package memshards runs the shards of a stream log in one test process, on disks in memory. It is generic so that the
// tests inside package streamlog can use it too; other packages use shardtest.
package memshards

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/weirflow/weir/internal/base/retry"
	"github.com/weirflow/weir/streamlog/internal/orders"
)

// Log is a *streamlog.Log.
type Log interface {
	Handle(ctx context.Context, method string, request []byte) []byte
	AddShard(context.Context, orders.Shard) error
	RaiseEpoch(context.Context, int32) error
	AwaitReady(context.Context) error
	Close() error
}

// Peers is a streamlog.Peers.
type Peers func(ctx context.Context, to orders.Shard, method string, request []byte) ([]byte, error)

// Call calls the function.
func (p Peers) Call(ctx context.Context, to orders.Shard, method string, request []byte) ([]byte, error) {
	return p(ctx, to, method, request)
}

// Cluster is a set of shards. Only the test's goroutine may add, start and stop them.
type Cluster[L Log] struct {
	t       testing.TB
	open    func(orders.Shard, vfs.FS, Peers) (L, error)
	settled func(root L) bool
	disks   []*vfs.MemFS
	mu      struct {
		sync.Mutex
		logs      map[orders.Shard]L
		intercept func(from, to orders.Shard, method string) error
	}
}

// New starts n shards, which run until the test ends. settled reports whether all orders have been confirmed.
func New[L Log](t testing.TB, n int, open func(orders.Shard, vfs.FS, Peers) (L, error), settled func(root L) bool) *Cluster[L] {
	c := &Cluster[L]{t: t, open: open, settled: settled}
	c.mu.logs = map[orders.Shard]L{}
	t.Cleanup(func() {
		for shard := range c.disks {
			c.Stop(orders.Shard(shard))
		}
	})
	for range n {
		c.Add()
	}
	c.Settle()
	return c
}

func (c *Cluster[L]) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

// Root returns shard 0.
func (c *Cluster[L]) Root() L { return c.Log(orders.Root) }

// Log returns nil while a shard is stopped.
func (c *Cluster[L]) Log(shard orders.Shard) L {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.mu.logs[shard]
}

// Add starts another shard.
func (c *Cluster[L]) Add() orders.Shard {
	shard := orders.Shard(len(c.disks))
	c.disks = append(c.disks, vfs.NewCrashableMem())
	if shard != orders.Root {
		c.must(c.Root().AddShard(c.t.Context(), shard))
	}
	c.Start(shard)
	return shard
}

// Start opens a stopped shard, and returns when it may serve clients.
func (c *Cluster[L]) Start(shard orders.Shard) {
	l, err := c.open(shard, c.disks[shard], c.Peers(shard))
	c.must(err)
	c.mu.Lock()
	c.mu.logs[shard] = l
	c.mu.Unlock()
	c.must(errors.Join(l.RaiseEpoch(c.t.Context(), 0), l.AwaitReady(c.t.Context())))
}

// Stop ends a shard, whose disk keeps only what has been synced.
func (c *Cluster[L]) Stop(shard orders.Shard) {
	c.mu.Lock()
	l, running := c.mu.logs[shard]
	delete(c.mu.logs, shard)
	c.mu.Unlock()
	if running {
		c.must(l.Close())
		c.disks[shard] = c.disks[shard].CrashClone(vfs.CrashCloneCfg{})
	}
}

// Restart stops and starts a shard.
func (c *Cluster[L]) Restart(shard orders.Shard) {
	c.Stop(shard)
	c.Start(shard)
}

// Intercept sets a function that precedes each call, and may delay it or make it fail. It may be nil.
func (c *Cluster[L]) Intercept(f func(from, to orders.Shard, method string) error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.mu.intercept = f
}

// Peers returns the network as one shard uses it.
func (c *Cluster[L]) Peers(from orders.Shard) Peers {
	return func(ctx context.Context, to orders.Shard, method string, request []byte) ([]byte, error) {
		c.mu.Lock()
		intercept := c.mu.intercept
		c.mu.Unlock()
		if intercept != nil {
			if err := intercept(from, to, method); err != nil {
				return nil, err
			}
		}
		c.mu.Lock()
		l, running := c.mu.logs[to]
		c.mu.Unlock()
		if !running {
			return nil, fmt.Errorf("shard %d is stopped", to)
		}
		reply := make(chan []byte, 1)
		go func() { reply <- l.Handle(ctx, method, request) }()
		select {
		case r := <-reply:
			return r, nil
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// Settle waits until all orders have been confirmed.
func (c *Cluster[L]) Settle() {
	c.t.Helper()
	ctx, cancel := context.WithTimeoutCause(c.t.Context(), time.Minute, errors.New("the shards have not confirmed their orders"))
	defer cancel()
	for !c.settled(c.Root()) {
		c.must(retry.Sleep(ctx, time.Millisecond))
	}
}
