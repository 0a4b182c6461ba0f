package metastore

import (
	"context"
	"fmt"
	"sync"
	"time"
)

const (
	// poolSize bounds the concurrent calls and the idle connections of a pool. Each connection occupies a thread of the server.
	poolSize = 8
	// maxIdle is the time after which a connection is replaced, because a firewall may have dropped it.
	maxIdle = 2 * time.Minute
)

// pool has the connections of all open clients with the same configuration.
type pool struct {
	calls chan struct{} // has an element for each call in progress

	// The mutex of pools guards these fields.
	clients int
	idle    []*connection
	server  int // the index of the URI that a new connection tries first
}

var pools = struct {
	sync.Mutex
	of map[Config]*pool
}{of: map[Config]*pool{}}

func (c *Client) join() {
	pools.Lock()
	defer pools.Unlock()
	if pools.of[c.Config] == nil {
		pools.of[c.Config] = &pool{calls: make(chan struct{}, poolSize)}
	}
	c.pool = pools.of[c.Config]
	c.pool.clients++
	c.missing = map[string]bool{}
}

// Close leaves the pool. The last client to do so closes the connections.
func (c *Client) Close() error {
	if c.pool == nil {
		return nil
	}
	pools.Lock()
	defer pools.Unlock()
	c.pool.clients--
	if c.pool.clients == 0 {
		c.pool.closeIdleLocked()
		delete(pools.of, c.Config)
	}
	c.pool = nil
	return nil
}

func (p *pool) closeIdleLocked() {
	for _, conn := range p.idle {
		conn.close() // It does not block.
	}
	p.idle = nil
}

// call is [connection.call] on a borrowed connection. disabled names settings of the session that are false for the call,
// if the server lets clients set them.
func (c *Client) call(ctx context.Context, m method, args Struct, disabled ...string) (Struct, error) {
	if c.pool == nil {
		c.join()
	}
	if m.name != unlock.name { // If it timed out in the queue, the table would stay locked.
		select {
		case c.pool.calls <- struct{}{}:
			defer func() { <-c.pool.calls }()
		case <-ctx.Done():
			return nil, c.failure(m, ctx.Err())
		case <-time.After(c.timeout()):
			return nil, c.failure(m, fmt.Errorf("all %d connections were busy for %v; check the load of the server", poolSize, c.timeout()))
		}
	}
	conn := c.borrow()
	defer c.pool.put(conn)
	if len(disabled) > 0 {
		defer conn.close() // The settings must not apply to other calls.
	}
	for _, name := range disabled {
		if _, err := conn.call(ctx, setMetaConf, Struct{1: name, 2: "false"}); conn.conn == nil {
			return nil, err
		}
	}
	return conn.call(ctx, m, args)
}

// borrow returns the connection that was used last, or a new one.
func (c *Client) borrow() *connection {
	pools.Lock()
	defer pools.Unlock()
	p := c.pool
	if last := len(p.idle) - 1; last >= 0 && time.Since(p.idle[last].used) < maxIdle {
		conn := p.idle[last]
		p.idle = p.idle[:last]
		return conn
	}
	p.closeIdleLocked()
	return &connection{Config: c.Config, server: p.server}
}

func (p *pool) put(conn *connection) {
	pools.Lock()
	defer pools.Unlock()
	if conn.failed { // The server may have stopped, and a change on a broken connection cannot be repeated.
		p.closeIdleLocked()
	}
	p.server = conn.server
	conn.failed = false
	conn.used = time.Now()
	if conn.conn != nil && len(p.idle) < poolSize {
		p.idle = append(p.idle, conn)
	} else {
		conn.close()
	}
}
