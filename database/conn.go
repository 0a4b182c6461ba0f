package database

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/weirflow/weir/database/internal/metadata"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/table"
)

// Conn is a session with one database.
type Conn struct {
	// d changes only under the mutex of activity.
	d       *database
	options ConnOptions
	// id is the process ID.
	id        int32
	connected time.Time
	closed    chan struct{}
	activity  activity
	// committing indicates that the connection waits for a checkpoint or a backfill.
	committing atomic.Bool

	initial, settings *settings
	// txn is nil between transactions.
	txn           *transaction
	prepared      map[string]*Statement
	preparedBytes int
	cursors       map[string]*cursor
	// functions is the context of the functions in the latest statement, which outlives Execute.
	functions context.Context
	// confirmed indicates that the latest snapshot is recent enough for the current statement.
	confirmed bool
	// hasTemporary indicates that the connection may have a temporary schema.
	hasTemporary bool

	// notices may be added by the goroutines of a query.
	hasNotices atomic.Bool
	mu         sync.Mutex
	notices    []*Error
}

// Connect opens a session.
func (s *Server) Connect(o ConnOptions) (*Conn, error) {
	c := &Conn{options: o, initial: newSettings(map[string]string{}), prepared: map[string]*Statement{}, cursors: map[string]*cursor{}}
	var err error
	for name, value := range o.Settings {
		if err == nil {
			c.initial, err = c.initial.with(name, value)
		}
	}
	if err == nil && o.Replica {
		c.d, err = s.attachReader(cmp.Or(o.Database, DefaultName))
	} else if err == nil {
		c.d, err = s.attach(cmp.Or(o.Database, DefaultName))
	}
	if err != nil {
		fatal := *clientError(err, "", "")
		fatal.Severity = "FATAL"
		return nil, &fatal
	}
	c.settings = c.initial
	c.connected = time.Now()
	c.closed = make(chan struct{})
	c.becomeIdle()
	s.sessions.add(c)
	return c, nil
}

// Close rolls the transaction back, and drops the temporary objects.
func (c *Conn) Close() {
	if c.prepared == nil {
		return
	}
	c.closeCursors(true)
	c.rollback()
	if schema := c.d.catalog().Named(metadata.Schema, c.temporarySchema()); c.hasTemporary && schema != nil {
		// If this fails, the next start of the database drops the schema.
		_ = c.d.submit(c.d.ctx, &request{alone: true, apply: func(e *epoch) error { return e.edit(dropCascade(schema.ID)) }}, true)
	}
	c.prepared = nil
	c.d.connections.Add(-1)
	c.d.server.sessions.remove(c)
}

// Status returns 'I' outside a transaction block, 'T' within one, and 'E' within one that has failed.
func (c *Conn) Status() byte {
	switch {
	case c.txn == nil || !c.txn.explicit:
		return 'I'
	case c.txn.failed:
		return 'E'
	}
	return 'T'
}

// Settings returns the parameters whose changes are reported to clients. The caller must not modify the map.
func (c *Conn) Settings() map[string]string { return c.settings.reported }

// Zone returns the session's time zone.
func (c *Conn) Zone() *time.Location { return c.settings.zone }

// Abort makes the transaction fail, as an error of a statement does.
func (c *Conn) Abort() {
	if t := c.txn; t != nil {
		t.failed = true
		if len(t.savepoints) == 0 { // It can no longer commit.
			c.d.locks.release(t)
		}
	}
}

// maxNotices is the number of notices that one call passes on.
const maxNotices = 100

// notify queues a notice. Any goroutine may call it.
func (c *Conn) notify(severity, code, format string, args ...any) {
	notice := Errorf(code, format, args...)
	notice.Severity = severity
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.notices) < maxNotices && !slices.ContainsFunc(c.notices, func(e *Error) bool { return *e == *notice }) {
		c.notices = append(c.notices, notice)
		c.hasNotices.Store(true)
	}
}

// finish ends a call: it passes on the notices, and converts an error, which aborts the transaction.
func (c *Conn) finish(err *error, text string) {
	if c.hasNotices.Swap(false) {
		c.mu.Lock()
		notices := c.notices
		c.notices = nil
		c.mu.Unlock()
		for _, notice := range notices {
			if least := c.settings.value("client_min_messages"); c.options.Notice != nil && least != "error" && (least != "warning" || notice.Severity == "WARNING") {
				c.options.Notice(notice)
			}
		}
	}
	if *err != nil {
		*err = clientError(*err, text, dataError)
		c.Abort()
	}
}

var errStatementTimeout = Errorf("57014", "canceling statement due to statement timeout")

// deadline returns when a statement that starts now times out, or the zero value.
func (c *Conn) deadline() time.Time {
	if c.settings.statementTimeout == 0 {
		return time.Time{}
	}
	return time.Now().Add(c.settings.statementTimeout)
}

func withDeadline(ctx context.Context, deadline time.Time) (context.Context, context.CancelFunc) {
	if deadline.IsZero() {
		return ctx, func() {}
	}
	return context.WithDeadlineCause(ctx, deadline, errStatementTimeout)
}

