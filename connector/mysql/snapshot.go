package mysql

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	gomysql "github.com/go-mysql-org/go-mysql/mysql"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/internal/dbrow"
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
	// layouts holds the result of snapshot.layout from before the tables were split into chunks.
	layouts string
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

// begin looks whether all is there that the source needs, and divides the tables among lanes.
func (e *snapshot) begin(ctx context.Context) ([]lane, error) {
	c, err := e.connect(ctx)
	if err != nil {
		return nil, err
	}
	e.holder = c
	if e.source, err = e.resolve(ctx, c, discovery.From(ctx).Log); err != nil {
		return nil, err
	}
	if !e.bounded {
		if err := e.about.check(); err != nil {
			return nil, err
		}
		if err := e.logs(ctx, c); err != nil {
			return nil, err
		}
		if err := e.tryLog(ctx); err != nil {
			return nil, err
		}
	}
	if e.layouts, err = e.layout(ctx); err != nil {
		return nil, err
	}
	var parts []part
	for i, t := range e.tables {
		of, err := t.parts(ctx, c)
		if err != nil {
			return nil, fmt.Errorf("splitting table %v into chunks: %w", t.name, err)
		}
		for _, where := range of {
			parts = append(parts, part{i, where})
		}
	}
	lanes := make([]lane, min(mostLanes, len(parts)))
	for i, p := range parts {
		l := &lanes[i%len(lanes)]
		l.Parts = append(l.Parts, p)
	}
	if e.lanes = len(lanes); e.lanes > 1 || !e.bounded {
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
	for i := range lanes {
		lanes[i].Gate, lanes[i].Number, lanes[i].Time, lanes[i].Estimate = e.gate, i, now, e.estimatedRows()
	}
	return lanes, nil
}

// tryLog finds out whether the user may read the log.
func (e *snapshot) tryLog(ctx context.Context) error {
	at, err := e.holder.position(ctx, &e.about)
	if err != nil {
		return err
	}
	f, err := e.follow(ctx, at, discovery.From(ctx).Log)
	if err != nil {
		return err
	}
	defer f.within(ctx)()
	_, err = f.answer()
	return errors.Join(err, f.Close())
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
	catalog, err := e.readCatalog(ctx, c)
	if err == nil {
		e.after.Schema, err = encodeSchema(catalog)
	}
	return err == nil, err
}

var errConcurrentDDL = errors.New("DDL ran on a table while its snapshot was being taken; the snapshot must start again")

// layout returns a text that changes if the order of a table's primary key does, on which the chunks depend.
func (e *snapshot) layout(ctx context.Context) (string, error) {
	var all [][]string
	for _, t := range e.tables {
		if t.size < 2*partBytes {
			continue
		}
		rows, err := e.holder.ask(ctx, "SELECT COLUMN_NAME, DATA_TYPE, COLLATION_NAME FROM information_schema.COLUMNS WHERE COLUMN_KEY = 'PRI' "+
			"AND TABLE_SCHEMA = "+textOf(t.name.database)+" AND TABLE_NAME = "+textOf(t.name.table)+" ORDER BY 1")
		if err != nil {
			return "", err
		}
		all = append(all, rows...)
	}
	return fmt.Sprint(all), nil
}

// readLocked reads the state that must belong to the snapshot, while the tables are locked.
func (e *snapshot) readLocked(ctx context.Context) error {
	c := e.holder
	layouts, err := e.layout(ctx)
	if err == nil && layouts != e.layouts {
		err = errConcurrentDDL
	}
	if err != nil || e.bounded {
		return err
	}
	for _, t := range e.tables {
		if t.definition, err = e.describe(ctx, c, t, t.name); err != nil {
			return err
		}
		if err := e.checkCascades(t); err != nil {
			return err
		}
	}
	if e.after, err = c.position(ctx, &e.about); err != nil {
		return err
	}
	now, err := c.one(ctx, "SELECT UNIX_TIMESTAMP()")
	if err == nil {
		e.after.Time, err = strconv.ParseInt(now, 10, 64)
	}
	return err
}

// lock blocks writes to the tables. It waits for the transactions that have written to them, including prepared XA
// transactions. In MariaDB those hold only InnoDB's table lock, which LOCK TABLES requests only if autocommit is off.
func (e *snapshot) lock(ctx context.Context) error {
	names := make([]string, len(e.tables))
	for i, t := range e.tables {
		names[i] = t.name.String() + " READ"
	}
	statements := []string{
		"SET SESSION autocommit = 0, SESSION innodb_table_locks = ON",
		fmt.Sprintf("SET SESSION lock_wait_timeout = %d, SESSION innodb_lock_wait_timeout = %[1]d, SESSION wait_timeout = %d", lockWait, lostWait),
		"LOCK TABLES " + strings.Join(names, ", "),
	}
	const blocker = "a transaction that has written to them is still open or prepared (see information_schema.INNODB_TRX and XA RECOVER)"
	for try := 1; ; try++ {
		err := e.holder.do(ctx, statements...)
		my, ok := errors.AsType[*gomysql.MyError](err)
		switch {
		case err == nil:
			return nil
		case ok && (my.Code == 1044 || my.Code == 1142):
			return userFailure("the user lacks a privilege: it needs LOCK TABLES on the tables' databases, to lock the tables briefly when the snapshot is taken: %w", err)
		case !ok || my.Code != 1205 || try == lockings:
			return fmt.Errorf("locking the tables briefly for the snapshot; %s: %w", blocker, err)
		}
		discovery.From(ctx).Log.Warn("mysql: waiting to lock the tables for the snapshot; "+blocker, "attempt", try, "of", lockings)
		// Writers have their turn.
		if err := retry.Sleep(ctx, time.Second); err != nil {
			return err
		}
	}
}

// snapshotSource is the first phase of a source of changes.
type snapshotSource[T any] struct{ *source }

func (s snapshotSource[T]) Info() operator.SourceInfo {
	info := s.info()
	info.Unbounded = false
	return info
}

func (s snapshotSource[T]) Enumerator() (operator.Enumerator, error) { return s.snapshot(), s.err }

func (s snapshotSource[T]) Reader(ctx *operator.ReaderContext) (operator.Reader[flow.Change[T]], error) {
	log := ctx.Log
	return connector.Source[flow.Change[T], lane]{Kind: "mysql", Err: s.err, Open: func(ctx context.Context, from connector.Split[lane]) (connector.Stream[flow.Change[T], lane], error) {
		c, err := s.copy(ctx, from.At, log)
		return &snapshotStream[T]{c}, err
	}}.Reader(ctx)
}

type snapshotStream[T any] struct{ *copying }

func (s *snapshotStream[T]) Next(ctx context.Context, page *connector.Page[flow.Change[T], lane]) (err error) {
	before := s.at.Read
	if page.Done, err = s.read(ctx, &dbrow.Changes[T, lane]{Page: page}); err == nil {
		s.progress.ReadSnapshot(s.at.Read-before, s.at.Estimate)
	}
	page.Next = s.at
	page.Bytes = s.size
	return err
}

// readTable is a source of the rows of a table.
type readTable[T any] struct{ *source }

func (s readTable[T]) Info() operator.SourceInfo                { return s.info() }
func (s readTable[T]) Enumerator() (operator.Enumerator, error) { return s.snapshot(), s.err }

func (s readTable[T]) Reader(ctx *operator.ReaderContext) (operator.Reader[T], error) {
	log := ctx.Log
	return connector.Source[T, lane]{Kind: "mysql", Err: s.err, Open: func(ctx context.Context, from connector.Split[lane]) (connector.Stream[T, lane], error) {
		c, err := s.copy(ctx, from.At, log)
		return &tableStream[T]{c}, err
	}}.Reader(ctx)
}

type tableStream[T any] struct{ *copying }

func (s *tableStream[T]) Next(ctx context.Context, page *connector.Page[T, lane]) (err error) {
	page.Done, err = s.read(ctx, &dbrow.Rows[T, lane]{Page: page})
	page.Next = s.at
	page.Bytes = s.size
	return err
}
