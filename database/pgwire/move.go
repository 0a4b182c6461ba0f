package pgwire

import (
	"bufio"
	"context"
	"encoding/json"
	"io"
	"net"
	"sync"
	"time"

	"github.com/weirflow/weir/database"
)

// maxMovedSession bounds the encoded state of a session, most of which is the text of its prepared statements.
const maxMovedSession = 1 << 30

// movedSession begins a connection from a standby to the primary, as JSON after its length. The client's messages follow.
type movedSession struct {
	State      *database.SessionState
	Signatures map[string]movedSignature
	Key        []byte
	Reported   map[string]string
	// Executed is the number of statements of the first message, a Query, that the standby has run.
	Executed int
}

type movedSignature struct {
	Description database.Description
	OIDs        []uint32
	Indirect    bool
	Definition  string
}

// mustMove reports whether the session's next statement belongs on another server. An open portal keeps the session here.
func (c *conn) mustMove() bool {
	if !c.db.NeedsPrimary() || c.db.BecomeWriter() || !c.db.CanMove() {
		return false
	}
	for _, p := range c.portals {
		if !p.finished && p.statement != nil {
			return false
		}
	}
	return true
}

// move continues the session on the primary with a message, and relays its traffic until it ends. The error is never nil. If the
// primary cannot be reached, only the statement fails.
func (c *conn) move(kind byte, body []byte, executed int) error {
	state, err := json.Marshal(c.movedSession(executed))
	if err != nil {
		return err
	}
	primary, err := c.server.options.DialPrimary(c.ctx)
	if err != nil && c.ctx.Err() != nil {
		return context.Cause(c.ctx)
	} else if err != nil {
		return database.Errorf("57P03", "a read-write session needs the primary: %v", err).WithHint("try again")
	}
	defer primary.Close()
	defer context.AfterFunc(c.life, func() { primary.Close() })()
	if err := c.flush(); err != nil {
		return err
	}
	c.closePortals()
	c.server.unregister(c)
	c.db.Close()
	c.broken = true // A message of this server could land within one of the primary.
	first := net.Buffers{be.AppendUint32(nil, uint32(len(state))), state, be.AppendUint32([]byte{kind}, uint32(len(body)+4)), body}
	if _, err := first.WriteTo(primary); err != nil {
		return errClosed
	}
	c.in.release()
	var upstream sync.WaitGroup
	defer upstream.Wait()
	upstream.Go(func() {
		io.Copy(struct{ io.Writer }{primary}, c.in.in)
		c.end(errClosed)
	})
	io.Copy(struct{ io.Writer }{c.net}, struct{ io.Reader }{primary})
	c.end(errClosed)
	c.net.Close()
	return errClosed
}

func (c *conn) movedSession(executed int) movedSession {
	m := movedSession{State: c.db.State(), Signatures: map[string]movedSignature{}, Key: c.key, Reported: c.reported, Executed: executed}
	for name := range m.State.Prepared {
		if s, _ := c.db.Prepared(name); s != nil {
			if sig, ok := s.Attachment.(*signature); ok {
				m.Signatures[name] = movedSignature{sig.Description, sig.oids, sig.indirect, sig.definition}
			}
		}
	}
	return m
}

// ServeMoved is like [Server.ServeConn] for a connection of [Options.DialPrimary]. It authenticates nobody, so the caller must have
// made sure that nc comes from a standby.
func (s *Server) ServeMoved(ctx context.Context, nc net.Conn) { s.serveConn(ctx, nc, (*conn).resume) }

// resume takes the place of the start-up phase.
func (c *conn) resume() error {
	var length [4]byte
	if _, err := io.ReadFull(c.net, length[:]); err != nil {
		return errClosed
	}
	var m movedSession
	state, err := io.ReadAll(io.LimitReader(c.net, min(int64(be.Uint32(length[:])), maxMovedSession)))
	if err != nil || json.Unmarshal(state, &m) != nil || m.State == nil {
		return fatalf("08P01", "the session could not be moved to the primary").WithHint("connect again")
	}
	c.db, err = c.server.options.Server.Resume(m.State, database.ConnOptions{Notice: c.notice, Interrupt: c.interrupt})
	if err != nil {
		return err
	}
	for name, sig := range m.Signatures {
		if s, _ := c.db.Prepared(name); s != nil {
			s.Attachment = &signature{sig.Description, sig.OIDs, sig.Indirect, sig.Definition}
		}
	}
	c.database = m.State.Database
	c.key = m.Key
	c.reported = m.Reported
	c.executed = m.Executed
	return c.enter()
}

// enter ends the start-up phase.
func (c *conn) enter() error {
	if err := c.server.register(c); err != nil {
		return err
	}
	c.net.SetDeadline(time.Time{})
	c.socket = &socket{conn: c.net, life: c.life, end: c.end}
	c.in.in = bufio.NewReaderSize(c.socket, readBufferSize)
	return nil
}

// StartsReadOnly reports whether the parameters of a StartupMessage make transactions read-only by default.
func StartsReadOnly(parameters []byte) bool {
	o, _, err := startupOptions(parameters)
	return err == nil && o.StartsReadOnly()
}
