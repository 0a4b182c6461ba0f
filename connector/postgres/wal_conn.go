package postgres

import (
	"net"
	"sync/atomic"
	"time"
)

// walReadInterval is the least time between two reads that empty the socket. The server sends each change in a packet of
// its own, and waking the reader for each would cost both processes more than decoding it.
const walReadInterval = 2 * time.Millisecond

// walConn is the socket of a replication connection, below TLS. It reads the WAL in batches.
type walConn struct {
	net.Conn
	// streaming is set when the server has begun to send the WAL. pgx may be reading on another goroutine at that time.
	streaming atomic.Bool
	next      time.Time
}

func (c *walConn) Read(p []byte) (int, error) {
	time.Sleep(time.Until(c.next))
	n, err := c.Conn.Read(p)
	if c.streaming.Load() && 0 < n && n < len(p) {
		c.next = time.Now().Add(walReadInterval)
	}
	return n, err
}
