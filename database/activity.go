package database

import (
	"context"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/database/internal/pgcatalog"
	"github.com/weirflow/weir/sql/parse"
)

// maxShownQuery is the number of bytes of a statement that pg_stat_activity shows.
const maxShownQuery = 4 << 10

// sessionTable has the connections to all databases of a server, by their process IDs.
type sessionTable struct {
	mu     sync.Mutex
	conns  map[int32]*Conn
	lastID int32
}

// add gives a connection its process ID. The servers of a cluster count from random numbers, so that their IDs differ.
func (t *sessionTable) add(c *Conn) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.conns == nil {
		t.conns = map[int32]*Conn{}
		if c.d.server.o.Peers != nil {
			t.lastID = rand.Int32()
		}
	}
	c.id = c.options.processID
	for c.id == 0 || t.conns[c.id] != nil {
		t.lastID = t.lastID%math.MaxInt32 + 1
		c.id = t.lastID
	}
	t.conns[c.id] = c
}

func (t *sessionTable) remove(c *Conn) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.conns, c.id)
	close(c.closed)
}

// get returns the connection with a process ID, or nil.
func (t *sessionTable) get(id int32) *Conn {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.conns[id]
}

func (t *sessionTable) all() []*Conn {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.SortedFunc(maps.Values(t.conns), func(a, b *Conn) int { return int(a.id - b.id) })
}

// activity is what other connections see of a connection. Only they contend for its mutex.
type activity struct {
	sync.Mutex
	// status is that of [Conn.Status], or statusActive.
	status byte
	// query is not masked.
	query                                     string
	transactionStart, queryStart, stateChange time.Time
	settings                                  *settings
}

const statusActive = 'A'

var stateNames = map[byte]string{statusActive: "active", 'I': "idle", 'T': "idle in transaction", 'E': "idle in transaction (aborted)"}

// ProcessID returns the value of pg_backend_pid(), which no other open connection to the server has.
func (c *Conn) ProcessID() int32 { return c.id }

// beginStatement makes sure that there is a transaction, and records that a statement starts.
func (c *Conn) beginStatement(text string) {
	var now time.Time
	if c.txn == nil {
		c.begin()
		now = c.txn.start
	} else {
		now = time.Now()
	}
	if len(text) > maxShownQuery { // An idle connection must not keep a large text.
		text = strings.Clone(text[:maxShownQuery])
	}
	a := &c.activity
	a.Lock()
	defer a.Unlock()
	a.status = statusActive
	a.query = text
	a.settings = c.settings
	a.transactionStart, a.queryStart, a.stateChange = c.txn.start, now, now
}

// becomeIdle records that the connection waits for its client.
func (c *Conn) becomeIdle() {
	a, status := &c.activity, c.Status()
	if a.status == status { // No other goroutine writes it.
		return
	}
	a.Lock()
	defer a.Unlock()
	a.status = status
	a.settings = c.settings
	a.stateChange = time.Now()
	if c.txn == nil {
		a.transactionStart = time.Time{}
	}
}

var (
	errCanceled   = Errorf("57014", "canceling statement due to user request")
	errTerminated = &Error{Severity: "FATAL", Code: "57P01", Message: "terminating connection due to administrator command"}
	errIdle       = &Error{Severity: "FATAL", Code: "57P05", Message: "terminating connection due to idle-session timeout",
		Hint: "connect again, or increase idle_session_timeout"}
	errIdleInTransaction = &Error{Severity: "FATAL", Code: "25P03", Message: "terminating connection due to idle-in-transaction timeout",
		Hint: "the transaction was rolled back; end transactions sooner, or increase idle_in_transaction_session_timeout"}
)

// IdleTimeout returns how long the caller may wait for its client after [Conn.Sync], or 0 if there is no limit. After that time, it must
// close the connection with the error.
func (c *Conn) IdleTimeout() (time.Duration, *Error) {
	if c.Status() == 'I' {
		return c.settings.idleTimeout, errIdle
	}
	return c.settings.idleInTransactionTimeout, errIdleInTransaction
}

