package postgres

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/operator/discovery"
	"github.com/weirflow/weir/table"
)

// piece is a range of pages of a table, as of a snapshot. It is never part of a checkpoint.
type piece struct {
	Table    int    `msgpack:"table"` // the index in the source's tables
	Of       string `msgpack:"of"`    // the quoted name of the table, or of a partition or an inheritance child
	Only     bool   `msgpack:"only"`  // the rows of its descendants are in other pieces
	File     int64  `msgpack:"file"`  // the relfilenode that the snapshot sees, or 0
	From, To int64  // pages; To is 0 for a relation that is not read by pages
	Snapshot string `msgpack:"snapshot"`
	// LockAll tells a reader to lock all tables when it imports the snapshot, so that it never queues behind later DDL.
	LockAll bool `msgpack:"lock_all"`
	Time    flow.Time
	// Read is the number of rows that have been read.
	Read int64 `msgpack:"read"`
	// Estimate is the estimated number of rows of the whole snapshot.
	Estimate int64 `msgpack:"estimate,omitempty"`
}

// snapshot is the enumerator that reads tables as of one point in time. The snapshot ends with its connection, so a job
// that fails starts again, and no checkpoint begins until all has been read (operator.Discovery.Whole).
type snapshot struct {
	*source
	capture *capture // nil for a bounded source
	// conn has the transaction that holds the locks.
	conn  *pgx.Conn
	begun bool
	left  map[string]bool
}

func (s *source) enumerator() (operator.Enumerator, func(operator.Enumerator) operator.Enumerator) {
	e := &snapshot{source: s, left: map[string]bool{}}
	if !s.bounded {
		e.capture = &capture{source: s, origin: s}
	}
	return e, func(both operator.Enumerator) operator.Enumerator { return captureEnumerator{both, e.capture} }
}

func (e *snapshot) Discover(ctx context.Context) (operator.Discovery, error) {
	d := operator.Discovery{Whole: true}
	if !e.begun {
		pieces, err := e.begin(ctx)
		if err != nil {
			return d, e.failure("taking a snapshot", err)
		}
		e.begun = true
		for i, p := range pieces {
			id := fmt.Sprintf("%s %d", p.Of, i)
			e.left[id] = true
			d.Splits = append(d.Splits, connector.Split[piece]{ID: id, At: p}.Encode())
		}
	}
	if len(e.left) > 0 {
		return d, nil
	}
	_ = e.Close() // It releases the locks, and cannot fail.
	if e.capture != nil {
		if err := e.capture.retainWAL(ctx); err != nil {
			return d, e.failure("retaining the WAL after the snapshot", err)
		}
	}
	return operator.Discovery{Done: true}, nil
}

func (e *snapshot) Finished(ids []string) {
	for _, id := range ids {
		delete(e.left, id)
	}
}

// Snapshot and Restore have nothing to carry: see above.
func (*snapshot) Snapshot() ([]byte, error) { return []byte{}, nil }
func (*snapshot) Restore([]byte) error      { return nil }

func (e *snapshot) Close() error {
	hangUp(e.conn)
	e.conn = nil
	return nil
}

// Version returns the position at which the WAL continues after the snapshot.
func (e *snapshot) Version() table.Version {
	if e.capture == nil {
		return place{}.version()
	}
	return e.capture.start.version()
}

// snapshotAttempts is how often a snapshot is taken before concurrent DDL fails the job.
const snapshotAttempts = 5

// begin takes the snapshot, and divides the tables into pieces.
func (e *snapshot) begin(ctx context.Context) ([]piece, error) {
	for attempt := 1; ; attempt++ {
		pieces, err := e.take(ctx)
		if !errors.Is(err, errStaleSnapshot) {
			return pieces, err
		}
		if attempt == snapshotAttempts {
			return nil, &flow.Failure{Domain: flow.DomainExternal, Retryable: true, Cause: fmt.Errorf("%w; run the job again", err)}
		}
		discovery.From(ctx).Log.Warn("postgres: taking another snapshot of "+e.tableNames(), "err", err)
		_ = e.Close() // It cannot fail.
		if e.capture != nil {
			if err := e.capture.close(); err != nil {
				return nil, err
			}
		}
	}
}

func (e *snapshot) take(ctx context.Context) (pieces []piece, err error) {
	if e.conn, err = e.connect(ctx, "source"); err != nil {
		return nil, err
	}
	resolved, name, err := e.open(ctx)
	if err != nil {
		return nil, err
	}
	if e.loading.SkipsSnapshot() {
		return nil, e.capture.recordMemberships(ctx, e.conn)
	}
	defer e.reportWait(ctx, discovery.From(ctx).Log, e.conn.PgConn().PID(), "lock "+e.tableNames())()
	if err := resolved.lockTables(ctx, e.conn); err != nil {
		return nil, err
	}
	relations, estimate := 0, int64(0)
	for i, t := range resolved.tables {
		members, err := t.members(ctx, e.conn)
		if err != nil {
			return nil, err
		}
		relations += len(members)
		for _, m := range members {
			estimate += m.Rows
		}
		for _, p := range divide(members) {
			p.Table = i
			pieces = append(pieces, p)
		}
	}
	now := flow.TimeOf(time.Now())
	for i := range pieces {
		pieces[i].Snapshot = name
		pieces[i].Time = now
		pieces[i].LockAll = relations <= maxReaderLocks
		pieces[i].Estimate = estimate
	}
	if e.capture != nil {
		err = e.capture.recordBaselines(ctx, e.conn)
	}
	return pieces, err
}

// open checks the tables, and begins the snapshot's transaction. It returns the source with resolved tables, and the name
// by which readers import the snapshot.
func (e *snapshot) open(ctx context.Context) (resolved *source, name string, err error) {
	settings := disableTimeouts(true) + "; SET LOCAL jit = off"
	if e.capture == nil {
		stop := e.reportWait(ctx, discovery.From(ctx).Log, e.conn.PgConn().PID(), "read "+e.tableNames())
		resolved, err = e.resolveReadable(ctx, e.conn)
		stop()
		if err == nil {
			_, err = e.conn.Exec(ctx, beginSnapshot+settings)
		}
		if err == nil {
			err = e.conn.QueryRow(ctx, "SELECT pg_export_snapshot()").Scan(&name)
		}
		return resolved, name, err
	}
	if resolved, err = e.capture.prepare(ctx, e.conn); err != nil {
		return nil, "", err
	}
	if name, err = e.capture.exportSnapshot(ctx, e.conn); err == nil {
		_, err = e.conn.Exec(ctx, importSnapshot(name)+settings)
	}
	return resolved, name, err
}

const beginSnapshot = "BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY; "

func importSnapshot(name string) string {
	return beginSnapshot + "SET TRANSACTION SNAPSHOT '" + name + "'; "
}