// clientRows are the rows of a statement as its client reads them.
type clientRows struct {
	Rows
	conn     *Conn
	text     string
	deadline time.Time
	// cancel ends the context of the statement's functions.
	cancel context.CancelFunc
	slow   bool // The statement may have such functions.
}

func (r *clientRows) Next(ctx context.Context) (_ *table.Chunk, err error) {
	defer r.conn.finish(&err, r.text)
	defer recoverAs(&err)
	ctx, cancel := withDeadline(ctx, r.deadline)
	defer cancel()
	if r.slow {
		defer context.AfterFunc(ctx, r.cancel)()
	}
	c, err := r.Rows.Next(ctx)
	if err != nil && ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	return c, err
}

func (r *clientRows) Close() {
	r.cancel()
	r.Rows.Close()
}

// begin makes sure that there is a transaction.
func (c *Conn) begin() {
	if c.txn == nil {
		c.txn = &transaction{d: c.d, processID: c.id, start: time.Now(), initial: c.settings, isolation: readCommitted}
		c.txn.kept = c.settings
		if len(c.settings.values) > 0 {
			c.txn.isolation = c.settings.value("default_transaction_isolation")
			c.txn.readOnly = c.settings.value("default_transaction_read_only") == "on"
		}
	}
}

// Sync ends an implicit transaction. It returns when that is durable and visible in the views, and its backfills are complete.
func (c *Conn) Sync(ctx context.Context) (err error) {
	defer c.becomeIdle()
	defer c.finish(&err, "")
	defer recoverAs(&err)
	switch {
	case c.txn == nil || c.txn.explicit:
		return nil
	case c.txn.failed:
		c.rollback()
		return nil
	}
	ctx, cancel := withDeadline(ctx, c.deadline())
	defer cancel()
	return c.commit(ctx)
}

func (c *Conn) rollback() {
	if t := c.txn; t != nil {
		c.closeCursors(false)
		c.txn = nil
		c.settings = t.initial
		t.close()
	}
}

func (c *Conn) commit(ctx context.Context) error {
	t := c.txn
	c.closeCursors(false)
	c.txn = nil
	c.settings = t.initial
	began := time.Now()
	c.committing.Store(true)
	defer c.committing.Store(false)
	if err := t.commit(ctx); err != nil {
		return err
	}
	c.settings = t.kept
	for _, notice := range t.notices {
		c.notify("NOTICE", "00000", "%s", notice)
	}
	return c.awaitBuilds(ctx, t, began)
}

// transactionControl runs BEGIN, COMMIT and the like.
func (c *Conn) transactionControl(ctx context.Context, s *parse.Transaction) (*Result, error) {
	t := c.txn
	result := &Result{Tag: strings.ToUpper(strings.Fields(s.Action)[0])}
	if !t.explicit && s.Savepoint != "" {
		return nil, Errorf("25P01", "%s can only be used in transaction blocks", strings.ToUpper(s.Action))
	} else if !t.explicit && s.Action != "begin" && s.Action != "set default" {
		c.notify("WARNING", "25P01", "there is no transaction in progress")
	}
	switch s.Action {
	case "begin":
		if t.explicit {
			c.notify("WARNING", "25001", "there is already a transaction in progress")
		} else if len(t.edits)+len(t.writes) == 0 {
			t.used = false // Statements may have been described.
		}
		t.explicit = true
		return result, c.setModes(ctx, s)
	case "set":
		return result, c.setModes(ctx, s)
	case "set default":
		var err error
		if s.Isolation != "" {
			err = c.set("default_transaction_isolation", s.Isolation, false)
		}
		if s.Access != "" && err == nil {
			err = c.set("default_transaction_read_only", fmt.Sprint(s.Access == "read only"), false)
		}
		return result, err
	case "commit":
		if !t.failed {
			return result, c.commit(ctx)
		}
		fallthrough
	case "rollback":
		c.rollback()
		return &Result{Tag: "ROLLBACK"}, nil
	case "savepoint":
		t.savepoints = append(t.savepoints, savepoint{s.Savepoint, t.clone(), c.settings, t.kept})
		return result, nil
	}
	for i, p := range slices.Backward(t.savepoints) {
		if p.name != s.Savepoint {
			continue
		} else if s.Action == "release" {
			t.savepoints = t.savepoints[:i]
		} else {
			t.savepoints = t.savepoints[:i+1]
			t.transactionState = p.clone()
			t.failed = false
			t.base = nil
			c.settings, t.kept = p.settings, p.kept
		}
		return result, nil
	}
	return nil, Errorf("3B001", "savepoint %q does not exist", s.Savepoint)
}

func (t *transaction) setModes(s *parse.Transaction) error {
	if t.used && (s.Isolation != "" && s.Isolation != t.isolation || s.Access == "read write" && t.readOnly) {
		return Errorf("25001", "the mode of a transaction must be set before any query")
	}
	t.isolation = cmp.Or(s.Isolation, t.isolation)
	if s.Access != "" {
		t.readOnly = s.Access == "read only"
	}
	return nil
}
