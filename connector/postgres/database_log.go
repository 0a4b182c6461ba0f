package postgres

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"time"

	"github.com/jackc/pglogrepl"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/weirflow/weir/connector/internal/dbrow"
	"github.com/weirflow/weir/connector/internal/replica"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/base/unpack"
	"github.com/weirflow/weir/operator"
)

// databaseLog implements [replica.Log]. It reads pgoutput's text format.
type databaseLog struct {
	*walStream
	catalog *databaseCatalog
	at      place
	// held is a Begin message that waits for a check of the catalogs.
	held []byte
	open bool
	// current is the last transaction that has begun. unseen are those that no check has seen.
	current transaction
	unseen  []transaction
	time    flow.Time
	mark    uint64

	relations map[uint32]*loggedRelation
	tuple     []value
	old, row  []replica.Value

	// deadline is the connection's. silent is the time since which nothing has arrived, or zero.
	deadline, silent time.Time
	chunks           *feed // the connection for snapshots, or nil
}

// loggedRelation is a table or a partition as the WAL describes it.
type loggedRelation struct {
	relation
	columns []loggedColumn
	// to is the result of [replicatedTable.match] for the definition bound.
	bound *replica.Definition
	to    []int
	// keyed indicates that the replica identity includes the definition's key.
	keyed bool
}

func (s *source) openDatabase(ctx context.Context, position []byte, t *replica.Tracker, task *operator.ReaderContext) (_ replica.Log, err error) {
	l := &databaseLog{relations: map[uint32]*loggedRelation{}}
	if err := unpack.Unmarshal(position, &l.at); err != nil {
		return nil, flow.CodeStateUnusable.Wrap(userFailure("the position in the checkpoint cannot be decoded: %w", err),
			dbrow.Resnapshot)
	}
	if l.catalog, err = s.newDatabaseCatalog(l.at, t); err != nil {
		return nil, err
	}
	var stream *feed
	defer func() {
		if err == nil {
			return
		}
		l.catalog.close()
		if stream != nil {
			err = errors.Join(err, stream.close())
		}
	}()
	if err := l.catalog.connect(ctx); err != nil {
		return nil, err
	}
	if stream, err = s.dial(ctx, "database"); err != nil {
		return nil, err
	}
	if err := l.catalog.checkSameServer(ctx, stream); err != nil {
		return nil, err
	}
	found, err := s.resumeSlot(ctx, l.catalog.conn, stream, &l.at, task)
	if err != nil {
		return nil, err
	}
	l.walStream = &walStream{source: s, feed: stream, committed: &committed{}, log: task.Log}
	l.committed.lsn.Store(uint64(found.Confirmed)) // After a reconnection the position is ahead of the last checkpoint.
	if err := l.catalog.check(ctx); err != nil {
		return nil, s.failure("checking the tables", err)
	}
	if err = l.warnOfStandbys(ctx, l.catalog.conn, &found); err == nil {
		_, err = stream.do(ctx, s.textSettings("SESSION")+"; SET "+l.catalog.encoding())
	}
	if err == nil {
		err = l.startReplication(ctx, l.at.LSN, false)
	}
	if err != nil {
		return nil, s.failure("reading the WAL", err)
	}
	return l, nil
}

func (l *databaseLog) Close() error {
	l.Rest()
	l.catalog.close()
	return l.stopReplication()
}

func (l *databaseLog) Watch(ctx context.Context) func() { return l.within(ctx) }
func (l *databaseLog) InTransaction() bool              { return l.open }
func (l *databaseLog) CommitTime() flow.Time            { return l.time }
func (l *databaseLog) Reached() bool                    { return l.at.LSN >= l.mark }

func (l *databaseLog) Position() ([]byte, error) {
	for _, t := range l.catalog.tables {
		if len(t.Former) > 0 && t.Former[len(t.Former)-1].Until <= l.at.LSN {
			t.Former = nil
			l.catalog.modified = true
		}
	}
	return l.catalog.position(l.at)
}

func (l *databaseLog) Committed(position []byte) {
	var at struct {
		LSN uint64 `msgpack:"lsn"`
	}
	if unpack.Unmarshal(position, &at) == nil && at.LSN > l.committed.lsn.Load() {
		l.committed.lsn.Store(at.LSN)
	}
}

