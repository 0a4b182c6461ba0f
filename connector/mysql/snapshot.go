package mysql

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/mysql/internal/ddl"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/base/retry"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/operator/discovery"
	"github.com/weirflow/weir/table"
)

// lane is what one connection reads of a snapshot, part by part.
type lane struct {
	Gate   string `msgpack:"gate,omitempty"` // "" where the lane is the only one, and needs no other's time
	Number int    `msgpack:"number"`
	Parts  []part `msgpack:"parts"`
	Time   flow.Time
	// Read is how many rows were read. A lane whose connection is gone can't be gone on with.
	Read int64 `msgpack:"read"`
	// Estimate is the estimated number of rows of the whole snapshot.
	Estimate int64 `msgpack:"estimate,omitempty"`
}

// part is some rows of a table.
type part struct {
	Table int    `msgpack:"table"` // of the source
	Where string `msgpack:"where"` // which rows, in SQL; "" for all
}

const (
	// mostLanes is how many connections read a snapshot. There are more parts than lanes, since the rows need not be spread evenly over the keys.
	mostLanes    = 8
	partsPerLane = 4
)

// partBytes is how much of a table a part has at least. Tests have less.
var partBytes int64 = 8 << 20

// snapshot is the job's side of reading tables as they were at one time. All lanes first say that they are there, and wait at a gate; then the tables are locked
// against writing, and the gate is opened; each lane begins its transaction, and says so; then the tables are free again. All of that goes by locks of the server
// that mean nothing to it (GET_LOCK): "gate" is held until the tables are locked, "gate.held" while they are, and "gate.3" by lane 3 until its transaction has begun.
type snapshot struct {
	*source
	holder *session
	gate   string
	lanes  int
	begun  time.Time
	opened bool
	left   map[string]bool
	after  place
}

func (s *source) snapshot() *snapshot { return &snapshot{source: s, left: map[string]bool{}} }

const (
	// glance is how often the job's side looks whether all lanes are there, laneWait how long it waits for them, and lockWait how long, in seconds, for a
	// transaction that has written to the tables: new ones wait behind it.
	glance   = 10 * time.Millisecond
	laneWait = 50 * time.Second
	lockWait = 5
	lockings = 5
	// lostWait is after how many seconds the server frees the tables where it hears no more of the job's side, whose machine may be gone.
	lostWait = 30
)

func (e *snapshot) Discover(ctx context.Context) (operator.Discovery, error) {
	d := operator.Discovery{Whole: true}
	switch {
	case e.begun.IsZero():
		lanes, err := e.begin(ctx)
		if err != nil {
			return d, e.failure("preparing a snapshot", err)
		}
		if len(lanes) == 0 {
			return operator.Discovery{Done: true}, e.Close()
		}
		e.begun = time.Now()
		for i, l := range lanes {
			id := fmt.Sprint("lane ", i)
			e.left[id] = true
			d.Splits = append(d.Splits, connector.Split[lane]{ID: id, At: l}.Encode())
		}
		if e.opened = e.gate == ""; !e.opened {
			d.After = glance
		}
		return d, nil
	case !e.opened:
		var err error
		if e.opened, err = e.open(ctx); err != nil {
			return d, e.failure("taking a snapshot", err)
		}
		if !e.opened {
			d.After = glance
			return d, nil
		}
		if err := e.Close(); err != nil {
			return d, err
		}
	}
	if len(e.left) > 0 {
		return d, nil
	}
	return operator.Discovery{Done: true}, nil
}

func (e *snapshot) Finished(ids []string) {
	for _, id := range ids {
		delete(e.left, id)
	}
}

// Snapshot and Restore have nothing to carry: no epoch begins before all is read (operator.Discovery.Whole).
func (*snapshot) Snapshot() ([]byte, error) { return []byte{}, nil }
func (*snapshot) Restore([]byte) error      { return nil }

func (e *snapshot) Close() error {
	if e.holder == nil {
		return nil
	}
	err := e.holder.Close()
	e.holder = nil
	return err
}

// Version is what was read, and where the log goes on behind it.
func (e *snapshot) Version() table.Version { return e.after.version() }

// begin looks whether all is there that the source needs, and divides the tables among lanes. An incremental snapshot has none.
func (e *snapshot) begin(ctx context.Context) ([]lane, error) {
	c, err := e.connect(ctx)
	if err != nil {
		return nil, err
	}
	e.holder = c
	if e.loading.Supervised { // The reader checks each table, and blocks only those that are invalid.
		if e.source, err = e.identify(ctx, c); err != nil {
			return nil, err
		}
		e.tables = nil
		return nil, e.tryLog(ctx)
	}
	if e.source, err = e.resolve(ctx, c, discovery.From(ctx).Log); err != nil {
		return nil, err
	}
	if !e.bounded {
		if err := e.tryLog(ctx); err != nil || e.loading.Incremental {
			return nil, err
		}
	}
	var parts []part
	var estimate int64
	for i, t := range e.tables {
		estimate += t.found.rows
		of, err := t.found.parts(ctx, c, t.found.partCount())
		if err != nil {
			return nil, fmt.Errorf("splitting table %v into chunks: %w", t.name, err)
		}
		for _, where := range of {
			parts = append(parts, part{i, where})
		}
	}
	shares := deal(parts, mostLanes)
	e.lanes = len(shares)
	if e.lanes > 1 || !e.bounded {
		e.gate = "weir." + rand.Text()
		got, err := c.one(ctx, "SELECT GET_LOCK("+textOf(e.gate)+", 0)")
		if err == nil && got != "1" {
			err = fmt.Errorf("the server responded with %q", got)
		}
		if err != nil {
			return nil, fmt.Errorf("acquiring a lock (GET_LOCK): %w", err)
		}
	}
	now := flow.TimeOf(time.Now())
	var lanes []lane
	for i, share := range shares {
		lanes = append(lanes, lane{Gate: e.gate, Number: i, Parts: share, Time: now, Estimate: estimate})
	}
	return lanes, nil
}

