package agent

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"strings"
	"time"

	"github.com/weirflow/weir/database/pgwire"
	"github.com/weirflow/weir/internal/node/sqljob/sqlserver"
	"github.com/weirflow/weir/web"
	"github.com/weirflow/weir/web/token"
)

// passwordRequest is the message AuthenticationCleartextPassword.
const passwordRequest = "R\x00\x00\x00\x08\x00\x00\x00\x03"

// opening is what a client has sent before its server is chosen.
type opening struct {
	startup  []byte
	password []byte // the whole message, if the agent has asked for it
	// local indicates a read-only session, or a cancel request, which the child passes on if necessary.
	local bool
}

// maxRoutedLag is the lag at which new sessions are better off on the primary. A failover causes less.
const maxRoutedLag = 5 * time.Second

// readableStandby returns the child if it is a standby that has all databases and keeps up, or nil.
func (s *sqlServer) readableStandby(ctx context.Context) *sqlserver.Process {
	if s.child.Load() != nil || s.process.Load() == nil {
		return nil
	}
	if p, status, err := s.childStatus(ctx); err == nil && status.Readable && status.Lag < maxRoutedLag && !status.CannotWrite {
		return p
	}
	return nil
}

// route connects a read-only session to this server's standby, and any other to the leader. The agent decides that, and not the
// standby, so that a query which takes the standby down ends no writing session. Routing grants nothing: the chosen child
// authenticates the client.
func (s *sqlServer) route(ctx context.Context, conn net.Conn, standby *sqlserver.Process) {
	client, err := s.negotiate(conn)
	if err != nil {
		return
	}
	o, err := readOpening(client, s.agent.tokens)
	if err != nil {
		client.fail("08P01", err.Error())
		return
	}
	var server net.Conn
	from := conn.RemoteAddr().String()
	if o.local {
		server, _ = standby.Dial(from) // If it has just exited, the leader serves the session.
	}
	if server == nil {
		if server, err = s.dial(ctx, from); err != nil {
			client.fail("57P03", err.Error())
			return
		}
	}
	defer server.Close()
	defer context.AfterFunc(ctx, func() { _ = server.Close() })()
	if o.replay(client, server) == nil {
		web.Relay(ctx, client, client, server)
	}
}

// readOpening reads the startup message and, if the token's role decides, the password. tokens may be nil.
func readOpening(client net.Conn, tokens *token.Set) (o opening, err error) {
	if err := client.SetDeadline(time.Now().Add(startupTimeout)); err != nil {
		return o, err
	}
	if o.startup, err = readMessage(client, 0); err != nil {
		return o, err
	} else if len(o.startup) < 8 {
		return o, errMessageLength
	}
	isSession := binary.BigEndian.Uint16(o.startup[4:]) == 3 // the major version
	o.local = !isSession || pgwire.StartsReadOnly(o.startup[8:])
	if !o.local && tokens != nil {
		if _, err := io.WriteString(client, passwordRequest); err != nil {
			return o, err
		}
		if o.password, err = readMessage(client, 1); err != nil {
			return o, err
		}
		entry, ok := tokens.Identify(strings.TrimSuffix(string(o.password[5:]), "\x00"))
		o.local = ok && entry.Role.Allows(token.Data) && !entry.Role.Allows(token.Submit)
	}
	return o, client.SetDeadline(time.Time{})
}

// replay sends the opening to a server. The client gets all answers except a second request for its password.
func (o opening) replay(client, server net.Conn) error {
	if _, err := server.Write(o.startup); err != nil || o.password == nil {
		return err
	}
	for {
		message, err := readMessage(server, 1)
		if err != nil {
			return err
		} else if string(message) == passwordRequest {
			_, err := server.Write(o.password)
			return err
		}
		if _, err := client.Write(message); err != nil || message[0] != 'v' { // Only NegotiateProtocolVersion precedes the request.
			return err
		}
	}
}

var errMessageLength = errors.New("invalid length of startup packet")

// readMessage returns a whole message of the start-up phase, whose length field is at an offset.
func readMessage(r io.Reader, offset int) ([]byte, error) {
	message := make([]byte, offset+4)
	if _, err := io.ReadFull(r, message); err != nil {
		return nil, err
	}
	size := binary.BigEndian.Uint32(message[offset:])
	if size < 4 || size > maxStartup+4 {
		return nil, errMessageLength
	}
	message = append(message, make([]byte, size-4)...)
	_, err := io.ReadFull(r, message[offset+4:])
	return message, err
}
