package database

import (
	"context"
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// testCluster is some servers with one storage, which are connected by pipes.
type testCluster struct {
	t       *testing.T
	nodes   []*testNode
	primary *testNode
	serving sync.WaitGroup
}

// testNode is a server that keeps its working directory across restarts.
type testNode struct {
	*testServer
	faults *faultyStorage
	// target is the server that the node takes for the primary.
	target atomic.Pointer[Server]
	// frozen, while it is set, holds back what the node receives, until the channel is closed.
	frozen atomic.Pointer[chan struct{}]
	// traffic counts the reads and writes of its connections.
	traffic atomic.Int64
	// resign ends the node's term, and returns the result of Lead.
	resign func() error
}

// newTestCluster makes the first server the primary, and waits until the others follow.
func newTestCluster(t *testing.T, size int, configure ...func(*Options)) *testCluster {
	c := &testCluster{t: t}
	t.Cleanup(c.serving.Wait)
	template := newTestServer(t, append([]func(*Options){func(o *Options) {
		o.testing.lease = 10 * time.Millisecond
		o.testing.reportInterval = 20 * time.Millisecond
		o.testing.primaryPatience = time.Minute
		o.testing.stallPatience = time.Hour
	}}, configure...)...)
	template.fail(errClosed)
	for range size {
		n := &testNode{testServer: &testServer{t: t, work: t.TempDir(), options: template.options}}
		withFaults(&n.faults)(&n.options)
		n.options.DialPrimary = func(context.Context) (net.Conn, error) { return c.dial(n) }
		n.start()
		t.Cleanup(n.stop)
		c.nodes = append(c.nodes, n)
	}
	c.primary = c.nodes[0]
	c.announce()
	c.promote(c.primary)
	c.awaitFollowing()
	return c
}

func (c *testCluster) dial(from *testNode) (net.Conn, error) {
	target := from.target.Load()
	if target == nil {
		return nil, errors.New("there is no primary")
	}
	near, far := net.Pipe()
	c.serving.Go(func() { _ = target.ServeStandby(context.Background(), far) })
	return &testLink{Conn: near, node: from, closed: make(chan struct{})}, nil
}

type testLink struct {
	net.Conn
	node   *testNode
	once   sync.Once
	closed chan struct{}
}

func (l *testLink) Read(b []byte) (int, error) {
	n, err := l.Conn.Read(b)
	l.node.traffic.Add(1)
	if thawed := l.node.frozen.Load(); thawed != nil {
		select {
		case <-*thawed:
		case <-l.closed:
			return 0, net.ErrClosed
		}
	}
	return n, err
}

func (l *testLink) Write(b []byte) (int, error) {
	l.node.traffic.Add(1)
	return l.Conn.Write(b)
}

func (l *testLink) Close() error {
	l.once.Do(func() { close(l.closed) })
	return l.Conn.Close()
}

func (n *testNode) freeze() (thaw func()) {
	thawed := make(chan struct{})
	n.frozen.Store(&thawed)
	return func() { close(thawed) }
}

func (n *testNode) follow(primary *Server) {
	n.target.Store(primary)
	n.PrimaryChanged()
}

func (n *testNode) replica() *testConn { return n.connectWith(ConnOptions{Replica: true}) }

// promote tells neither the previous primary nor the standbys.
func (c *testCluster) promote(n *testNode) {
	c.t.Helper()
	ctx, cancel := context.WithCancel(context.Background())
	ready := make(chan struct{})
	ended := make(chan error, 1)
	server := n.Server
	go func() { ended <- server.Lead(ctx, func() { close(ready) }) }()
	n.resign = sync.OnceValue(func() error {
		cancel()
		return <-ended
	})
	select {
	case <-ready:
	case err := <-ended:
		c.t.Fatalf("the promotion has failed: %v", err)
	}
	c.primary = n
}

// announce tells all servers who the primary is.
func (c *testCluster) announce() {
	for _, n := range c.nodes {
		n.follow(c.primary.Server)
	}
}

// switchTo is a planned switch.
func (c *testCluster) switchTo(n *testNode) {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(c.t.Context(), time.Minute)
	defer cancel()
	if err := errors.Join(c.primary.PrepareSwitch(ctx), c.primary.resign()); err != nil {
		c.t.Fatal(err)
	}
	c.promote(n)
	c.announce()
}

func (c *testCluster) await(what string, holds func() bool) {
	c.t.Helper()
	(&testConn{t: c.t}).await(what, holds)
}

// awaitFollowing waits until the primary knows that all standbys are current.
func (c *testCluster) awaitFollowing() {
	c.t.Helper()
	c.await("the standbys", func() bool {
		t := &c.primary.first.standbys
		t.mu.Lock()
		defer t.mu.Unlock()
		current := 0
		for _, f := range t.feeds {
			if f.Current {
				current++
			}
		}
		return current == len(c.nodes)-1
	})
}
