package postgres

import (
	"cmp"
	"context"
	"fmt"

	"github.com/jackc/pglogrepl"
	"github.com/vmihailenco/msgpack/v5"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/internal/dbrow"
	"github.com/weirflow/weir/connector/internal/replica"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/operator/discovery"
)

// dialect is that of the definitions which a PostgreSQL source yields.
const dialect = "postgres"

// Database is the source of a replication of the tables of a database; see package replicate. It reads all of them through
// one replication slot. The default replica identity is enough for a table with a primary key.
//
// The source adds the tables to its publication, unless [Publication] names another than the default. [SkipAlter] does not
// apply, because the source reads a table again after such an operation.
func Database(url string, opts ...SourceOption) connector.DatabaseSource {
	return newDatabase(url, opts, false)
}

func readDatabase(d *connector.Definition) (connector.DatabaseSource, error) {
	r := d.Reader()
	opts, _ := sourceOptions(r)
	url, err := dbrow.URLOf(d)
	return newDatabase(url, opts, true), cmp.Or(r.Err(), err)
}

func newDatabase(url string, opts []SourceOption, sql bool) *replica.Source {
	s := newSource(url, false)
	s.sqlDatabase = sql
	for _, o := range opts {
		o.source(s)
	}
	if s.skipAlter {
		s.reject("a replication reads a table again after ALTER TABLE: remove %s", s.optionName("postgres.SkipAlter", "'skip-alter'"))
	}
	if s.loading.Incremental {
		s.reject("the snapshots of a replication are always incremental: remove %s from its source",
			s.optionName("postgres.IncrementalSnapshot", "'scan.incremental.snapshot.enabled'"))
	}
	if s.err != nil {
		return &replica.Source{Err: s.err}
	}
	s.slot = cmp.Or(s.slot, slotOf(s.config.Database))
	s.publication = cmp.Or(s.publication, s.slot)
	attrs := []graph.Attr{{Key: "database", Value: fmt.Sprintf("%s:%d/%s", s.config.Host, s.config.Port, s.config.Database)},
		{Key: "slot", Value: s.slot}}
	return &replica.Source{Info: operator.SourceInfo{Kind: "postgres", Attrs: attrs}, DefaultSchema: "public", All: "*.*",
		SkipTruncate: s.skipTruncate, Start: s.startDatabase, Inspect: s.inspectDatabase, Open: s.openDatabase, Retention: s.retention}
}

// startDatabase validates and publishes the tables, and then creates the slot.
func (s *source) startDatabase(ctx context.Context, t *replica.Tracker) ([]byte, error) {
	c := s.newDatabaseCatalog(place{}, t, nil)
	defer c.close()
	at, err := c.start(ctx)
	if err != nil {
		return nil, s.failure("starting the replication", err)
	}
	return c.position(at)
}

func (s *source) inspectDatabase(ctx context.Context, t *replica.Tracker) (err error) {
	c := s.newDatabaseCatalog(place{}, t, nil)
	defer c.close()
	if err = c.begin(ctx); err == nil {
		_, err = c.defineAll(ctx)
	}
	if err != nil {
		return s.failure("checking the tables", err)
	}
	return nil
}

// begin connects a new job, and checks the server.
func (c *databaseCatalog) begin(ctx context.Context) error {
	c.starting = true
	if err := c.connect(ctx); err != nil {
		return err
	}
	return c.source.checkCapture(ctx, c.conn, c.log)
}

func (c *databaseCatalog) start(ctx context.Context) (at place, err error) {
	s, job := c.source, discovery.From(ctx)
	if err := c.begin(ctx); err != nil {
		return at, err
	}
	slots := &capture{source: s, origin: s, job: job}
	err = slots.claimSlot(ctx, c.conn, func() error {
		defer s.reportWait(ctx, job.Log, c.conn.PgConn().PID(), "publish the tables")()
		for c.states == "" { // A check that publishes tables asks for another.
			if err := c.check(ctx); err != nil {
				return err
			}
		}
		return s.recordOwner(ctx, c.conn, job.Job)
	})
	if err != nil {
		return at, err
	}
	var text string
	err = slots.withFreeSlots(ctx, c.conn, 1, func() error {
		defer slots.reportSlotWait(ctx, c.conn.PgConn())()
		return c.conn.QueryRow(ctx, "SELECT lsn::text FROM pg_create_logical_replication_slot($1, 'pgoutput')", s.slot).Scan(&text)
	})
	if err != nil {
		return at, err
	}
	lsn, err := pglogrepl.ParseLSN(text)
	s.createdAt.Store(uint64(lsn))
	for _, t := range c.tables { // The slot has waited for the open transactions.
		t.Barrier = 0
		t.Changed = 0
	}
	return place{LSN: uint64(lsn), System: slots.start.System}, err
}

// position encodes a position with the present state of the tables.
func (c *databaseCatalog) position(at place) ([]byte, error) {
	var err error
	if at.Tables, err = c.encode(); err != nil {
		return nil, err
	}
	at.Checked = c.xmin
	return msgpack.Marshal(&at)
}
