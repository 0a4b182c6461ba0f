package pgwire

import (
	"context"
	"crypto/subtle"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"

	"github.com/weirflow/weir/database"
	"github.com/weirflow/weir/internal/base/retry"
)

// Options configure a [Server].
type Options struct {
	// Server runs the statements. It is required.
	Server *database.Server
	// Log receives refused connections and internal errors. Default: nothing is logged.
	Log *slog.Logger
	// MaxConnections limits the authenticated connections. Default: 1000.
	MaxConnections int
	// Authenticate, if set, checks the cleartext password, which is a token. If it is nil, every client is trusted. The
	// client sees the text of the error. ctx has the values of the connection's context.
	Authenticate func(ctx context.Context, user, password string) (readOnly bool, err error)
	// TLS, if set, is offered to clients that ask for it.
	TLS *tls.Config
	// RequireTLS refuses connections without TLS, before a password is requested.
	RequireTLS bool
	// Audit, if set, is called after each statement that defines objects or writes files, whether or not it succeeds.
	// command is its first keyword or, after success, its command tag. text may contain secrets. ctx has the values of
	// the connection's context.
	Audit func(ctx context.Context, database, command, text string, err error)
	// DialPrimary, if set, connects to [Server.ServeMoved] of the primary. A session on a standby moves there when it becomes
	// read-write. ctx has the values of the connection's context.
	DialPrimary func(ctx context.Context) (net.Conn, error)
	// ForwardCancel, if set, receives the cancel requests that match no connection, for [Server.Cancel] of the other servers.
	ForwardCancel func(ctx context.Context, id uint32, key []byte)
}

const (
	defaultMaxConnections = 1000
	// reservedConnections is the separate limit of the connections whose method Reserved returns true.
	reservedConnections = 16
	// spareStartups is how many more connections than MaxConnections may be in their start-up phase. Cancel requests
	// never leave that phase.
	spareStartups  = 100
	startupTimeout = 30 * time.Second
	// closeTimeout is the time that a client has to read the last message.
	closeTimeout = time.Second
)

// Server serves connections. Its methods may be called concurrently.
type Server struct {
	options        Options
	startupTimeout time.Duration
	starting       atomic.Int64 // connections that are not yet authenticated
	large          budget

	mu struct {
		sync.Mutex
		conns    map[uint32]*conn // by process ID
		reserved int              // of those
	}
}

// New returns a server. It starts nothing.
func New(o Options) *Server {
	if o.MaxConnections <= 0 {
		o.MaxConnections = defaultMaxConnections
	}
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
	if o.TLS != nil {
		o.TLS = o.TLS.Clone()
		o.TLS.NextProtos = []string{"postgresql"}
	}
	s := &Server{options: o, startupTimeout: startupTimeout}
	s.large.limit = maxLargeMessages
	s.mu.conns = map[uint32]*conn{}
	return s
}

// Serve accepts connections until ctx ends or l is closed. It then closes l and all connections, and returns when they
// are gone. The error is nil if ctx has ended.
func (s *Server) Serve(ctx context.Context, l net.Listener) error {
	var conns sync.WaitGroup
	defer conns.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer l.Close()
	context.AfterFunc(ctx, func() { l.Close() })
	for {
		c, err := l.Accept()
		var failed net.Error
		switch {
		case err == nil:
			conns.Go(func() { s.ServeConn(ctx, c) })
		case ctx.Err() != nil:
			return nil
		case errors.Is(err, net.ErrClosed) || !errors.As(err, &failed):
			return fmt.Errorf("accepting PostgreSQL connections: %w", err)
		default: // for example, no file descriptor is free
			s.options.Log.Warn("cannot accept a PostgreSQL connection", "error", err)
			_ = retry.Sleep(ctx, 100*time.Millisecond) // Accept fails if ctx has ended.
		}
	}
}

// ServeConn serves one connection until the client leaves or ctx ends, and closes it. If the cause of ctx is a
// [*database.Error], the client receives that. nc counts as encrypted if it is a [*tls.Conn], or has a method Encrypted
// that returns true.
func (s *Server) ServeConn(ctx context.Context, nc net.Conn) { s.serveConn(ctx, nc, (*conn).start) }

func (s *Server) serveConn(ctx context.Context, nc net.Conn, start func(*conn) error) {
	c := &conn{server: s, net: nc, raw: nc, in: reader{budget: &s.large}}
	c.life, c.end = context.WithCancelCause(context.WithoutCancel(ctx))
	defer c.close()
	defer func() {
		if p := recover(); p != nil {
			s.options.Log.Error("a PostgreSQL connection panicked", "panic", p, "stack", string(debug.Stack()))
			c.out = c.out[:0] // It may end within a message.
			c.sendFatal(fatalf("XX000", "internal error").WithHint("the server's log has the details"))
		}
	}()
	nc.SetDeadline(time.Now().Add(s.startupTimeout))
	defer context.AfterFunc(ctx, func() { c.interrupt(reasonOf(ctx)) })()

	err := start(c)
	if err == nil {
		err = c.serve()
	}
	if ctx.Err() != nil {
		err = reasonOf(ctx)
	} else if cause := context.Cause(c.life); cause != nil && !errors.Is(cause, errClosed) {
		err = cause
	}
	if e := (*database.Error)(nil); errors.As(err, &e) {
		s.options.Log.Debug("closing a PostgreSQL connection", "client", nc.RemoteAddr(), "sqlstate", e.Code, "error", e.Message)
		c.sendFatal(e)
	}
}

// register counts the connection, and lets cancel requests find it.
func (s *Server) register(c *conn) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if c.wantsReservedSlot() && s.mu.reserved < reservedConnections {
		c.reserved = true
		s.mu.reserved++
	} else if len(s.mu.conns)-s.mu.reserved >= s.options.MaxConnections {
		return s.tooManyConnections()
	}
	c.id = uint32(c.db.ProcessID())
	s.mu.conns[c.id] = c
	return nil
}

func (s *Server) tooManyConnections() error {
	return fatalf("53300", "too many connections: the limit is %d", s.options.MaxConnections).
		WithHint("close idle connections, or use a connection pool")
}

func (s *Server) unregister(c *conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.mu.conns[c.id] != c {
		return
	}
	delete(s.mu.conns, c.id)
	if c.reserved {
		s.mu.reserved--
	}
}

// Cancel handles a CancelRequest, and reports whether it matches a connection.
func (s *Server) Cancel(id uint32, key []byte) bool {
	s.mu.Lock()
	c := s.mu.conns[id]
	s.mu.Unlock()
	if c == nil || subtle.ConstantTimeCompare(c.key, key) != 1 {
		return false
	}
	c.interrupt(errCanceled)
	return true
}
