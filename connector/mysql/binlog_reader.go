package mysql

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"strings"
	"time"

	gomysql "github.com/go-mysql-org/go-mysql/mysql"

	"github.com/weirflow/weir/connector/internal/cdc"
	"github.com/weirflow/weir/connector/internal/dbrow"
	"github.com/weirflow/weir/connector/mysql/internal/ddl"
	"github.com/weirflow/weir/flow"
)

// binlogReader implements [cdc.Log] for a [consumer].
type binlogReader struct {
	*decoder
	feed  *feed
	bytes *int // counts the events
	// second is the connection that reads an XA transaction again, or nil. It reads no further than its mark.
	second *binlogReader

	mark place
	// at is the end of the last event in its file, and lastCommit that of the last transaction.
	at, lastCommit place
	silent         time.Time // since when nothing has arrived, or zero

	// These connections are opened when they are needed: side for the catalog and for locks, guard to keep a definition from changing
	// until a chunk has begun, and lanes for the rows of chunks.
	side, guard *feed
	lanes       [cdc.MaxConnections]*feed
	stopLanes   func() // nil between chunks
}

// dial begins to read the binlog after a position. inspect runs before that, and may use the connection. ctx must last as long as l.
func (l *binlogReader) dial(ctx context.Context, s *source, from place, log *slog.Logger, inspect func(*session) error) error {
	c, err := s.connect(ctx)
	if err != nil {
		return err
	}
	l.feed = newFeed(c)
	l.bytes = new(int)
	if err = l.resume(ctx, s, from, log); err == nil {
		err = inspect(c)
	}
	if err == nil {
		err = l.feed.dump(ctx, &l.reached)
	}
	if err != nil {
		l.Rest()
		return errors.Join(s.failure("reading the binlog", err), c.Close())
	}
	return nil
}

// resume checks that the server continues a position, and creates the decoder.
func (l *binlogReader) resume(ctx context.Context, s *source, from place, log *slog.Logger) (err error) {
	c := l.feed.session
	if s, err = s.identify(ctx, c); err != nil {
		return err
	}
	if err := cmp.Or(s.checkDistinct(), s.about.goesOn(from)); err != nil {
		return err
	}
	if from, err = s.switchServer(ctx, c, from); err != nil {
		return err
	}
	if l.decoder, err = newDecoder(s, from); err != nil {
		return err
	}
	l.logger = log
	l.schema.listObjects = func() ([]ddl.Object, error) { return s.listObjects(ctx) }
	if l.set != nil {
		l.purged, err = c.one(ctx, "SELECT @@GLOBAL.gtid_purged")
	}
	return err
}

// goesOn says why a server's log is not the one that a place is in.
func (a *about) goesOn(from place) error {
	if err := a.check(); err != nil {
		return err
	}
	kind, _, _ := strings.Cut(from.Server, " ")
	why := ""
	switch {
	case from.File != "" && from.Server != a.server:
		why = fmt.Sprintf("the job has read the binlog files of another server (%s; this server is %s); switching servers requires gtid_mode = ON", from.Server, a.server)
	case !strings.HasPrefix(a.server, kind+" "):
		why = "the job has read the binlog of " + kind + ", but this server is of a different kind"
	case from.File == "" && !a.ids:
		why = "the job's position is a GTID set, but the server no longer assigns GTIDs (gtid_mode)"
	default:
		return nil
	}
	return gapped(why)
}

func gapped(why string) error {
	cause := flow.CodePositionLost.Wrap(fmt.Errorf("%w: %s", ErrGap, why), dbrow.ResnapshotAfterGap.Prefix("to continue, "))
	return &flow.Failure{Domain: flow.DomainExternal, Cause: cause}
}

func (l *binlogReader) Watch(ctx context.Context) func() {
	_ = l.feed.SetReadDeadline(time.Now().Add(silence))
	return l.feed.within(ctx)
}

func (l *binlogReader) InTransaction() bool {
	return l.open || l.next != nil || l.xa.committing != nil || l.Read > 0
}

func (l *binlogReader) CommitTime() flow.Time { return l.time }
func (l *binlogReader) Reached() bool         { return l.covers(l.mark) }

