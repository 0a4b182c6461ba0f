package postgres

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/internal/dbrow"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
)

// copying is a piece that is being read.
type copying struct {
	*source
	*feed
	at    piece
	table *sourceTable
	texts dbrow.Texts
	skip  int64       // rows that were read before
	size  int         // of the page, in bytes
	first bool        // the next message begins with the header of COPY
	done  func(*feed) // takes the connection back
}

// shared is what a subtask has of the snapshot, for one piece after the other.
type shared struct {
	sync.Mutex
	idle []*feed // connections that have taken it up
	of   string
	rest *time.Timer
	// source has the tables as the server has them.
	source *source
}

// look asks the server for the tables, once.
func (c *shared) look(ctx context.Context, s *source) (*source, error) {
	c.Lock()
	defer c.Unlock()
	if c.source != nil {
		return c.source, nil
	}
	conn, err := s.connect(ctx, "source")
	if err != nil {
		return nil, err
	}
	defer hangUp(conn)
	found, err := s.resolve(ctx, conn)
	if err != nil {
		return nil, s.failure("inspecting the tables", err)
	}
	c.source = found
	return found, nil
}

func (c *shared) take(snapshot string) *feed {
	c.Lock()
	defer c.Unlock()
	if c.of != snapshot || len(c.idle) == 0 {
		return nil
	}
	f := c.idle[len(c.idle)-1]
	c.idle = c.idle[:len(c.idle)-1]
	return f
}

func (c *shared) put(snapshot string, f *feed) {
	c.Lock()
	defer c.Unlock()
	c.of = snapshot
	c.idle = append(c.idle, f)
	// While one holds the snapshot, the server can't clean up what was deleted since.
	if c.rest == nil {
		c.rest = time.AfterFunc(restsFor, c.close)
	} else {
		c.rest.Reset(restsFor)
	}
}

// restsFor is how long a connection may wait for another piece.
const restsFor = 2 * time.Second

func (c *shared) close() {
	c.Lock()
	defer c.Unlock()
	for _, f := range c.idle {
		_ = f.close()
	}
	c.idle = nil
}

// copy begins to read a piece.
func (s *source) copy(ctx context.Context, at piece, shared *shared) (*copying, error) {
	s, err := shared.look(ctx, s)
	if err != nil {
		return nil, err
	}
	t := s.tables[at.Table]
	if at.Read > 0 && (at.To == 0 || s.pushdown.Filters()) { // With a filter, the server may choose another plan.
		return nil, connector.Lost(&flow.Failure{Domain: flow.DomainExternal, Retryable: true, Cause: fmt.Errorf("the connection was lost while %s was being read, "+
			"and its rows may be returned in a different order next time", at.Of)})
	}
	c := &copying{source: s, at: at, table: t, skip: at.Read, done: func(f *feed) { shared.put(at.Snapshot, f) }}
	first := ""
	if c.feed = shared.take(at.Snapshot); c.feed == nil {
		if c.feed, err = s.dial(ctx, ""); err != nil {
			return nil, err
		}
		// synchronize_seqscans starts a scan in the middle of a large table, and elsewhere when it is repeated.
		set := disableTimeouts(true) + "; SET LOCAL synchronize_seqscans = off; " + readerLockTimeout
		if !s.bounded {
			set += "SET LOCAL row_security = off; " // A policy must cause an error, because it does not filter the WAL.
		}
		if at.LockAll {
			first = s.lockStatements()
		}
		begin := "BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY; SET TRANSACTION SNAPSHOT '" + at.Snapshot + "'; "
		if _, err := c.do(ctx, begin+set+s.textSettings("LOCAL")); err != nil {
			err = s.failure("importing the snapshot", err)
			if pg, ok := errors.AsType[*pgconn.PgError](err); ok && (pg.Code == "22023" || pg.Code == "42704") { // it went with the connection that had it
				err = connector.Lost(&flow.Failure{Domain: flow.DomainExternal, Retryable: true, Cause: err})
			}
			return nil, errors.Join(err, c.feed.close())
		}
	}
	if err := c.lock(ctx, first); err != nil {
		return nil, errors.Join(err, c.feed.close())
	}
	from, pages := at.relation(), ""
	if at.To > 0 {
		pages = fmt.Sprintf("ctid >= '(%d,0)' AND ctid < '(%d,0)'", at.From, at.To)
	}
	q := statement{table: t, utf8: c.ParameterStatus("server_encoding") == "UTF8"}
	sql := "SELECT " + t.selected() + " FROM " + from + s.pushdown.Clauses(pages, q.translate)
	if c.first = len(q.parameters) == 0; c.first {
		err = c.start(ctx, "COPY ("+sql+") TO STDOUT (FORMAT binary)")
	} else { // COPY takes no parameters.
		err = c.query(ctx, sql, q.parameters)
	}
	if err != nil {
		return nil, errors.Join(s.failure("reading "+at.Of, err), c.feed.close())
	}
	return c, nil
}

// pageRows is how many rows are handed on at once, and pageMemory of how many bytes: one row may be larger.
const (
	pageRows   = 2048
	pageMemory = 4 << 20
)

// read adds rows, and reports whether there are no more.
func (c *copying) read(ctx context.Context, to dbrow.To) (done bool, err error) {
	defer c.within(ctx)()
	c.size = 0
	for n := 0; n == 0 || n < pageRows && c.size < pageMemory; {
		b, err := c.receive()
		c.size += len(b)
		if errors.Is(err, io.EOF) {
			c.done(c.feed)
			c.feed = nil
			return true, nil
		}
		if err != nil {
			return false, c.failure("reading "+c.at.Of, err)
		}
		if c.first {
			// The signature, flags, and the length of an extension.
			b = b[len(copyHeader)+int(binary.BigEndian.Uint32(b[len(copyHeader)-4:])):]
			c.first = false
		}
		if len(b) < 2 || int16(binary.BigEndian.Uint16(b)) < 0 {
			continue // the end's mark
		}
		if c.skip > 0 {
			c.skip--
			continue
		}
		n++
		c.at.Read++
		if err := c.row(b[2:], to); err != nil {
			to.Refuse(operator.BadRecord{Where: fmt.Sprintf("table %s, row %d after page %d", c.at.Of, c.at.Read, c.at.From), Raw: slices.Clone(b[:min(len(b), operator.MaxBadRaw)]), Reason: err.Error(), Time: c.at.Time})
			continue
		}
		to.Add(flow.Inserted, c.at.Time)
	}
	return false, nil
}

// row reads the fields of a row: each has its length before it, -1 for NULL.
func (c *copying) row(b []byte, to dbrow.To) error {
	record := to.Next()
	p := c.table.In(record)
	for _, r := range c.table.reads {
		n := int(int32(binary.BigEndian.Uint32(b)))
		b = b[4:]
		var v []byte
		if n >= 0 {
			v, b = b[:n:n], b[n:]
		}
		if err := r.put(record, p, v, r.binary == nil, &c.texts); err != nil {
			return err
		}
	}
	return nil
}

func (c *copying) Close() error {
	if c.feed == nil {
		return nil
	}
	return c.feed.close()
}
