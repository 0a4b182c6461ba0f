package agent

import (
	"bufio"
	"context"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"time"

	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/weirflow/weir/internal/base/retry"
	"github.com/weirflow/weir/web"
)

const (
	// startupTimeout is how long a client may take to start its session.
	startupTimeout = 10 * time.Second
	// takeoverTimeout is how long a client waits for the SQL server to start, or to move to another agent.
	takeoverTimeout = 15 * time.Second
	// spareConnections leave room for the standbys, whatever the limit on clients.
	spareConnections = 256
)

// serve starts the child, and the listeners, each of which sends its outcome.
func (s *sqlServer) serve(ctx context.Context, served chan<- error) {
	s.agent.wg.Go(func() { served <- s.accept(ctx, s.clients, s.serveClient) })
	if s.relayListener != nil {
		s.agent.wg.Go(func() { served <- s.accept(ctx, s.relayListener, s.serveRelay) })
		s.agent.wg.Go(func() { s.watchLeader(ctx) })
		s.agent.wg.Go(func() { s.supervise(ctx) })
	}
}

// accept handles connections until ctx ends. It holds about twice as many as the SQL server allows, so that clients
// beyond that limit still get the server's error, and cancel requests get through.
func (s *sqlServer) accept(ctx context.Context, l net.Listener, handle func(context.Context, net.Conn)) error {
	var handlers sync.WaitGroup
	defer handlers.Wait()
	defer context.AfterFunc(ctx, func() { _ = l.Close() })() // Accept reports it.
	held := make(chan struct{}, 2*s.agent.o.Config.Database.MaxConnections+spareConnections)
	for {
		conn, err := l.Accept()
		if errors.Is(err, net.ErrClosed) {
			return nil
		} else if err != nil { // such as too many open files
			s.agent.log.Warn("cannot accept a PostgreSQL client", "err", err)
			_ = retry.Sleep(ctx, time.Second) // If ctx ends, the next Accept fails.
			continue
		}
		select {
		case held <- struct{}{}:
		default:
			_ = conn.Close()
			continue
		}
		handlers.Go(func() {
			defer func() { <-held }()
			defer conn.Close()
			defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
			handle(ctx, conn)
		})
	}
}

// serveClient gives a client's socket to the child if that is the primary, and otherwise relays the client's traffic.
func (s *sqlServer) serveClient(ctx context.Context, conn net.Conn) {
	if standby := s.readableStandby(ctx); standby != nil {
		s.route(ctx, conn, standby)
		return
	}
	var server net.Conn
	unavailable := s.awaitSQLServer(ctx, func() (err error) {
		if socket, ok := conn.(*net.TCPConn); ok {
			if child := s.child.Load(); child != nil {
				return child.Pass(socket)
			}
		}
		server, err = s.dialOnce(ctx, conn.RemoteAddr().String())
		return err
	})
	if unavailable == nil && server == nil {
		return
	} else if server != nil {
		defer server.Close()
	}
	client, err := s.negotiate(conn)
	if err == nil && unavailable != nil {
		client.refuse("57P03", unavailable.Error())
	} else if err == nil {
		web.Relay(ctx, client, client, server)
	}
}

// awaitSQLServer repeats an attempt to reach the SQL server, at once when the leader or the child has changed.
func (s *sqlServer) awaitSQLServer(ctx context.Context, try func() error) error {
	deadline := time.Now().Add(takeoverTimeout)
	backoff := retry.Backoff{Min: 10 * time.Millisecond, Max: 250 * time.Millisecond}
	for {
		changed := s.changes.next()
		err := try()
		if err == nil {
			return nil
		}
		select {
		case <-changed:
		case <-time.After(backoff.Next()):
		case <-ctx.Done():
		}
		if ctx.Err() != nil || time.Now().After(deadline) {
			return fmt.Errorf("the SQL server is unavailable: %w", err)
		}
	}
}

// The first bytes of a connection: the codes of the requests that precede a startup message, and TLS's own.
const (
	cancelRequest = 80877102
	sslRequest    = 80877103
	gssRequest    = 80877104
	tlsHandshake  = 0x16
	maxStartup    = 10_000
)

// peekedConn is a connection whose next bytes can be inspected.
type peekedConn struct {
	net.Conn
	input *bufio.Reader
}

func peek(conn net.Conn) peekedConn { return peekedConn{conn, bufio.NewReaderSize(conn, 512)} }

func (c peekedConn) Read(p []byte) (int, error) { return c.input.Read(p) }

// negotiate starts TLS if the client asks for it, and returns the connection at its startup message or cancel request.
// The client checks the certificate against the address that it has dialled, so this cannot be left to the leader.
func (s *sqlServer) negotiate(conn net.Conn) (c peekedConn, err error) {
	if err := conn.SetDeadline(time.Now().Add(startupTimeout)); err != nil {
		return c, err
	}
	c = peek(conn)
	for mayEncrypt := s.tls != nil; err == nil; {
		var header []byte
		if header, err = c.input.Peek(8); err != nil {
			break
		}
		switch code := binary.BigEndian.Uint32(header[4:]); {
		case header[0] == tlsHandshake && mayEncrypt:
			c = peek(tls.Server(c, s.tls))
			mayEncrypt = false
		case code == sslRequest && mayEncrypt:
			// Bytes that follow the request too early go to the handshake, and fail it.
			_, _ = c.input.Discard(len(header))
			_, err = c.Write([]byte{'S'})
			c = peek(tls.Server(c, s.tls))
			mayEncrypt = false
		case code == sslRequest, code == gssRequest:
			_, _ = c.input.Discard(len(header))
			_, err = c.Write([]byte{'N'})
		case mayEncrypt && code != cancelRequest:
			c.refuse("28000", "this server requires TLS; connect with sslmode=verify-full and the cluster's CA as sslrootcert")
			err = io.EOF
		default:
			return c, conn.SetDeadline(time.Time{})
		}
	}
	return c, err
}

// refuse answers the startup message with an error. It reads the message first, because closing a socket with unread
// input could discard the answer. A client that has left needs none.
func (c peekedConn) refuse(code, message string) {
	_ = c.SetDeadline(time.Now().Add(startupTimeout))
	if header, err := c.input.Peek(4); err == nil {
		_, _ = c.input.Discard(int(min(binary.BigEndian.Uint32(header), maxStartup)))
	}
	c.fail(code, message)
}

// fail sends an error that ends the connection.
func (c peekedConn) fail(code, message string) {
	e := pgproto3.ErrorResponse{Severity: "FATAL", SeverityUnlocalized: "FATAL", Code: code, Message: message}
	if encoded, err := e.Encode(nil); err == nil {
		_, _ = c.Write(encoded)
	}
}
