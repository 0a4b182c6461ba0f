package raft

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"sync"
	"time"

	hraft "github.com/hashicorp/raft"

	"github.com/weirflow/weir/internal/base/retry"
)

const (
	// maxInbound bounds the inbound connections, each of which has half a megabyte of buffers. A peer needs only a few.
	maxInbound = 64
	// handshakeTimeout bounds a TLS handshake.
	handshakeTimeout = 5 * time.Second
)

var errStreamClosed = errors.New("raft: the server is closed")

// streamLayer is the hraft.StreamLayer. It tracks all connections so that Close can end them: the library leaves
// accepted connections open until the peer closes them.
type streamLayer struct {
	listener       net.Listener
	advertise      address
	server, client *tls.Config

	dial     func(ctx context.Context, addr string) (net.Conn, error)
	wrap     func(net.Conn) net.Conn // for tests; may be nil
	ctx      context.Context
	cancel   context.CancelFunc
	accepted chan net.Conn
	wg       sync.WaitGroup

	mu struct {
		sync.Mutex
		closed     bool
		conns      map[*conn]struct{}
		inbound    int
		handshakes uint64 // the last value of conn.handshakeSeq
	}
}

// address is a host:port whose host may be a name.
type address string

func (a address) Network() string { return "tcp" }
func (a address) String() string  { return string(a) }

// newStreamLayer starts accepting connections.
func newStreamLayer(o *Options) *streamLayer {
	s := &streamLayer{
		listener: o.Listener, advertise: address(o.Advertise), server: o.ServerTLS, client: o.ClientTLS,
		accepted: make(chan net.Conn), dial: o.Dial, wrap: o.testing.wrap,
	}
	s.ctx, s.cancel = context.WithCancel(context.Background())
	s.mu.conns = map[*conn]struct{}{}
	s.wg.Go(s.listen)
	return s
}

func (s *streamLayer) listen() {
	backoff := retry.Backoff{Min: 2 * time.Millisecond, Max: time.Second}
	for s.ctx.Err() == nil {
		c, err := s.listener.Accept()
		if err != nil {
			_ = backoff.Wait(s.ctx) // the loop checks the context
			continue
		}
		backoff.Reset()
		if t := s.track(c, true); t != nil {
			s.wg.Go(func() { s.handshake(t) })
		}
	}
}

// handshake authenticates an inbound connection. It has its own goroutine, so that a silent peer blocks no other.
func (s *streamLayer) handshake(c *conn) {
	if s.server != nil {
		t := tls.Server(c.Conn, s.server)
		ctx, cancel := context.WithTimeout(s.ctx, handshakeTimeout)
		err := t.HandshakeContext(ctx)
		cancel()
		if err != nil {
			_ = c.Close()
			return
		}
		c.Conn = t
		s.mu.Lock()
		c.handshakeSeq = 0
		s.mu.Unlock()
	}
	select {
	case s.accepted <- c:
	case <-s.ctx.Done():
		_ = c.Close()
	}
}

// track registers a connection, or closes it and returns nil. At the limit it evicts the oldest unauthenticated
// connection, so that silent clients cannot lock out servers.
func (s *streamLayer) track(c net.Conn, inbound bool) *conn {
	if s.wrap != nil {
		c = s.wrap(c)
	}
	t := &conn{Conn: c, raw: c, stream: s, inbound: inbound}
	s.mu.Lock()
	if inbound && s.server != nil {
		s.mu.handshakes++
		t.handshakeSeq = s.mu.handshakes
	}
	if inbound && s.mu.inbound >= maxInbound {
		s.evictUnauthenticatedLocked()
	}
	refuse := s.mu.closed || inbound && s.mu.inbound >= maxInbound
	if !refuse {
		s.mu.conns[t] = struct{}{}
		if inbound {
			s.mu.inbound++
		}
	}
	s.mu.Unlock()
	if refuse {
		_ = c.Close()
		return nil
	}
	return t
}

func (s *streamLayer) evictUnauthenticatedLocked() {
	var oldest *conn
	for c := range s.mu.conns {
		if c.handshakeSeq > 0 && (oldest == nil || c.handshakeSeq < oldest.handshakeSeq) {
			oldest = c
		}
	}
	if oldest != nil {
		delete(s.mu.conns, oldest)
		s.mu.inbound--
		_ = oldest.raw.Close() // which aborts its handshake
	}
}

// conn is a tracked connection.
type conn struct {
	net.Conn
	raw          net.Conn // without TLS
	stream       *streamLayer
	inbound      bool
	handshakeSeq uint64 // arrival order while unauthenticated, otherwise 0; guarded by stream.mu
}

// Close closes and unregisters the connection. It skips TLS's close_notify, which could block.
func (c *conn) Close() error {
	s := c.stream
	s.mu.Lock()
	_, known := s.mu.conns[c]
	if known {
		delete(s.mu.conns, c)
		if c.inbound {
			s.mu.inbound--
		}
	}
	s.mu.Unlock()
	return c.raw.Close()
}

// Accept returns the next connection that has completed its handshake.
func (s *streamLayer) Accept() (net.Conn, error) {
	select {
	case c := <-s.accepted:
		return c, nil
	case <-s.ctx.Done():
		return nil, errStreamClosed
	}
}

// Addr is the advertised address.
func (s *streamLayer) Addr() net.Addr { return s.advertise }

// Dial connects to another server.
func (s *streamLayer) Dial(to hraft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(s.ctx, timeout)
	defer cancel()
	raw, err := s.dial(ctx, string(to))
	if err != nil {
		return nil, fmt.Errorf("raft: connect to server %s: %w", to, err)
	}
	c := s.track(raw, false)
	if c == nil {
		return nil, errStreamClosed
	}
	if s.client == nil {
		return c, nil
	}
	config := s.client
	if config.ServerName == "" {
		host, _, err := net.SplitHostPort(string(to))
		if err != nil {
			_ = c.Close()
			return nil, fmt.Errorf("raft: connect to server %s: %w", to, err)
		}
		config = config.Clone()
		config.ServerName = host
	}
	t := tls.Client(c.raw, config)
	if err := t.HandshakeContext(ctx); err != nil {
		_ = c.Close()
		return nil, fmt.Errorf("raft: connect to server %s: %w", to, err)
	}
	c.Conn = t
	return c, nil
}

// Close closes all connections and waits for the stream layer's goroutines.
func (s *streamLayer) Close() error {
	s.mu.Lock()
	was := s.mu.closed
	s.mu.closed = true
	var open []net.Conn
	for c := range s.mu.conns {
		open = append(open, c.raw)
	}
	s.mu.Unlock()
	if was {
		return nil
	}
	s.cancel()
	err := s.listener.Close()
	for _, c := range open {
		_ = c.Close()
	}
	s.wg.Wait()
	return err
}
