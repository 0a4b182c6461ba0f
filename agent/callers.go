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

// callers keeps a connection to each agent whose executors are asked questions. The leader asks all of them
// every ten seconds, and a handshake costs more than an answer.
type callers struct {
	dial func(addr string) (*rpc.NodeClient, error)

	mu     sync.Mutex
	to     map[string]*caller // by address
	closed bool
}

// caller is one connection. It ends when it is not kept any more and has no users.
type caller struct {
	*rpc.NodeClient
	users int
	idle  *time.Timer
}

// keptFor is how long a connection is kept behind the last question.
const keptFor = 3 * historyEvery

// ask reads a short answer of the agent at addr.
func (k *callers) ask(ctx context.Context, addr string, q *rpc.Read) (string, error) {
	c, err := k.take(addr)
	if err != nil {
		return "", err
	}
	r, err := c.Open(ctx, q)
	// One that has failed to connect pauses before it tries again, where a new one does not.
	defer k.give(addr, c, err == nil || errors.Is(ctx.Err(), context.Canceled))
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

func (k *callers) take(addr string) (*caller, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.closed {
		return nil, net.ErrClosed
	}
	c := k.to[addr]
	if c == nil {
		client, err := k.dial(addr)
		if err != nil {
			return nil, err
		}
		c = &caller{NodeClient: client}
		c.idle = time.AfterFunc(keptFor, func() {
			k.mu.Lock()
			defer k.mu.Unlock()
			k.drop(addr, c)
		})
		if k.to == nil {
			k.to = map[string]*caller{}
		}
		k.to[addr] = c
	}
	c.users++
	c.idle.Reset(keptFor)
	return c, nil
}

func (k *callers) give(addr string, c *caller, keep bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	c.users--
	if !keep || k.to[addr] != c {
		k.drop(addr, c)
	}
}

// drop forgets a connection, and ends it if it has no users.
func (k *callers) drop(addr string, c *caller) {
	if k.to[addr] == c {
		delete(k.to, addr)
	}
	c.idle.Stop()
	if c.users == 0 {
		_ = c.Close() // nobody waits for an answer
	}
}

// close ends each connection once its questions are answered.
func (k *callers) close() {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.closed = true
	for addr, c := range k.to {
		k.drop(addr, c)
	}
}
