package postgres

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/internal/cdc"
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
		if _, err := c.do(ctx, importSnapshot(at.Snapshot)+set+s.textSettings("LOCAL")); err != nil {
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
	if err := c.selectRows(ctx, s.pushdown); err != nil {
		return nil, errors.Join(s.failure("reading "+at.Of, err), c.feed.close())
	}
	return c, nil
}

// selectRows sends the query for the rows of the piece.
func (c *copying) selectRows(ctx context.Context, where *dbrow.Pushdown) error {
	q := statement{table: c.table, utf8: c.ParameterStatus("server_encoding") == "UTF8"}
	sql := "SELECT " + c.table.selected() + " FROM " + c.at.relation() + where.Clauses(c.at.pages(), q.translate)
	return c.query(ctx, sql, q.parameters, true)
}

// Read implements [cdc.Piece].
func (c *copying) Read(ctx context.Context, to dbrow.To) (done bool, err error) {
	defer c.within(ctx)()
	c.size = 0
	where := func() string { return fmt.Sprintf("table %s, row %d after page %d", c.at.Of, c.at.Read, c.at.From) }
	for end := c.at.Read + cdc.PageRows; c.at.Read < end && c.size < cdc.PageBytes; {
		switch row, err := c.nextRow(); {
		case errors.Is(err, io.EOF):
			c.done(c.feed)
			c.feed = nil
			return true, nil
		case err != nil:
			return false, c.failure("reading "+c.at.Of, err)
		case c.skip > 0:
			c.skip--
		default:
			c.at.Read++
			c.size += c.table.add(row, c.at.Time, to, &c.texts, where)
		}
	}
	return false, nil
}

func (c *copying) Position() (piece, int, int64) { return c.at, c.size, c.at.Estimate }

// add adds a row of a snapshot, or rejects it, and returns its size.
func (t *sourceTable) add(row [][]byte, at flow.Time, to dbrow.To, texts *dbrow.Texts, where func() string) (size int) {
	record := to.Next()
	p := t.In(record)
	for i, r := range t.reads {
		size += 4 + len(row[i])
		if err := r.put(record, p, row[i], r.binary == nil, texts); err != nil {
			raw := bytes.Join(row, []byte{'\t'})
			to.Refuse(operator.BadRecord{Where: where(), Raw: raw[:min(len(raw), operator.MaxBadRaw)], Reason: err.Error(), Time: at})
			return size + len(raw)
		}
	}
	to.Add(flow.Inserted, at)
	return size
}

func (c *copying) Close() error {
	if c.feed == nil {
		return nil
	}
	return c.feed.close()
}