// covers reports whether everything before a position has been read. One without GTIDs may follow the header of a file.
func (l *binlogReader) covers(p place) bool {
	return l.reached.covers(p) || p.File != "" && l.at.File == p.File && l.at.Offset >= p.Offset
}

func (l *binlogReader) session(ctx context.Context) (c *session, err error) {
	if l.side == nil {
		if c, err = l.connect(ctx); err != nil {
			return nil, err
		}
		l.side = newFeed(c)
	}
	return l.side.session, nil
}

// Mark implements [cdc.Log].
func (l *binlogReader) Mark(ctx context.Context) error {
	c, err := l.session(ctx)
	if err == nil {
		l.mark, err = c.position(ctx, &l.about)
	}
	if err != nil {
		return l.failure("querying the end of the binlog", err)
	}
	return nil
}

func (l *binlogReader) Next(ctx context.Context, deadline time.Time) (bool, error) {
	inside := l.InTransaction()
	more, err := l.advance(ctx, deadline)
	if err != nil {
		return false, l.failure(fmt.Sprintf("reading the binlog after %v", l.now()), err)
	}
	if !more || l.InTransaction() {
		return more, nil
	}
	if inside {
		l.lastCommit = l.at
	}
	if err := l.consumer.settle(ctx); err != nil {
		return false, l.failure("checking the tables", err)
	}
	return true, nil
}

// advance handles one event, unless none arrives before the deadline.
func (l *binlogReader) advance(ctx context.Context, deadline time.Time) (bool, error) {
	if err := l.rereadXA(ctx); err != nil {
		return false, fmt.Errorf("reading an XA transaction again: %w", err)
	}
	if n, err := l.inner(); n > 0 || err != nil {
		*l.bytes += n
		return true, err
	}
	f := l.feed
	_, _ = f.in.Discard(f.used) // It has been buffered.
	f.used = 0
	if f.in.Buffered() == 0 {
		_ = f.SetReadDeadline(deadline)
		if ctx.Err() != nil {
			return false, context.Cause(ctx)
		}
		_, err := f.in.Peek(1)
		_ = f.SetReadDeadline(time.Now().Add(silence))
		if ctx.Err() != nil {
			return false, context.Cause(ctx)
		}
		if errors.Is(err, os.ErrDeadlineExceeded) {
			l.silent = cmp.Or(l.silent, time.Now())
			if time.Since(l.silent) < silence {
				return false, nil
			}
		}
		if err != nil {
			return false, err
		}
	}
	err := l.nextEvent()
	l.silent = time.Time{}
	l.at.Offset = l.end
	if l.at.File != l.file.name { // The event that names a file ends in the previous one.
		l.at = place{File: l.file.name}
	}
	return true, err
}

// nextEvent receives and handles one event.
func (l *binlogReader) nextEvent() error {
	b, err := l.feed.answer()
	if err != nil || isEnd(b) { // The server ends the stream when it shuts down.
		return lost(cmp.Or(err, io.ErrUnexpectedEOF))
	}
	*l.bytes += len(b)
	return l.event(b[1:])
}

// lost tells of errors that the log is gone, or was never the job's.
func lost(err error) error {
	// MySQL has one code for a missing binlog and for a second reader with the same server id, so only the text tells.
	if my, ok := errors.AsType[*gomysql.MyError](err); ok && my.Code == 1236 && !strings.Contains(my.Message, "same server") {
		return gapped("the server reports: " + my.Message)
	}
	return err
}

func (l *binlogReader) Rest() {
	for _, f := range append(l.lanes[:], l.side, l.guard) {
		if f != nil {
			_ = f.Close() // It cannot fail.
		}
	}
	if l.stopLanes != nil {
		l.stopLanes()
	}
	clear(l.lanes[:])
	l.side = nil
	l.guard = nil
	l.stopLanes = nil
}

func (l *binlogReader) Close() error {
	l.Rest()
	l.packed.close()
	if l.second != nil {
		_ = l.second.Close() // It cannot fail.
	}
	return l.feed.Close()
}