func (l *databaseLog) Next(ctx context.Context, deadline time.Time) (more bool, err error) {
	if l.held != nil {
		if !l.catalog.tracker.Empty() {
			return false, nil
		}
		return true, l.beginHeld(ctx)
	}
	if w := l.catalog; w.owed > 0 && !l.open {
		if due := w.idleDeadline(); !time.Now().Before(due) {
			return true, l.checked(w.check(ctx))
		} else if due.Before(deadline) {
			deadline = due
		}
	}
	if !deadline.Equal(l.deadline) {
		l.deadline = deadline
		_ = l.Conn().SetReadDeadline(deadline)
		if ctx.Err() != nil {
			return false, context.Cause(ctx)
		}
	}
	b, err := l.receive()
	if pgconn.Timeout(err) {
		return false, l.timedOut(ctx)
	}
	l.silent = (time.Time{})
	if err == nil {
		err = l.handle(b)
	}
	if err != nil {
		return false, l.failure("reading the WAL after LSN "+pglogrepl.LSN(l.at.LSN).String(), err)
	}
	return true, nil
}

func (l *databaseLog) timedOut(ctx context.Context) error {
	switch {
	case ctx.Err() != nil:
		return context.Cause(ctx)
	case l.silent.IsZero():
		l.silent = time.Now()
	case time.Since(l.silent) > silence:
		return l.failure("reading the WAL", fmt.Errorf("the server has sent nothing for %v", silence))
	case !l.Reached():
		return l.confirm(true) // The reply has the end of the WAL.
	}
	return nil
}

func (l *databaseLog) checked(err error) error {
	if err != nil {
		return l.failure("checking the tables", err)
	}
	l.unseen = slices.DeleteFunc(l.unseen, l.catalog.covers)
	return nil
}

func (l *databaseLog) beginHeld(ctx context.Context) error {
	w, held := l.catalog, l.held
	t, _ := parseBegin(held)
	if err := l.checked(w.cover(ctx, t)); err != nil {
		return err
	}
	l.held = nil
	w.owed = max(w.owed, 1)
	if !w.covers(t) {
		l.unseen = append(l.unseen, t)
	}
	l.begin(t, held)
	return nil
}

func (l *databaseLog) begin(t transaction, message []byte) {
	l.open = true
	l.current = t
	l.time = flow.Time(int64(binary.BigEndian.Uint64(message[9:])) + y2k)
	l.catalog.commit, l.catalog.checked = t.commit, l.catalog.covers(t)
}

// handle handles a message of the replication protocol.
func (l *databaseLog) handle(b []byte) (err error) {
	if len(b) >= 18 && b[0] == pglogrepl.PrimaryKeepaliveMessageByteID {
		if end := binary.BigEndian.Uint64(b[1:]); !l.open && end > l.at.LSN {
			l.at.LSN = end
			l.catalog.owed = 2
		}
		if b[17] != 0 {
			return l.confirm(false)
		}
		return nil
	}
	if len(b) <= 25 || b[0] != pglogrepl.XLogDataByteID {
		return nil
	}
	defer func() {
		if p := recover(); p != nil {
			if _, ok := p.(runtime.Error); !ok {
				panic(p) // It is not caused by the message, so the task reports it.
			}
			err = errShort
		}
	}()
	switch b = b[25:]; b[0] {
	case 'B':
		if t, _ := parseBegin(b); l.catalog.covers(t) {
			l.begin(t, b)
		} else {
			l.held = b[:21] // It stays valid until the next receive.
		}
	case 'C':
		l.open = false
		l.at.LSN = binary.BigEndian.Uint64(b[10:])
	case 'R':
		l.describe(b[1:])
	case 'I', 'U', 'D':
		return l.change(b[0], binary.BigEndian.Uint32(b[1:]), b[5:])
	case 'T':
		l.catalog.described = nil
		for ids := b[6:]; len(ids) > 0 && err == nil; ids = ids[4:] {
			if t := l.table(binary.BigEndian.Uint32(ids)); t != nil {
				err = t.captured.Truncate()
			}
		}
	}
	return err
}

