package postgres

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/jackc/pglogrepl"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/internal/dbrow"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/table"
)

// committed is how far the job has committed what it has read, which is all that the server is told.
type committed struct {
	lsn atomic.Uint64
	*dbrow.Gate
}

func (c *committed) set(at place) {
	c.lsn.Store(at.LSN)
	c.Open()
}

// following reads the changes of a source's tables from the WAL.
type following struct {
	*walStream
	*decoder
	watcher *watcher
	// held is a Begin message that waits for a check of the catalogs.
	held []byte
	size int // of the page, in bytes
}

// follow starts to read the WAL after a position.
func (s *source) follow(ctx context.Context, from place, c *committed, task *operator.ReaderContext) (_ *following, err error) {
	if from.Temporary != "" {
		temporary := *s
		temporary.publication = from.Publication
		temporary.temporarySlot = true
		s = &temporary
	}
	w, err := s.newWatcher(from, task.Log)
	if err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			w.close()
		}
	}()
	if err := w.connect(ctx); err != nil {
		return nil, err
	}
	stream, err := s.dial(ctx, "database")
	if err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, stream.close())
		}
	}()
	if err := w.checkSameServer(ctx, stream); err != nil {
		return nil, err
	}
	var found slot
	if from.Temporary == "" {
		if found, err = s.resumeSlot(ctx, w.conn, stream, &from, task); err != nil {
			return nil, err
		}
	}
	if err := w.open(ctx); err != nil {
		return nil, s.failure("checking the tables", err)
	}
	types, err := typesSent(ctx, w.conn)
	if err != nil {
		return nil, s.failure("looking up the column types", err)
	}
	if s, err = w.identified().resolve(ctx, w.conn); err == nil {
		err = s.findDeferrableKeys(ctx, w.conn)
	}
	if err != nil {
		return nil, s.failure("inspecting the tables", err)
	}
	s.keepPaddingOf(from, task.Log)
	f := &following{walStream: &walStream{source: s, feed: stream, committed: c, log: task.Log}, watcher: w,
		decoder: newDecoder(from, s.tables, types, w.guard)}
	if err := f.warnOfStandbys(ctx, w.conn, &found); err != nil {
		return nil, s.failure("inspecting synchronized_standby_slots", err)
	}
	if f.text, err = s.streamFormat(ctx, f.feed); err == nil && from.Temporary != "" {
		s.slot, err = f.copyTemporarySlot(ctx, from.Temporary) // s is a copy.
	}
	if err == nil {
		err = f.startReplication(ctx, from.LSN, !f.text)
	}
	if err != nil {
		return nil, s.failure("reading the WAL", err)
	}
	return f, nil
}

// resumeSlot checks that the permanent slot continues at a position, and sets the position's timeline. It records that the
// slot belongs to the job, which may have started from another's savepoint, or in an earlier release.
func (s *source) resumeSlot(ctx context.Context, conn *pgx.Conn, stream *feed, from *place, task *operator.ReaderContext) (found slot, err error) {
	if err := s.checkFailover(conn); err != nil {
		return found, err
	}
	if found, err = s.lookSlot(ctx, conn); err != nil {
		return found, s.failure("looking up the replication slot", err)
	}
	timelines, err := stream.history(ctx)
	if err != nil {
		return found, s.failure("reading the history of the timeline", err)
	}
	if found.System == from.System && !(found.Standby && (found.Synced || !found.There)) { // goesOn explains the other cases.
		if err := timelines.check(*from, &found); err != nil {
			return found, err
		}
		if !found.There && from.Timeline != "" && from.Timeline != timelines.current().name() {
			return found, gap(fmt.Sprintf("the server was promoted without the replication slot %q, which a standby has only with %s "+
				"and sync_replication_slots", s.slot, s.failoverOption()))
		}
	}
	if err := found.goesOn(s.slot, *from); err != nil {
		return found, err
	}
	// A standby may change its timeline while the job reads. It cannot diverge from a slot of its own.
	from.Timeline = ""
	if !found.Standby {
		from.Timeline = timelines.current().name()
	}
	if !from.Behind { // Otherwise the enumerator has just done this.
		if err := checkStandby(ctx, conn, task.Log); err != nil {
			return found, s.failure("inspecting the standby", err)
		}
	}
	if !found.Active {
		if err := s.recordOwner(ctx, conn, task.Job); err != nil {
			return found, s.failure("recording the owner of the replication slot", err)
		}
	}
	return found, s.enableFailover(ctx, stream, &found)
}

