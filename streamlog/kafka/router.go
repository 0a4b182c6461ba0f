package kafka

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/weirflow/weir/internal/base/retry"
	"github.com/weirflow/weir/streamlog"
)

// acceptor accepts a bounded number of clients.
type acceptor struct {
	o           Options
	connections atomic.Int64
	newcomers   newcomers
	warnings    warnings
}

func newAcceptor(o Options) *acceptor { return &acceptor{o: o} }

// Connections returns the number of open connections.
func (a *acceptor) Connections() int64 { return a.connections.Load() }

// accept runs background and a handler for each client until ctx ends. It closes the listener, and waits for them all.
func (a *acceptor) accept(ctx context.Context, l net.Listener, background func(context.Context), handle func(context.Context, net.Conn)) error {
	var goroutines sync.WaitGroup
	defer goroutines.Wait()
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	goroutines.Go(func() {
		background(ctx)
		_ = l.Close() // this ends Accept
	})
	for {
		socket, err := l.Accept()
		switch {
		case err == nil && a.connections.Load() >= a.o.MaxConnections && !a.evictNewcomer():
			a.warn("rejecting a Kafka client: too many connections; raise streams.limits.connections or the limit on open files", "client", socket.RemoteAddr(), "limit", a.o.MaxConnections)
			_ = socket.Close()
		case err == nil:
			a.connections.Add(1)
			if a.o.Authenticate != nil {
				a.newcomers.add(socket)
			}
			goroutines.Go(func() {
				defer a.connections.Add(-1)
				defer a.newcomers.remove(socket)
				resetOnClose(socket, true)
				handle(context.WithValue(ctx, admissionKey{}, func() { a.newcomers.remove(socket) }), socket)
			})
		case ctx.Err() != nil:
			return nil
		case errors.Is(err, net.ErrClosed):
			return fmt.Errorf("accepting Kafka clients: %w", err)
		default: // such as a lack of file descriptors
			a.warn("cannot accept a Kafka client", "err", err)
			_ = retry.Sleep(ctx, 100*time.Millisecond)
		}
	}
}

// resetOnClose chooses how a connection ends, also if the process is killed. An outage must reset it: franz-go takes an
// orderly close of a new connection for a wrong security setting, and does not retry. A rejection must not, because a
// reset discards the response that explains it.
func resetOnClose(socket net.Conn, reset bool) {
	linger := -1
	if reset {
		linger = 0
	}
	if tcp, ok := socket.(*net.TCPConn); ok {
		_ = tcp.SetLinger(linger) // it fails only if the socket is closed
	}
}

const (
	// leaderWait is how long a new connection waits for a leader. Waiting spares the client its backoff.
	leaderWait = 5 * time.Second
	leaderPoll = 50 * time.Millisecond
)

// Router is the Kafka port of one of several brokers. In a spread cluster it serves every connection itself, from the shards
// that it has at the time of each request. Before that, a broker without the root relays its connections to the leader, whose
// metadata then sends the clients there directly.
type Router struct {
	*host
	leader func() string
	dial   func(context.Context, string) (net.Conn, error)
	local  atomic.Pointer[localLeader]
	remote atomic.Pointer[remoteLeader]
}

type localLeader struct {
	// ctx ends the connections.
	ctx     context.Context
	ended   <-chan struct{}
	sockets chan func()
}

type remoteLeader struct {
	ctx     context.Context
	address string
}

// NewRouter returns a router. leader returns the address of another broker if that one leads, and otherwise "".
func NewRouter(o Options, leader func() string, dial func(context.Context, string) (net.Conn, error)) *Router {
	return &Router{host: newHost(o), leader: leader, dial: dial}
}

// NewServer returns the server of a shard, for one call of Lead.
func (r *Router) NewServer(log *streamlog.Log) (*Server, error) { return r.newServer(log) }

// Serve accepts clients until ctx ends. It closes the listener and all connections before it returns.
func (r *Router) Serve(ctx context.Context, l net.Listener) error {
	return r.accept(ctx, l, r.watchLeader, r.route)
}

// errLeadLost closes a connection when the only shard leaves the broker.
var errLeadLost = fmt.Errorf("%w: %w", context.Canceled, streamlog.ErrUnreachable)