// describe handles a Relation message.
func (l *databaseLog) describe(b []byte) {
	r := &loggedRelation{relation: relation{oid: binary.BigEndian.Uint32(b)}}
	schema, b := zeroEnded(b[4:])
	name, b := zeroEnded(b)
	r.title = quoted(pgx.Identifier{schema, name})
	r.columns = make([]loggedColumn, binary.BigEndian.Uint16(b[1:]))
	b = b[3:]
	for i := range r.columns {
		c := &r.columns[i]
		r.key = append(r.key, b[0]&1 != 0)
		c.name, b = zeroEnded(b[1:])
		c.typ = binary.BigEndian.Uint32(b)
		c.modifier = int32(binary.BigEndian.Uint32(b[4:]))
		b = b[8:]
	}
	l.relations[r.oid] = r
	l.catalog.described = &r.relation
}

// table returns a replicated table, unless its snapshot has the current transaction.
func (l *databaseLog) table(oid uint32) *replicatedTable {
	t := l.catalog.tables[oid]
	if t == nil || t.copied == nil {
		return t
	}
	switch s := t.copied; {
	case uint64(l.current.commit) > s.after:
		t.copied = nil
		return t
	case !s.standby && !s.seen.includes(l.current.xid):
		return t
	case s.standby && uint64(l.current.commit) >= s.before:
		t.captured.Resync(replica.Reload, "the standby has replayed a change of it at the moment of its snapshot")
	}
	return nil
}

// admit checks a change after a Relation message, and binds the columns.
func (l *databaseLog) admit(t *replicatedTable, r *loggedRelation) error {
	g, from := l.catalog.guard, &r.relation
	if g.described != nil {
		from, g.described = g.described, nil
	}
	g.resync = func(_ operation, cause string) { t.captured.RowsRemoved(cause) }
	if err := g.admitPartition(t.Baseline, from); err != nil || r.bound == t.definition {
		return err
	}
	var sure bool
	if r.to, sure = t.match(r.columns, uint64(l.current.commit)); !sure && !g.checked {
		return errUnchecked
	}
	r.bound, r.keyed = t.definition, !slices.ContainsFunc(t.definition.Key, func(key int) bool {
		i := slices.Index(r.to, key)
		return i < 0 || !r.key[i]
	})
	if !sure {
		t.captured.Resync(replica.Backfill, "its columns were altered several times, so the WAL does not identify all of them")
	}
	return nil
}

func (l *databaseLog) change(what byte, oid uint32, b []byte) (err error) {
	t, r := l.table(oid), l.relations[oid]
	switch {
	case r == nil:
		return fmt.Errorf("the replication stream has a change of relation %d, but has not described that relation", oid)
	case t == nil:
		l.catalog.described = nil
		return nil
	case l.catalog.described != nil || r.bound != t.definition:
		if err := l.admit(t, r); err != nil {
			return err
		}
	}
	var old []replica.Value
	if b[0] != 'N' {
		if l.old, b, err = l.decode(l.old, r, b[1:]); err != nil {
			return err
		}
		old = l.old
	}
	if what == 'D' {
		return t.captured.Delete(old)
	}
	if l.row, _, err = l.decode(l.row, r, b[1:]); err != nil {
		return err
	}
	if what == 'I' {
		t.captured.Insert(l.row)
		return nil
	}
	if !r.keyed {
		t.captured.Resync(replica.Reload, "an update was logged with another replica identity than its key")
	}
	if !l.catalog.checked && slices.ContainsFunc(l.row, func(v replica.Value) bool { return v.State == replica.Unchanged }) {
		t.captured.Resync(replica.Backfill, "the WAL omits a large value of a transaction that other sessions do not see yet")
	}
	return t.captured.Update(old, l.row)
}

// decode returns a tuple with the columns of the table's definition, and what follows it.
func (l *databaseLog) decode(row []replica.Value, r *loggedRelation, b []byte) (_ []replica.Value, rest []byte, err error) {
	row = append(row[:0], make([]replica.Value, len(r.bound.Columns))...)
	l.tuple, rest, err = tuple(l.tuple[:0], b)
	for i, v := range l.tuple {
		switch at := r.to[i]; {
		case at < 0:
		case v.kind == 't':
			row[at] = replica.Value{State: replica.Present, Text: v.data}
		case v.kind == 'u':
			row[at].State = replica.Unchanged
		}
	}
	return row, rest, err
}
