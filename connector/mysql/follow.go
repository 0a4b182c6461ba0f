package mysql

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"strings"
	"time"

	gomysql "github.com/go-mysql-org/go-mysql/mysql"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/internal/dbrow"
	"github.com/weirflow/weir/connector/mysql/internal/ddl"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/table"
)

// following is the log in reading.
type following struct {
	*feed
	log  *decoder
	size int // of the page, in bytes

	// second is the connection that reads an XA transaction again, or nil. It reads no further than its position end.
	second *following
	end    place
}

// follow begins to read the binlog after a position. ctx must last as long as the result.
func (s *source) follow(ctx context.Context, from place, log *slog.Logger) (*following, error) {
	c, err := s.connect(ctx)
	if err != nil {
		return nil, err
	}
	f := &following{feed: newFeed(c)}
	if err := f.start(ctx, s, from, log); err != nil {
		return nil, errors.Join(s.failure("reading the binlog", err), c.Close())
	}
	return f, nil
}

func (f *following) start(ctx context.Context, s *source, from place, log *slog.Logger) (err error) {
	if s, err = s.resolve(ctx, f.session, log); err != nil {
		return err
	}
	if err := s.about.goesOn(from); err != nil {
		return err
	}
	if from, err = s.switchServer(ctx, f.session, from); err != nil {
		return err
	}
	if f.log, err = newDecoder(s, from); err != nil {
		return err
	}
	f.log.logger = log
	f.log.schema.listObjects = func() ([]ddl.Object, error) { return s.listObjects(ctx) }
	if err := f.log.completeSchema(ctx, f.session); err != nil {
		return err
	}
	if f.log.set != nil {
		if f.log.purged, err = f.one(ctx, "SELECT @@GLOBAL.gtid_purged"); err != nil {
			return err
		}
	}
	return f.dump(ctx, &f.log.reached)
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

// gather is how long a change may wait for others: the server sends each event by itself, and a page of one would cost more than what is in it.
const gather = 2 * time.Millisecond

// read adds changes: those that there are. Where the log moves on without any it returns, too, so that the job's position moves.
func (f *following) read(ctx context.Context, to dbrow.To) error {
	_ = f.SetReadDeadline(time.Now().Add(silence))
	defer f.within(ctx)()
	f.size, f.log.given = 0, 0
	continued := f.log.Read > 0
	for f.log.given < pageRows && f.size < pageMemory {
		if continued && f.log.Read == 0 {
			break // The page ends with the transaction that it has completed, so that a checkpoint can follow.
		}
		if err := f.rereadXA(ctx); err != nil {
			return f.log.failure("reading an XA transaction from the binlog again", err)
		}
		n, err := f.log.inner(to) // of what was received last
		f.size += n
		if err != nil {
			return f.log.failure(fmt.Sprintf("reading the binlog after %v", f.log.now()), err)
		}
		if n > 0 {
			continue
		}
		if f.size > 0 && !f.soon(gather) {
			break
		}
		if ctx.Err() != nil {
			break // soon has set another deadline than that of the end
		}
		n, err = f.nextEvent(to)
		f.size += n
		if err != nil {
			return f.log.failure(fmt.Sprintf("reading the binlog after %v", f.log.now()), err)
		}
	}
	return cmp.Or(context.Cause(ctx), f.log.adoptCatalog())
}

// nextEvent receives and handles one event, and returns its size.
func (f *following) nextEvent(to dbrow.To) (int, error) {
	b, err := f.answer()
	if err == nil && isEnd(b) {
		err = io.ErrUnexpectedEOF // The server is shutting down.
	}
	if err != nil {
		return 0, lost(err)
	}
	return len(b), f.log.event(b[1:], to)
}

// lost tells of errors that the log is gone, or was never the job's.
func lost(err error) error {
	// MySQL has one code for a missing binlog and for a second reader with the same server id, so only the text tells.
	if my, ok := errors.AsType[*gomysql.MyError](err); ok && my.Code == 1236 && !strings.Contains(my.Message, "same server") {
		return gapped("the server reports: " + my.Message)
	}
	return err
}

func (f *following) Close() error {
	f.log.packed.close()
	if f.second != nil {
		return errors.Join(f.second.Close(), f.feed.Close())
	}
	return f.feed.Close()
}

// logSource is the second phase of a source of changes.
type logSource[T any] struct {
	*source
	read table.Version // where it begins
}

func (s *logSource[T]) Info() operator.SourceInfo { return s.info() }

func (s *logSource[T]) Enumerator() (operator.Enumerator, error) {
	at, err := placeOf(s.read)
	if err != nil {
		return nil, err
	}
	return connector.Source[flow.Change[T], place]{Kind: "mysql", Open: s.open(nil, nil), Endless: true, List: func(context.Context) ([]connector.Split[place], error) {
		return []connector.Split[place]{{ID: "log", At: at}}, nil
	}}.Enumerator()
}

type openBinlog[T any] = func(context.Context, connector.Split[place]) (connector.Stream[flow.Change[T], place], error)

func (s *logSource[T]) open(gate *dbrow.Gate, log *slog.Logger) openBinlog[T] {
	return func(ctx context.Context, from connector.Split[place]) (connector.Stream[flow.Change[T], place], error) {
		f, err := s.follow(ctx, from.At, log)
		return &logStream[T]{f, gate}, err
	}
}

func (s *logSource[T]) Reader(ctx *operator.ReaderContext) (operator.Reader[flow.Change[T]], error) {
	gate := dbrow.NewGate()
	r, err := connector.Source[flow.Change[T], place]{Kind: "mysql", Err: s.err, Open: s.open(gate, ctx.Log), Endless: true, Transactional: true,
		Committed: func(context.Context, []connector.Split[place]) error { gate.Open(); return nil }}.Reader(ctx)
	if err != nil {
		return nil, err
	}
	return dbrow.Together(r), nil
}

type logStream[T any] struct {
	*following
	gate *dbrow.Gate
}

func (s *logStream[T]) Next(ctx context.Context, page *connector.Page[flow.Change[T], place]) error {
	if s.log.Behind {
		if err := s.gate.Wait(ctx); err != nil {
			return err
		}
		s.log.Behind = false
	}
	s.log.progress.BeginPage()
	err := s.read(ctx, &dbrow.Changes[T, place]{Page: page})
	s.log.progress.EndPage(s.log.time, len(page.Values))
	page.Next = s.log.now()
	page.Bytes = s.size
	page.InTransaction = s.log.Read > 0
	return err
}
