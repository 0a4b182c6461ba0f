package pgwire

import (
	"context"
	"errors"
	"maps"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/weirflow/weir/database"
)

// flushSize is the size at which buffered rows are written.
const flushSize = 64 << 10

// conn is a client's connection. Other goroutines use only id, key, end and interrupt.
type conn struct {
	server *Server
	// net is raw, or the TLS connection over it.
	net, raw net.Conn
	socket   *socket
	db       *database.Conn
	id       uint32
	key      []byte
	// reserved indicates that the connection has one of the reserved slots.
	reserved bool
	// database is the name of db's database.
	database string

	in  reader
	out []byte
	// broken is set when a write has failed.
	broken bool

	// life ends when the client disconnects or is disconnected.
	life context.Context
	end  context.CancelCauseFunc
	// ctx is the context of statements. It is replaced only after a cancellation.
	ctx     context.Context
	running atomic.Bool // a message is being handled
	mu      struct {
		sync.Mutex
		cancel context.CancelCauseFunc // of ctx
	}

	// idle is set while the connection waits for its client with a timeout.
	idle *time.Timer

	portals     map[string]*portal
	portalBytes int
	// skipping is set from an error in the extended protocol until the next Sync.
	skipping bool
	// reported has the settings as the client knows them.
	reported map[string]string
	// executed is the number of statements of the next Query that ran before the session moved here.
	executed int
}

// serve handles messages until the connection must be closed, and returns why.
func (c *conn) serve() error {
	c.portals = map[string]*portal{}
	for {
		kind, body, err := c.in.next()
		if c.idle != nil {
			c.idle.Stop()
			c.idle = nil
		}
		if c.life.Err() != nil || kind == 'X' {
			return errClosed
		} else if endsConnection(err) {
			return err
		}
		// A client may still send the data of a COPY that has failed.
		if c.skipping && kind != 'S' || kind == 'd' || kind == 'c' || kind == 'f' {
			continue
		}
		c.beginMessage()
		if err == nil {
			err = c.handle(kind, body)
		}
		if err := c.report(err); err != nil {
			return err
		}
		c.skipping = err != nil
		if kind == 'S' || kind == 'Q' || kind == 'F' {
			c.skipping = false
			if err := c.report(c.sync()); err != nil {
				return err
			}
			c.reportSettings()
			err = c.ready()
		} else if c.skipping || kind == 'H' || len(c.out) >= flushSize {
			err = c.flush()
		}
		c.running.Store(false)
		if err != nil {
			return err
		}
	}
}

func (c *conn) handle(kind byte, body []byte) error {
	if (kind == 'P' || kind == 'B') && c.mustMove() {
		return c.move(kind, body, 0)
	}
	switch kind {
	case 'Q':
		return c.query(body)
	case 'P':
		return c.parse(body)
	case 'B':
		return c.bind(body)
	case 'D':
		return c.describe(body)
	case 'E':
		return c.execute(body)
	case 'C':
		return c.closeObject(body)
	case 'F':
		return database.Errorf("0A000", "the function call protocol is not supported").WithHint("call the function with SELECT")
	case 'S':
		if len(body) != 0 {
			return malformed("Sync")
		}
	case 'H':
		if len(body) != 0 {
			return malformed("Flush")
		}
	}
	return nil
}

func endsConnection(err error) bool {
	if err == nil {
		return false
	}
	var e *database.Error
	return errors.Is(err, errClosed) || errors.As(err, &e) && e.Severity == "FATAL"
}

// report aborts the transaction and sends the error, if there is one. It returns an error that ends the connection.
func (c *conn) report(err error) error {
	switch {
	case err == nil || endsConnection(err):
		return err
	case c.life.Err() != nil:
		return errClosed
	}
	c.db.Abort()
	c.send(errorResponse(err))
	return nil
}

// sync ends the implicit transaction, if there is one.
func (c *conn) sync() error {
	if c.db.Status() == 'I' {
		c.closePortals()
	}
	return c.db.Sync(c.ctx)
}

func (c *conn) ready() error {
	c.out = append(c.out, 'Z', 0, 0, 0, 5, c.db.Status())
	err := c.flush()
	if timeout, cause := c.db.IdleTimeout(); timeout > 0 && err == nil {
		c.idle = time.AfterFunc(timeout, func() { c.interrupt(cause) })
	}
	return err
}

// reportSettings sends the settings that have changed.
func (c *conn) reportSettings() {
	now := c.db.Settings()
	if maps.Equal(now, c.reported) {
		return
	}
	for _, name := range slices.Sorted(maps.Keys(now)) {
		if old, ok := c.reported[name]; !ok || old != now[name] {
			c.send(&pgproto3.ParameterStatus{Name: name, Value: cString(now[name])})
		}
	}
	c.reported = maps.Clone(now)
}

// notice sends a notice at once, because it may report the progress of a long statement.
func (c *conn) notice(e *database.Error) {
	c.send((*pgproto3.NoticeResponse)(errorResponse(e)))
	c.flush() // A failure ends c.life.
}

func (c *conn) beginMessage() {
	if c.ctx == nil || c.ctx.Err() != nil {
		c.mu.Lock()
		c.ctx, c.mu.cancel = context.WithCancelCause(c.life)
		c.mu.Unlock()
	}
	c.running.Store(true)
}

// interrupt ends the connection if the cause is FATAL. Otherwise it cancels the running statement, if there is one.
func (c *conn) interrupt(cause *database.Error) {
	if cause.Severity == "FATAL" {
		c.end(cause)
		c.raw.SetReadDeadline(longAgo)
		c.raw.SetWriteDeadline(time.Now().Add(closeTimeout))
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.running.Load() {
		c.mu.cancel(cause)
	}
}

// send buffers a message.
func (c *conn) send(m pgproto3.BackendMessage) {
	out, err := m.Encode(c.out)
	if err != nil { // The client would wait for the message for ever.
		c.server.options.Log.Error("cannot encode a PostgreSQL message", "error", err)
		c.broken = true
		c.end(errClosed)
		return
	}
	c.out = out
}

// sendEmpty buffers a message that has no body.
func (c *conn) sendEmpty(kind byte) { c.out = append(c.out, kind, 0, 0, 0, 4) }

func (c *conn) flush() error {
	if len(c.out) > 0 && !c.broken {
		_, err := c.net.Write(c.out)
		c.broken = err != nil
	}
	if c.out = c.out[:0]; cap(c.out) > 2*flushSize {
		c.out = nil
	}
	if c.broken {
		c.end(errClosed)
		return errClosed
	}
	return nil
}

func (c *conn) sendFatal(e *database.Error) {
	r := errorResponse(e)
	r.Severity, r.SeverityUnlocalized = "FATAL", "FATAL"
	c.send(r)
	c.net.SetWriteDeadline(time.Now().Add(closeTimeout))
	c.flush()
}

func (c *conn) close() {
	c.end(errClosed)
	if c.db != nil {
		c.closePortals()
		c.db.Close()
	}
	c.in.release()
	c.server.unregister(c)
	if c.socket != nil {
		c.socket.stopWatching()
	}
	c.net.Close()
}
