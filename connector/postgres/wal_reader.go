package postgres

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/jackc/pglogrepl"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
)

// walReader implements [cdc.Log] for all sources. Its consumer converts the rows.
type walReader struct {
	walStream
	pgoutput
	watcher *watcher
	// settings fix the format of values, in the stream and in chunks.
	settings string
	// held is a Begin message that waits for a check of the catalogs.
	held []byte
	// unseen has the transactions that have been read, but that no check has seen.
	unseen []transaction
	mark   uint64
	// bytes counts what has been received.
	bytes *int
	// deadline is the connection's. silent is the time since which nothing has arrived, or zero.
	deadline, silent time.Time
	// lanes are the connections for chunks. stopLanes, if set, ends the goroutines that read them.
	lanes     []*feed
	stopLanes func()
}

// silence is how long nothing may come from a server that is asked to answer every few seconds: see beat.
const silence = 2 * time.Minute

func newWALReader(w *watcher, from place) *walReader {
	return &walReader{walStream: walStream{source: w.source, log: w.log}, watcher: w, bytes: new(int),
		settings: w.source.textSettings("SESSION"), pgoutput: pgoutput{guard: w.guard, at: from, of: map[uint32]*relation{}}}
}

// resume starts to read the WAL. inspect runs the first check of the catalogs, and reports whether the stream must have the text format.
func (l *walReader) resume(ctx context.Context, task *operator.ReaderContext, inspect func() (text bool, _ error)) (err error) {
	w := l.watcher
	defer func() {
		if err != nil {
			w.close()
		}
		if err != nil && l.feed != nil {
			err = errors.Join(err, l.feed.close())
		}
	}()
	if err := w.connect(ctx); err != nil {
		return err
	}
	if l.feed, err = l.dial(ctx, "database"); err != nil {
		return err
	}
	var found slot
	if err = w.checkSameServer(ctx, l.feed); err == nil && !l.temporarySlot {
		found, err = l.resumeSlot(ctx, w.conn, l.feed, &l.at, task)
	}
	if err != nil {
		return err
	}
	l.committed.Store(uint64(found.Confirmed)) // After a reconnection the position is ahead of the last checkpoint.
	text, err := inspect()
	if err != nil {
		return l.failure("checking the tables", err)
	}
	if err := l.warnOfStandbys(ctx, w.conn, &found); err != nil {
		return l.failure("inspecting synchronized_standby_slots", err)
	}
	if _, err = l.do(ctx, l.settings); err == nil && l.temporarySlot {
		l.slot, err = l.copyTemporarySlot(ctx, l.at.Temporary) // The source is a copy.
	}
	if err == nil {
		err = l.startReplication(ctx, l.at.LSN, !text)
	}
	if err != nil {
		return l.failure("reading the WAL", err)
	}
	return nil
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

func (l *walReader) Close() error {
	l.Rest()
	l.watcher.close()
	return l.stopReplication()
}

func (l *walReader) Watch(ctx context.Context) func() { return l.within(ctx) }
func (l *walReader) InTransaction() bool              { return l.open || l.at.Read > 0 }
func (l *walReader) CommitTime() flow.Time            { return l.time }
func (l *walReader) Reached() bool                    { return l.at.LSN >= l.mark }

// Committed receives how far the job has committed what it has read, which is all that the server is told.
func (l *walReader) Committed(at place) { l.committed.Store(max(l.committed.Load(), at.LSN)) }

func (l *walReader) Next(ctx context.Context, deadline time.Time) (more bool, err error) {
	check := l.held != nil
	if w := l.watcher; !check && w.owed > 0 && !l.open {
		due := w.idleDeadline()
		check = due.Before(deadline) && !time.Now().Before(due)
		if due.Before(deadline) {
			deadline = due
		}
	}
	if check && !l.consumer.empty() {
		return false, nil
	} else if check {
		return true, l.checkCatalogs(ctx)
	}
	if !deadline.Equal(l.deadline) {
		l.deadline = deadline
		_ = l.Conn().SetReadDeadline(deadline)
		if ctx.Err() != nil {
			return false, context.Cause(ctx)
		}
	}
	b, err := l.receive()
	switch {
	case err == nil:
		l.silent = time.Time{}
		*l.bytes += len(b)
		err = l.handle(b)
	case pgconn.Timeout(err):
		return false, l.timedOut(ctx)
	case l.temporarySlot && hasCode(err, "42704"):
		err = temporarySlotLost()
	}
	if err != nil {
		return false, l.failure("reading the WAL after LSN "+pglogrepl.LSN(l.at.LSN).String(), l.noteFormat(err))
	}
	return true, nil
}

func (l *walReader) timedOut(ctx context.Context) error {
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

// checkCatalogs runs the checks that the held transaction needs, and begins it. Without one, it runs the check that is due.
func (l *walReader) checkCatalogs(ctx context.Context) (err error) {
	w := l.watcher
	if t, ok := parseBegin(l.held); !ok {
		err = w.check(ctx)
	} else if err = w.cover(ctx, t); err == nil {
		w.owed = max(w.owed, 1) // One more check follows, for DDL that was not visible yet.
		w.checked = w.covers(t)
		l.unseen = append(l.unseen, t)
		err = l.message(l.held)
		l.held = nil
	}
	if err != nil {
		return l.failure("checking the tables", err)
	}
	l.unseen = slices.DeleteFunc(l.unseen, w.covers)
	return nil
}

// handle handles a message of the replication protocol.
func (l *walReader) handle(b []byte) error {
	switch {
	case len(b) >= 25 && b[0] == pglogrepl.XLogDataByteID:
		if t, ok := parseBegin(b[25:]); ok {
			if l.guard.checked = l.watcher.covers(t); !l.guard.checked {
				l.held = b[25:] // It stays valid until the next receive.
				return nil
			}
		}
		return l.message(b[25:])
	case len(b) >= 18 && b[0] == pglogrepl.PrimaryKeepaliveMessageByteID:
		if end := binary.BigEndian.Uint64(b[1:]); !l.open && end > l.at.LSN {
			l.at.LSN = end
			l.watcher.owed = 2
		}
		if b[17] != 0 {
			return l.confirm(false)
		}
	}
	return nil
}

// Mark implements [cdc.Log]. On a primary it commits a logical decoding message, which flushes the WAL. The end of
// the WAL would not do: an idle server may not send that far, and the flushed part lacks asynchronous commits.
func (l *walReader) Mark(ctx context.Context) error {
	query := "SELECT pg_logical_emit_message(true, 'weir', ''::text)::text"
	if l.watcher.standby {
		query = "SELECT pg_last_wal_replay_lsn()::text"
	}
	var text string
	if err := l.watcher.conn.QueryRow(ctx, query).Scan(&text); err != nil {
		return l.failure("marking the end of the WAL", err)
	}
	lsn, err := pglogrepl.ParseLSN(text)
	l.mark = uint64(lsn)
	return err
}
