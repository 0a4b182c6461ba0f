package mysql

import (
	"cmp"
	"context"
	"errors"

	"github.com/vmihailenco/msgpack/v5"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/internal/dbrow"
	"github.com/weirflow/weir/connector/internal/replica"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/operator"
)

// Database is the source of a replication of the tables of a server; see package replicate. It reads all of them over one
// binlog connection. A pattern without a database refers to that of the URL. [SkipAlter] does not apply, because the source
// reads a table again after such a statement.
func Database(url string, opts ...SourceOption) connector.DatabaseSource {
	return newDatabase(url, opts, false)
}

func readDatabase(d *connector.Definition) (connector.DatabaseSource, error) {
	r := d.Reader()
	opts, _ := sourceOptions(r)
	d.Option("shared-source") // A catalog may have it.
	url, err := dbrow.URLOf(d)
	return newDatabase(url, opts, true), cmp.Or(r.Err(), err)
}

func newDatabase(url string, opts []SourceOption, sql bool) *replica.Source {
	s := newSource(url, false).with(opts)
	s.sqlDatabase = sql
	if s.skipAlter {
		s.reject(errors.New("a replication reads a table again after ALTER TABLE: remove " + s.option(skipAlterOption)))
	}
	if s.err != nil {
		return &replica.Source{Err: s.err}
	}
	return &replica.Source{Info: operator.SourceInfo{Kind: "mysql", Attrs: []graph.Attr{{Key: "database", Value: s.address + "/" + s.database}}},
		DefaultSchema: s.database, All: "*", SkipTruncate: s.skipTruncate, Start: s.startDatabase, Open: s.openDatabase,
		Inspect: func(ctx context.Context, t *replica.Tracker) error {
			_, err := s.inspect(ctx, t)
			return err
		}}
}

// startDatabase validates the server and the tables, and returns the end of the binlog.
func (s *source) startDatabase(ctx context.Context, t *replica.Tracker) ([]byte, error) {
	at, err := s.inspect(ctx, t)
	if err == nil {
		err = t.Verify()
	}
	if err != nil {
		return nil, s.failure("starting the replication", err)
	}
	return msgpack.Marshal(&databasePlace{Log: at})
}

func (s *source) inspect(ctx context.Context, t *replica.Tracker) (at place, _ error) {
	c, err := s.connect(ctx)
	if err != nil {
		return at, err
	}
	defer c.Close()
	if s, err = s.identify(ctx, c); err != nil {
		return at, err
	}
	if err := s.about.check(); err != nil {
		return at, err
	}
	for attempt := 1; ; attempt++ {
		now, err := s.readDatabase(ctx, c, t)
		if err != nil {
			return at, err
		}
		for _, found := range now.sorted() {
			if _, err := t.Define(newReplicatedTable(found).define(found, now)); err != nil {
				return at, err
			}
		}
		if attempt == listAttempts || t.Verify() == nil {
			return now.after, nil
		}
	}
}

// listAttempts is how often a new job looks for its tables. The server's list may omit a table that is being renamed or rebuilt.
const listAttempts = 3

// databasePlace is the position of a replication.
type databasePlace struct {
	Log place `msgpack:"log"`
	// Tables has each [replicatedTable]; see [replica.Tracker.EncodeTables].
	Tables string `msgpack:"tables,omitempty"`
}
