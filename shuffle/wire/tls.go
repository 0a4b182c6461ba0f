package wire

import (
	"bufio"
	"crypto/tls"
	"net"
	"sync"
)

// Package crypto/tls makes a system call for each record of at most 16 KiB. The types in this file combine these calls.

// tlsClient is a TLS connection that passes all records of a Write to the network at once.
type tlsClient struct {
	*tls.Conn
	raw *corkedConn
}

func newTLSClient(c net.Conn, config *tls.Config) *tlsClient {
	raw := &corkedConn{Conn: c}
	return &tlsClient{Conn: tls.Client(raw, config), raw: raw}
}

func (c *tlsClient) Write(b []byte) (int, error) {
	c.raw.cork()
	n, err := c.Conn.Write(b)
	if flushed := c.raw.uncork(); flushed != nil {
		return 0, flushed
	}
	return n, err
}

// Close does not send TLS's closing alert, which would wait behind a blocked write. The consumer detects a truncated
// stream by its frames.
func (c *tlsClient) Close() error { return c.raw.Close() }

// corkedConn buffers what is written between cork and uncork.
type corkedConn struct {
	net.Conn
	// mu is held during writes, to keep the records in order: TLS may also write while it reads.
	mu struct {
		sync.Mutex
		corked  bool
		pending []byte
	}
}

func (c *corkedConn) cork() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.mu.corked = true
}

func (c *corkedConn) Write(b []byte) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.mu.corked {
		return c.Conn.Write(b)
	}
	c.mu.pending = append(c.mu.pending, b...)
	return len(b), nil
}

func (c *corkedConn) uncork() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.mu.corked = false
	_, err := c.Conn.Write(c.mu.pending)
	c.mu.pending = c.mu.pending[:0]
	return err
}

// readAhead is the size of a readAheadConn's buffer.
const readAhead = 64 << 10

// readAheadConn reads several records at once. It allocates its buffer only once that many bytes have arrived, so a
// handshake needs none.
type readAheadConn struct {
	net.Conn
	received int
	buffer   *bufio.Reader
}

func (c *readAheadConn) Read(b []byte) (int, error) {
	if c.buffer != nil {
		return c.buffer.Read(b)
	}
	n, err := c.Conn.Read(b)
	c.received += n
	if c.received >= readAhead {
		c.buffer = bufio.NewReaderSize(c.Conn, readAhead)
	}
	return n, err
}