// tryLog checks that the binlog has the changes of the tables, and that the user may read it. It sets a position without tables.
func (e *snapshot) tryLog(ctx context.Context) (err error) {
	var databases []string
	for _, t := range e.tables {
		databases = append(databases, t.name.database)
	}
	if err := cmp.Or(e.about.check(), e.logs(ctx, e.holder, databases...)); err != nil {
		return err
	}
	if e.after, err = e.holder.startPosition(ctx, &e.about); err != nil {
		return err
	}
	e.after.Schema = encodeSchema(nil)
	var l binlogReader
	if err := l.dial(ctx, e.source, e.after, discovery.From(ctx).Log, func(*session) error { return nil }); err != nil {
		return err
	}
	defer l.Watch(ctx)()
	_, err = l.feed.answer()
	return errors.Join(err, l.Close())
}

// laneLock is what a lane holds until its transaction has begun.
func laneLock(gate string, number int) string { return textOf(fmt.Sprintf("%s.%d", gate, number)) }

// open takes the snapshot if all lanes are there.
func (e *snapshot) open(ctx context.Context) (bool, error) {
	c := e.holder
	there := make([]string, e.lanes)
	for i := range there {
		there[i] = "IS_USED_LOCK(" + laneLock(e.gate, i) + ") IS NOT NULL"
	}
	all, err := c.one(ctx, "SELECT "+strings.Join(there, " AND "))
	if err != nil {
		return false, err
	}
	if all != "1" {
		if time.Since(e.begun) > laneWait {
			return false, fmt.Errorf("not all of the %d snapshot connections were established within %v", e.lanes, laneWait)
		}
		return false, nil
	}
	if err := e.lock(ctx); err != nil {
		return false, err
	}
	if err := e.readLocked(ctx); err != nil {
		return false, err
	}
	got, err := c.one(ctx, "SELECT GET_LOCK("+textOf(e.gate+".held")+", 0) AND RELEASE_LOCK("+textOf(e.gate)+")")
	for i := 0; i < e.lanes && err == nil && got == "1"; i++ {
		got, err = c.one(ctx, fmt.Sprintf("SELECT GET_LOCK(%s, %d)", laneLock(e.gate, i), lockWait))
	}
	if err == nil && got != "1" {
		err = errors.New("a snapshot connection did not begin its transaction in time")
	}
	if err = errors.Join(err, c.do(ctx, "UNLOCK TABLES")); err != nil || e.bounded {
		return err == nil, err
	}
	// Shadow tables cannot be described under LOCK TABLES. DDL on them in between is applied again, with the same result.
	var tracked []*ddl.Table
	for _, t := range e.tables {
		tracked = append(tracked, t.tracked)
	}
	err = e.readShadows(ctx, c, tracked...)
	e.after.Schema = encodeSchema(tracked)
	return err == nil, err
}

var errConcurrentDDL = errors.New("DDL ran on a table while its snapshot was being taken; the snapshot must start again")

// readLocked reads the state that must belong to the snapshot, while the tables are locked.
func (e *snapshot) readLocked(ctx context.Context) (err error) {
	for _, t := range e.tables {
		if t.found.partCount() > 1 { // The parts depend on the order of the key.
			if f, err := findTable(ctx, e.holder, t.name); err != nil || f.divider() != t.found.divider() {
				return cmp.Or(err, errConcurrentDDL)
			}
		}
		if err := e.capture(ctx, e.holder, t); err != nil {
			return err
		}
	}
	if !e.bounded {
		e.after, err = e.holder.startPosition(ctx, &e.about)
	}
	return err
}

// lockTables blocks writes to tables. It waits some seconds for the transactions that have written to them, including prepared XA
// transactions. In MariaDB those hold only InnoDB's table lock, which LOCK TABLES requests only if autocommit is off.
func (c *session) lockTables(ctx context.Context, seconds int, tables ...name) error {
	var locks []string
	for _, n := range tables {
		locks = append(locks, n.String()+" READ")
	}
	err := c.do(ctx, fmt.Sprintf("SET SESSION autocommit = 0, SESSION innodb_table_locks = ON, SESSION lock_wait_timeout = %d, "+
		"SESSION innodb_lock_wait_timeout = %[1]d, SESSION wait_timeout = %d", seconds, lostWait), "LOCK TABLES "+strings.Join(locks, ", "))
	if hasCode(err, 1044, 1142) {
		return userFailure("the user lacks a privilege: it needs SELECT and LOCK TABLES on a table's database, to lock it briefly for a snapshot: %w", err)
	}
	return err
}

// lock locks all tables, in several attempts.
func (e *snapshot) lock(ctx context.Context) error {
	var names []name
	for _, t := range e.tables {
		names = append(names, t.name)
	}
	const blocker = "a transaction that has written to them is still open or prepared (see information_schema.INNODB_TRX and XA RECOVER)"
	for try := 1; ; try++ {
		if err := e.holder.lockTables(ctx, lockWait, names...); !hasCode(err, 1205) {
			return err
		} else if try == lockings {
			return fmt.Errorf("locking the tables briefly for the snapshot; %s: %w", blocker, err)
		}
		discovery.From(ctx).Log.Warn("mysql: waiting to lock the tables for the snapshot; "+blocker, "attempt", try, "of", lockings)
		// Writers have their turn.
		if err := retry.Sleep(ctx, time.Second); err != nil {
			return err
		}
	}
}
