package raft

import (
	"context"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirflow/weir/cluster/registry"
)

// pipeHost is a server on a network of pipes, which works with a simulated clock.
type pipeHost struct {
	node    *Node
	inbound chan net.Conn
	closed  chan struct{}
	// stalledUntil delays everything that the server sends or receives. It is in Unix nanoseconds.
	stalledUntil atomic.Int64
}

func (h *pipeHost) Addr() net.Addr { return address("") }

func (h *pipeHost) Close() error {
	close(h.closed)
	return nil
}

func (h *pipeHost) Accept() (net.Conn, error) {
	select {
	case c := <-h.inbound:
		return c, nil
	case <-h.closed:
		return nil, net.ErrClosed
	}
}

func (h *pipeHost) stall(d time.Duration) { h.stalledUntil.Store(time.Now().Add(d).UnixNano()) }

type stallingConn struct {
	net.Conn
	from, to *pipeHost
}

func (c stallingConn) Write(b []byte) (int, error) {
	time.Sleep(max(time.Millisecond, time.Until(time.Unix(0, max(c.from.stalledUntil.Load(), c.to.stalledUntil.Load())))))
	return c.Conn.Write(b)
}

// startOnPipes starts three servers with the default timeouts, of which the first leads. leads gets each later leader.
func startOnPipes(t *testing.T) (hosts []*pipeHost, leads chan *pipeHost) {
	leads = make(chan *pipeHost, 10)
	byAddress := map[string]*pipeHost{}
	var seen []Seen
	for _, id := range []string{"a", "b", "c"} {
		h := &pipeHost{inbound: make(chan net.Conn), closed: make(chan struct{})}
		hosts = append(hosts, h)
		byAddress[id+":1"] = h
		seen = append(seen, Seen{ID: id, Name: id, Addr: id + ":1", State: Alive, Expect: 3})
	}
	t.Cleanup(func() { time.Sleep(time.Minute) }) // Stalled writes must end.
	for i, h := range hosts {
		o := Options{ID: seen[i].ID, Advertise: seen[i].Addr, Listener: h, Expect: 3}
		o.Lead = func(ctx context.Context, _ uint64) {
			leads <- h
			<-ctx.Done()
		}
		o.Dial = func(_ context.Context, addr string) (net.Conn, error) {
			near, far := net.Pipe()
			to := byAddress[addr]
			select {
			case to.inbound <- stallingConn{far, to, h}:
				return stallingConn{near, h, to}, nil
			case <-to.closed:
				return nil, net.ErrClosed
			}
		}
		var err error
		if h.node, err = Open(o); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { h.node.Close() })
	}
	if err := hosts[0].node.Bootstrap(t.Context(), seen); err != nil || <-leads != hosts[0] {
		t.Fatal("the first server does not lead:", err)
	}
	time.Sleep(3 * time.Second)
	return hosts, leads
}

func TestStallKeepsLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		hosts, leads := startOnPipes(t)
		for range 20 {
			hosts[0].stall(time.Second)
			time.Sleep(2 * time.Second)
			if _, ok := hosts[0].node.Leading(); !ok || len(leads) > 0 {
				t.Fatal("a stall of one second has caused an election")
			}
		}
	})
}

// The library's own timer splits a vote by chance, so a few elections may be slow. Without watchContact most of them are.
func TestPromptElection(t *testing.T) {
	var slow []time.Duration
	for i := range 30 {
		synctest.Test(t, func(t *testing.T) {
			hosts, leads := startOnPipes(t)
			if behind := i % 3; behind > 0 { // This follower misses the last entry, and so cannot win.
				hosts[behind].stall(20 * time.Millisecond)
			}
			if _, err := hosts[0].node.Apply(t.Context(), &registry.AddEvent{Kind: "k"}, ""); err != nil {
				t.Fatal(err)
			}
			killed := time.Now()
			hosts[0].node.Close()
			<-leads
			if took := time.Since(killed); took > 2*time.Second {
				slow = append(slow, took)
			}
		})
	}
	if len(slow) > 3 {
		t.Errorf("elections took %v", slow)
	}
}

func TestConfirm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		hosts, _ := startOnPipes(t)
		leader := hosts[0].node
		last := leader.Stats().Last
		requests := leader.network.requests.Load()
		hosts[1].stall(10 * time.Second)
		var calls sync.WaitGroup
		for range 1000 {
			calls.Go(func() {
				if err := leader.Confirm(t.Context()); err != nil {
					t.Error(err)
				}
			})
		}
		calls.Wait()
		if sent := leader.network.requests.Load() - requests; sent > 20 || leader.Stats().Last != last {
			t.Errorf("the calls have sent %d requests, and written %d entries", sent, leader.Stats().Last-last)
		}
		if hosts[2].node.Confirm(t.Context()) == nil {
			t.Error("a follower has confirmed")
		}
		hosts[2].stall(10 * time.Second)
		if leader.Confirm(t.Context()) == nil {
			t.Error("a leader without a quorum has confirmed")
		}
	})
}
