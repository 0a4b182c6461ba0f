package agent

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"time"

	"golang.org/x/net/netutil"

	"github.com/weirflow/weir/cluster/certs"
	"github.com/weirflow/weir/internal/base/retry"
	"github.com/weirflow/weir/internal/engine/weirstore"
	"github.com/weirflow/weir/web/token"
)

const (
	// storagePreface begins the connections for weir:// on the RPC port, which every agent can already reach. Neither TLS
	// nor HTTP/2 begins with it.
	storagePreface = "WSO1"
	prefaceTimeout = 10 * time.Second
	// maxStorageConnections applies to the gateway, and separately to the other agents.
	maxStorageConnections = 4096
)

// acceptAll serves each connection on its own goroutine, until the listener is closed.
func (s *clusterStorage) acceptAll(l net.Listener, serve func(net.Conn)) {
	for {
		socket, err := l.Accept()
		switch {
		case err == nil:
			s.goroutines.Go(func() { serve(socket) })
		case errors.Is(err, net.ErrClosed) || s.ctx.Err() != nil:
			return
		default: // such as a lack of file descriptors
			s.agent.log.Warn("cannot accept a connection", "address", l.Addr().String(), "err", err)
			_ = retry.Sleep(s.ctx, time.Second) // The next Accept fails too if the agent has stopped.
		}
	}
}

func (s *clusterStorage) openGateway() (string, error) {
	l, err := s.agent.o.Host.At("127.0.0.1:0")
	if err != nil {
		return "", err
	}
	l = netutil.LimitListener(l, maxStorageConnections)
	context.AfterFunc(s.ctx, func() { _ = l.Close() })
	admit := func(token string) weirstore.Handler { return weirstore.ScopeOf(token, s.secret).Restrict(s) }
	s.goroutines.Go(func() {
		s.acceptAll(l, func(socket net.Conn) { s.clients.Serve(s.ctx, socket, admit) })
	})
	return l.Addr().String(), nil
}

// Serve implements web.ClusterStorage.
func (s *clusterStorage) Serve(ctx context.Context, socket net.Conn, identify func(string, bool) (token.Entry, error)) {
	s.clients.Serve(ctx, socket, func(string) weirstore.Handler { return userObjects{s, identify} })
}

// userObjects restricts a client of the HTTP API by the role of its token.
type userObjects struct {
	next     weirstore.Handler
	identify func(key string, change bool) (token.Entry, error)
}

// Do implements [weirstore.Handler].
func (u userObjects) Do(ctx context.Context, q *weirstore.Request) (weirstore.Response, error) {
	who, err := u.identify(q.Key, q.Op != weirstore.Read && q.Op != weirstore.List)
	scope := weirstore.Scope{Who: fmt.Sprintf("the token %q, whose role is %s,", who.Name, who.Role)}
	switch {
	case err != nil:
		return weirstore.Response{}, fmt.Errorf("%w: %w", weirstore.ErrDenied, err)
	case who.Role.Allows(token.Admin):
		return u.next.Do(ctx, q)
	case who.Role.Allows(token.Submit):
		scope.Write = weirstore.JobPrefixes()
	case who.Role.Allows(token.Data):
		scope.Read = weirstore.JobPrefixes()
	}
	return scope.Restrict(u.next).Do(ctx, q)
}

// sharedListener is the RPC listener without the connections for weir://.
type sharedListener struct {
	net.Listener
	storage *clusterStorage
	start   sync.Once
	others  chan net.Conn
	closed  chan struct{}
	slots   chan struct{}
}

func (s *clusterStorage) shareListener(l net.Listener) net.Listener {
	return &sharedListener{Listener: l, storage: s, others: make(chan net.Conn), closed: make(chan struct{}),
		slots: make(chan struct{}, maxStorageConnections)}
}

// Accept implements net.Listener. Its first call starts to serve the other agents.
func (l *sharedListener) Accept() (net.Conn, error) {
	l.start.Do(func() {
		l.storage.goroutines.Go(func() {
			defer close(l.closed)
			l.storage.acceptAll(l.Listener, l.dispatch)
		})
	})
	select {
	case socket := <-l.others:
		return socket, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

func (l *sharedListener) dispatch(socket net.Conn) {
	ctx, cancel := context.WithTimeout(l.storage.ctx, prefaceTimeout)
	defer cancel()
	keep := context.AfterFunc(ctx, func() { _ = socket.Close() })
	first := make([]byte, len(storagePreface))
	if _, err := io.ReadFull(socket, first); err != nil || !keep() {
		return // The end of ctx closes the socket.
	}
	if string(first) == storagePreface {
		l.servePeer(ctx, socket)
		return
	}
	select {
	case l.others <- &replayedConn{socket, first}:
	case <-l.closed:
		_ = socket.Close()
	}
}

// servePeer keeps agents that are not servers away from the databases. Without TLS, all agents are on this host.
func (l *sharedListener) servePeer(handshake context.Context, socket net.Conn) {
	defer socket.Close()
	a := l.storage.agent
	var h weirstore.Handler = ownObjects{a}
	if a.id != nil {
		secured := tls.Server(socket, a.serverTLS(certs.Server, certs.Agent))
		if secured.HandshakeContext(handshake) != nil {
			return
		}
		if role, _, err := certs.PeerOf(new(secured.ConnectionState())); err != nil || role != certs.Server {
			h = weirstore.Scope{Who: "an agent that is not a server", Write: weirstore.JobPrefixes()}.Restrict(h)
		}
		socket = secured
	}
	select {
	case l.slots <- struct{}{}:
		defer func() { <-l.slots }()
		l.storage.peers.Serve(l.storage.ctx, socket, func(string) weirstore.Handler { return h })
	default: // The peer tries again.
	}
}

// replayedConn is a connection whose first bytes have been read.
type replayedConn struct {
	net.Conn
	first []byte
}

func (c *replayedConn) Read(p []byte) (int, error) {
	if len(c.first) == 0 {
		return c.Conn.Read(p)
	}
	n := copy(p, c.first)
	c.first = c.first[n:]
	return n, nil
}
