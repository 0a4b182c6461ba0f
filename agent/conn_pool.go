package agent

import (
	"context"
	"errors"
	"io"
	"net"
	"sync"
	"time"

	"github.com/weirflow/weir/api/rpc"
)

// connPool caches one connection to each agent for requests to its executors. The leader polls all executors every ten
// seconds, and a handshake costs more than a request.
type connPool struct {
	dial func(addr string) (*rpc.NodeClient, error)

	mu     sync.Mutex
	conns  map[string]*pooledConn // by address
	closed bool
}

// pooledConn is a connection that is closed once it has left the pool and has no users.
type pooledConn struct {
	*rpc.NodeClient
	users int
	idle  *time.Timer
}

// connIdleTimeout is how long a connection stays in the pool after its last request.
const connIdleTimeout = 3 * historyEvery

// ask sends a request to the agent at addr, and reads its short answer.
func (k *connPool) ask(ctx context.Context, addr string, q *rpc.Read) (string, error) {
	c, err := k.acquire(addr)
	if err != nil {
		return "", err
	}
	r, err := c.Open(ctx, q)
	// Discard a connection that has failed: it would back off before it reconnects, whereas a new one dials at once.
	defer k.release(addr, c, err == nil || errors.Is(ctx.Err(), context.Canceled))
	if err != nil {
		return "", err
	}
	return readAnswer(r)
}

func readAnswer(r io.ReadCloser) (string, error) {
	defer r.Close()
	text, err := io.ReadAll(io.LimitReader(r, 1<<20))
	return string(text), err
}

func (k *connPool) acquire(addr string) (*pooledConn, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.closed {
		return nil, net.ErrClosed
	}
	c := k.conns[addr]
	if c == nil {
		client, err := k.dial(addr)
		if err != nil {
			return nil, err
		}
		c = &pooledConn{NodeClient: client}
		c.idle = time.AfterFunc(connIdleTimeout, func() {
			k.mu.Lock()
			defer k.mu.Unlock()
			k.drop(addr, c)
		})
		if k.conns == nil {
			k.conns = map[string]*pooledConn{}
		}
		k.conns[addr] = c
	}
	c.users++
	c.idle.Reset(connIdleTimeout)
	return c, nil
}

func (k *connPool) release(addr string, c *pooledConn, keep bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	c.users--
	if !keep || k.conns[addr] != c {
		k.drop(addr, c)
	}
}

// drop removes a connection from the pool, and closes it if it has no users.
func (k *connPool) drop(addr string, c *pooledConn) {
	if k.conns[addr] == c {
		delete(k.conns, addr)
	}
	c.idle.Stop()
	if c.users == 0 {
		_ = c.Close() // no request is pending
	}
}

// close closes each connection as soon as its pending requests are answered.
func (k *connPool) close() {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.closed = true
	for addr, c := range k.conns {
		k.drop(addr, c)
	}
}