// read adds changes: those that there are, once there is one.
func (f *following) read(ctx context.Context, to dbrow.To) error {
	if f.at.Behind {
		if err := f.committed.Wait(ctx); err != nil {
			return err
		}
		f.at.Behind = false
	}
	from, last := f.at, false
	if err := f.checkCatalogs(ctx); err != nil {
		return f.failure("checking the tables", err)
	}
	deadline := time.Now().Add(silence)
	idle := f.watcher.owed > 0 && !f.open && f.held == nil
	if idle {
		deadline = f.watcher.idleDeadline()
	}
	_ = f.Conn().SetReadDeadline(deadline)
	defer f.within(ctx)()
	f.size, f.given = 0, 0
	if held := f.held; held != nil {
		f.held = nil
		if err := f.message(held, to); err != nil {
			return f.failure("reading the WAL after LSN "+pglogrepl.LSN(f.at.LSN).String(), err)
		}
	}
	for f.given == 0 || f.given < pageRows && f.size < pageMemory {
		if f.at != from && !last && f.waits() {
			// The server sends each change by itself, and a page of one would cost more than what is in it.
			last = true
			_ = f.Conn().SetReadDeadline(time.Now().Add(gather))
		}
		b, err := f.receive()
		if (last || idle) && pgconn.Timeout(err) {
			break
		}
		if f.temporarySlot && hasCode(err, "42704") {
			err = temporarySlotLost()
		}
		if err != nil {
			return f.failure("reading the WAL", f.noteFormat(err))
		}
		f.size += len(b)
		switch {
		case len(b) >= 25 && b[0] == pglogrepl.XLogDataByteID:
			if t, ok := parseBegin(b[25:]); ok {
				if f.guard.checked = f.watcher.covers(t); !f.guard.checked {
					f.held = b[25:] // It stays valid until the next receive.
					return context.Cause(ctx)
				}
			}
			if err := f.message(b[25:], to); err != nil {
				return f.failure("reading the WAL after LSN "+pglogrepl.LSN(f.at.LSN).String(), f.noteFormat(err))
			}
		case len(b) >= 18 && b[0] == pglogrepl.PrimaryKeepaliveMessageByteID:
			if end := binary.BigEndian.Uint64(b[1:]); !f.open && end > f.at.LSN {
				f.at.LSN = end
				f.watcher.owed = 2
			}
			if b[17] != 0 {
				if err := f.confirm(false); err != nil {
					return f.failure("confirming the job's LSN to the server", err)
				}
			}
		}
		if from.Read > 0 && f.at.Read == 0 {
			break // The page ends with the transaction that it has completed, so that a checkpoint can follow.
		}
	}
	return context.Cause(ctx) // whose end is a deadline, too
}

// transaction is what a Begin message contains. commit is the LSN at which the commit record starts.
type transaction struct {
	xid    uint32
	commit pglogrepl.LSN
}

func parseBegin(message []byte) (_ transaction, ok bool) {
	if len(message) < 21 || message[0] != 'B' {
		return transaction{}, false
	}
	return transaction{binary.BigEndian.Uint32(message[17:]), pglogrepl.LSN(binary.BigEndian.Uint64(message[1:]))}, true
}

// checkCatalogs runs the checks that the held transaction needs, or one that is due, and updates the position.
func (f *following) checkCatalogs(ctx context.Context) (err error) {
	if f.open {
		return nil
	}
	w := f.watcher
	if t, ok := parseBegin(f.held); ok {
		err = w.cover(ctx, t)
		// One more check follows, for DDL that was not visible yet.
		w.checked = w.covers(t)
		w.owed = max(w.owed, 1)
	} else if w.owed > 0 && !time.Now().Before(w.idleDeadline()) {
		err = w.check(ctx)
	}
	if err != nil {
		return err
	}
	f.saveBaselines()
	f.at.Checked = w.xmin
	return nil
}

// silence is how long nothing may come from a server that is asked to answer every few seconds: see beat.
const silence = 2 * time.Minute

// gather is how long a change may wait for others.
const gather = 2 * time.Millisecond

func (f *following) Close() error {
	f.watcher.close()
	return f.stopReplication()
}

// logSource is the second phase of a source of changes.
type logSource[T any] struct {
	*source
	read table.Version // where it begins
}

func (s *logSource[T]) Enumerator() (operator.Enumerator, error) {
	at, err := startOf(s.read)
	if err != nil {
		return nil, err
	}
	return connector.Source[flow.Change[T], place]{Kind: "postgres", Open: s.open(nil, nil), Endless: true, List: func(context.Context) ([]connector.Split[place], error) {
		return []connector.Split[place]{{ID: "log", At: at}}, nil
	}}.Enumerator()
}

func (s *logSource[T]) Info() operator.SourceInfo { return s.info() }

func (s *logSource[T]) open(c *committed, task *operator.ReaderContext) func(context.Context, connector.Split[place]) (connector.Stream[flow.Change[T], place], error) {
	return func(ctx context.Context, from connector.Split[place]) (connector.Stream[flow.Change[T], place], error) {
		f, err := s.follow(ctx, from.At, c, task)
		return &logStream[T]{f}, err
	}
}

func (s *logSource[T]) Reader(ctx *operator.ReaderContext) (operator.Reader[flow.Change[T]], error) {
	c := &committed{Gate: dbrow.NewGate()}
	r, err := connector.Source[flow.Change[T], place]{Kind: "postgres", Err: s.err, Open: s.open(c, ctx), Endless: true, Transactional: true,
		Committed: func(_ context.Context, splits []connector.Split[place]) error {
			for _, split := range splits {
				c.set(split.At)
			}
			return nil
		}}.Reader(ctx)
	if err != nil {
		return nil, err
	}
	return dbrow.Together(r), nil
}

type logStream[T any] struct{ *following }

func (s *logStream[T]) Next(ctx context.Context, page *connector.Page[flow.Change[T], place]) error {
	s.progress.BeginPage()
	err := s.read(ctx, &dbrow.Changes[T, place]{Page: page})
	s.progress.EndPage(s.time, len(page.Values))
	page.Next = s.at
	page.Bytes = s.size
	page.InTransaction = s.at.Read > 0
	return err
}