// Lead serves a shard until ctx ends. If that is the cluster's only shard, it then closes the connections. Otherwise the
// requests that still use the log end when the caller closes it.
func (r *Router) Lead(ctx context.Context, s *Server) {
	var background, connections sync.WaitGroup
	defer background.Wait()
	background.Go(func() { s.expireMembers(ctx) })
	r.attach(s)
	defer r.detach(s)
	background.Go(func() { s.watchArrivals(ctx) })
	local, disconnect := newLocalLeader(ctx)
	r.local.Store(local)
	defer r.local.CompareAndSwap(local, nil)
	for ctx.Err() == nil {
		select {
		case serve := <-local.sockets:
			connections.Go(serve)
		case <-ctx.Done():
		}
	}
	if !r.isSpread() {
		disconnect()
		connections.Wait()
	}
}

func newLocalLeader(term context.Context) (_ *localLeader, disconnect func()) {
	ctx, cancel := context.WithCancel(context.WithoutCancel(term))
	return &localLeader{ctx, term.Done(), make(chan func())}, cancel
}

// watchLeader ends the relayed connections when the leader changes, because a host that has failed does not close them.
// It also ends them when the cluster spreads, because their clients take them for connections to this broker.
func (r *Router) watchLeader(ctx context.Context) {
	defer awaitEnd(ctx)
	for ctx.Err() == nil && !r.isSpread() {
		term, end := context.WithCancel(ctx)
		address := r.leader()
		r.remote.Store(&remoteLeader{term, address})
		for ctx.Err() == nil && r.leader() == address && !r.isSpread() {
			_ = retry.Sleep(ctx, 2*leaderPoll)
		}
		end()
	}
}

func (r *Router) route(ctx context.Context, socket net.Conn) {
	defer socket.Close()
	for deadline := time.Now().Add(leaderWait); ctx.Err() == nil && time.Now().Before(deadline); {
		if r.isSpread() {
			r.serveConnection(ctx, socket)
			return
		}
		if local := r.local.Load(); local != nil && local.serve(ctx, r.host, socket) {
			return
		}
		if remote := r.remote.Load(); remote != nil && remote.address != "" && r.relay(remote, listenerName(ctx), socket) {
			return
		}
		_ = retry.Sleep(ctx, leaderPoll)
	}
}

func (l *localLeader) serve(ctx context.Context, h *host, socket net.Conn) bool {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(l.ctx, cancel)()
	done := make(chan struct{})
	select {
	case l.sockets <- func() { h.serveConnection(ctx, socket); close(done) }:
		<-done
		return true
	case <-l.ended:
		return false
	case <-ctx.Done():
		return false
	}
}

// relay reports whether it has reached the leader, which then authenticates the client and applies its time limits.
func (r *Router) relay(to *remoteLeader, listener string, socket net.Conn) bool {
	r.connections.Add(1) // The second socket needs a descriptor too.
	defer r.connections.Add(-1)
	dialling, cancel := context.WithTimeout(to.ctx, leaderWait)
	defer cancel()
	leader, err := r.dial(dialling, to.address)
	if err != nil {
		return false
	}
	closeBoth := func() { _ = errors.Join(socket.Close(), leader.Close()) }
	defer context.AfterFunc(to.ctx, closeBoth)()
	client, err := r.introduce(listener, socket, leader)
	if err != nil {
		if !errors.Is(err, io.EOF) {
			r.warn("cannot relay a Kafka client", "client", socket.RemoteAddr(), "err", err)
		}
		closeBoth()
		return true
	}
	r.newcomers.remove(socket) // Only the leader knows whether the client logs in.
	var copying sync.WaitGroup
	for _, pair := range [][2]net.Conn{{client, leader}, {leader, client}} {
		copying.Go(func() {
			defer closeBoth()
			resetOnClose(socket, !errors.Is(copyBytes(pair[0], pair[1]), io.EOF))
		})
	}
	copying.Wait()
	return true
}

func copyBytes(from, to net.Conn) error {
	buf := make([]byte, 8<<10)
	for {
		n, readErr := from.Read(buf)
		_ = to.SetWriteDeadline(time.Now().Add(transferTimeout)) // if the socket is closed, the write fails too
		if n > 0 {
			if _, err := to.Write(buf[:n]); err != nil {
				return err
			}
		}
		if readErr != nil {
			return readErr
		}
	}
}