// describe returns the rows of pg_stat_activity. It uses only what is immutable or has a mutex.
func (t *sessionTable) describe() (all []pgcatalog.Backend) {
	for _, c := range t.all() {
		a := &c.activity
		a.Lock()
		one := pgcatalog.Backend{ProcessID: c.id, DatabaseID: c.d.id, Database: c.d.name, User: c.options.User, Start: c.connected,
			Application: a.settings.value("application_name"), State: stateNames[a.status], Query: a.query,
			TransactionStart: a.transactionStart, QueryStart: a.queryStart, StateChange: a.stateChange}
		a.Unlock()
		one.Query = parse.Masked(one.Query, len(one.Query) == maxShownQuery, connector.IsSecretOption, withoutPasswords)
		one.Blocked = c.database().locks.blockers(c.id) != nil
		one.Committing = c.committing.Load()
		all = append(all, one)
	}
	return all
}

func (t *sessionTable) blockers(id int32) []int32 {
	if c := t.get(id); c != nil {
		return c.database().locks.blockers(id)
	}
	return nil
}

// signalOutcome is the result of a signal on one server. The greatest is that of the cluster.
type signalOutcome int

const (
	signalUnknown signalOutcome = iota
	signalTimedOut
	signalDelivered
)

func (t *sessionTable) signal(ctx context.Context, q peerRequest) signalOutcome {
	c := t.get(q.ProcessID)
	switch {
	case c == nil || c.options.Interrupt == nil:
		return signalUnknown
	case !q.Terminate:
		c.options.Interrupt(errCanceled)
		return signalDelivered
	}
	c.database().log.Info("terminating a connection on request", "pid", c.id, "requested_by", q.Viewer)
	c.options.Interrupt(errTerminated)
	if q.Wait == 0 {
		return signalDelivered
	}
	ctx, cancel := context.WithTimeout(ctx, q.Wait)
	defer cancel()
	select {
	case <-c.closed:
		return signalDelivered
	case <-ctx.Done():
		return signalTimedOut
	}
}

// backends implements [pgcatalog.Backends] for a statement, with the connections to all servers.
type backends struct {
	viewer *Conn
	ctx    context.Context
}

func (b backends) List() []pgcatalog.Backend {
	all := b.viewer.database().server.sessions.describe()
	local := len(all)
	for _, a := range b.viewer.askOthers(b.ctx, peerRequest{Kind: peerSessions}) {
		all = append(all, a.Sessions...)
	}
	for i := range all {
		if b.viewer.options.ReadOnly && (i >= local || all[i].ProcessID != b.viewer.id) {
			all[i].Query = "<insufficient privilege>"
		}
	}
	return all
}

func (b backends) Blockers(id int32) (all []int32) {
	if s := b.viewer.database().server; s.IsPrimary() || s.sessions.get(id) != nil { // Only the primary has locks.
		return s.sessions.blockers(id)
	}
	for _, a := range b.viewer.askOthers(b.ctx, peerRequest{Kind: peerBlockers, ProcessID: id}) {
		all = append(all, a.Blockers...)
	}
	return all
}

func (b backends) Signal(ctx context.Context, id int32, terminate bool, wait time.Duration) bool {
	q := peerRequest{Kind: peerSignal, ProcessID: id, Viewer: b.viewer.id, Terminate: terminate, Wait: wait}
	outcome := b.viewer.database().server.sessions.signal(ctx, q)
	if outcome == signalUnknown {
		for _, a := range b.viewer.askOthers(ctx, q) {
			outcome = max(outcome, a.Signal)
		}
	}
	switch outcome {
	case signalUnknown:
		b.viewer.notify("WARNING", "01000", "PID %d is not a connection that can be signalled", id)
	case signalTimedOut:
		b.viewer.notify("WARNING", "01000", "the connection with PID %d did not terminate within %s", id, wait)
	}
	return outcome == signalDelivered
}
