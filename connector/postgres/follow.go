package postgres

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/jackc/pglogrepl"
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

// following is the log in reading.
type following struct {
	*source
	*feed
	*decoder
	committed *committed
	log       *slog.Logger
	told      time.Time // when people were told last that the log becomes long
	writes    sync.Mutex
	size      int // of the page, in bytes
	work      sync.WaitGroup
	end       context.CancelFunc
}

// follow begins to read the log behind a place.
func (s *source) follow(ctx context.Context, from place, c *committed, log *slog.Logger) (*following, error) {
	conn, err := s.connect(ctx, "source")
	if err != nil {
		return nil, err
	}
	defer hangUp(conn)
	found, err := s.lookSlot(ctx, conn)
	if err != nil {
		return nil, s.failure("looking up the replication slot", err)
	}
	if err := found.goesOn(s.slot, from); err != nil {
		return nil, err
	}
	types, err := typesSent(ctx, conn)
	if err != nil {
		return nil, s.failure("looking up the column types", err)
	}
	if s, err = s.resolve(ctx, conn); err != nil {
		return nil, s.failure("inspecting the tables", err)
	}
	f := &following{source: s, decoder: newDecoder(from, s.tables, types), committed: c, log: log}
	if f.feed, err = s.dial(ctx, "database"); err != nil {
		return nil, err
	}
	if f.text, err = s.streamFormat(ctx, f.feed); err != nil {
		return nil, errors.Join(s.failure("reading the WAL", err), f.feed.close())
	}
	err = f.start(ctx, fmt.Sprintf("START_REPLICATION SLOT %s LOGICAL %s (proto_version '1', publication_names '%s', binary '%t')",
		s.slot, pglogrepl.LSN(from.LSN), strings.ReplaceAll(quoted([]string{s.publication}), "'", "''"), !f.text))
	if err != nil {
		return nil, errors.Join(s.failure("reading the WAL", err), f.feed.close())
	}
	c.lsn.CompareAndSwap(0, from.LSN)
	beat, end := context.WithCancel(context.WithoutCancel(ctx))
	f.end = end
	f.work.Go(func() { f.beat(beat) })
	return f, nil
}

// status is how often the server hears of the job. It ends a connection from which it has heard nothing for a minute (wal_sender_timeout).
const status = 10 * time.Second

// beat tells the server how far the job has come, also while nobody reads.
func (f *following) beat(ctx context.Context) {
	tick := time.NewTicker(status)
	defer tick.Stop()
	looked := time.Now()
	for {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
		// It answers with the end of its log, which is how far the source has come if nothing was for it.
		if err := f.confirm(true); err != nil {
			return // Next fails too
		}
		if time.Since(looked) >= patrol {
			looked = time.Now()
			f.patrol(ctx)
		}
	}
}

func (f *following) confirm(ask bool) error {
	f.writes.Lock()
	defer f.writes.Unlock()
	at := pglogrepl.LSN(f.committed.lsn.Load())
	return pglogrepl.SendStandbyStatusUpdate(context.Background(), f.PgConn, pglogrepl.StandbyStatusUpdate{WALWritePosition: at, ReplyRequested: ask})
}

// patrol tells people when the slot holds back much of the server's disk.
func (f *following) patrol(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, connectWait)
	defer cancel()
	conn, err := f.connect(ctx, "source")
	if err != nil {
		return
	}
	defer hangUp(conn)
	found, err := f.lookSlot(ctx, conn)
	if err != nil {
		return
	}
	if text := found.warning(f.slot, pglogrepl.LSN(f.committed.lsn.Load())); text != "" && time.Since(f.told) > 10*patrol {
		f.told = time.Now()
		f.log.Warn("postgres: " + text)
	}
}

// read adds changes: those that there are, once there is one.
func (f *following) read(ctx context.Context, to dbrow.To) error {
	if f.at.Behind {
		if err := f.committed.Wait(ctx); err != nil {
			return err
		}
		f.at.Behind = false
	}
	_ = f.Conn().SetReadDeadline(time.Now().Add(silence))
	defer f.within(ctx)()
	from, last := f.at, false
	f.size, f.given = 0, 0
	for f.given == 0 || f.given < pageRows && f.size < pageMemory {
		if f.at != from && !last && f.waits() {
			// The server sends each change by itself, and a page of one would cost more than what is in it.
			last = true
			_ = f.Conn().SetReadDeadline(time.Now().Add(gather))
		}
		b, err := f.receive()
		if last && pgconn.Timeout(err) {
			break
		}
		if err != nil {
			return f.failure("reading the WAL", f.noteFormat(err))
		}
		f.size += len(b)
		switch {
		case len(b) >= 25 && b[0] == pglogrepl.XLogDataByteID:
			if err := f.message(b[25:], to); err != nil {
				return f.failure("reading the WAL after LSN "+pglogrepl.LSN(f.at.LSN).String(), f.noteFormat(err))
			}
		case len(b) >= 18 && b[0] == pglogrepl.PrimaryKeepaliveMessageByteID:
			if end := binary.BigEndian.Uint64(b[1:]); !f.open && end > f.at.LSN {
				f.at.LSN = end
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

// silence is how long nothing may come from a server that is asked to answer every few seconds: see beat.
const silence = 2 * time.Minute

// gather is how long a change may wait for others.
const gather = 2 * time.Millisecond

func (f *following) Close() error {
	f.end()
	_ = f.Conn().SetDeadline(time.Unix(1, 0)) // ends what is being written
	f.work.Wait()
	return f.feed.close()
}

// logSource is the second phase of a source of changes.
type logSource[T any] struct {
	*source
	read table.Version // where it begins
}

func (s *logSource[T]) Enumerator() (operator.Enumerator, error) {
	at, err := pglogrepl.ParseLSN(s.read.After[""])
	if err != nil {
		return nil, err
	}
	return connector.Source[flow.Change[T], place]{Kind: "postgres", Open: s.open(nil, nil), Endless: true, List: func(context.Context) ([]connector.Split[place], error) {
		return []connector.Split[place]{{ID: "log", At: place{LSN: uint64(at), Behind: true, System: s.read.ID}}}, nil
	}}.Enumerator()
}

func (s *logSource[T]) Info() operator.SourceInfo { return s.info() }

func (s *logSource[T]) open(c *committed, log *slog.Logger) func(context.Context, connector.Split[place]) (connector.Stream[flow.Change[T], place], error) {
	return func(ctx context.Context, from connector.Split[place]) (connector.Stream[flow.Change[T], place], error) {
		f, err := s.follow(ctx, from.At, c, log)
		return &logStream[T]{f}, err
	}
}

func (s *logSource[T]) Reader(ctx *operator.ReaderContext) (operator.Reader[flow.Change[T]], error) {
	c := &committed{Gate: dbrow.NewGate()}
	r, err := connector.Source[flow.Change[T], place]{Kind: "postgres", Err: s.err, Open: s.open(c, ctx.Log), Endless: true, Transactional: true,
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
	err := s.read(ctx, &dbrow.Changes[T, place]{Page: page})
	page.Next, page.Bytes, page.InTransaction = s.at, s.size, s.at.Read > 0
	return err
}
