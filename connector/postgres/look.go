package postgres

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgtype"

	"github.com/weirflow/weir/flow"
)

// catalogue is what it says of a table.
type catalogue struct {
	Schema, Name string
	Kind         string // relkind: r a table, p a partitioned one, v a view
	Identity     string // relreplident: d the primary key, i an index, f all columns, n nothing
	Keyed        bool   // there is a key that the log has
	Looked       int64  // the server's time when it was asked, in microseconds since 1970
	columns      []sourceColumn
}

// resolve is the source with its tables as the server has them now.
func (s *source) resolve(ctx context.Context, conn *pgx.Conn) (*source, error) {
	found := *s
	found.tables = make([]*sourceTable, len(s.tables))
	for i, t := range s.tables {
		c, err := t.look(ctx, conn)
		if err != nil {
			return s, err
		}
		if found.tables[i], err = t.fit(c, !s.bounded); err != nil {
			return s, err
		}
	}
	found.alignFormats()
	return &found, nil
}

// look asks for a table.
func (t *sourceTable) look(ctx context.Context, conn *pgx.Conn) (*catalogue, error) {
	rows, _ := conn.Query(ctx, `SELECT n.nspname::text AS schema, c.relname::text AS name, c.relkind::text AS kind, c.relreplident::text AS identity,
			EXISTS (SELECT FROM pg_index WHERE indrelid = c.oid AND (c.relreplident = 'd' AND indisprimary OR c.relreplident = 'i' AND indisreplident)) AS keyed,
			(extract(epoch FROM clock_timestamp()) * 1000000)::bigint AS looked
		FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace WHERE c.oid = to_regclass($1)`, quoted(t.name)) // its error is that of rows, too
	found, err := pgx.CollectRows(rows, pgx.RowToStructByNameLax[catalogue])
	if err != nil {
		return nil, err
	}
	if len(found) == 0 {
		return nil, userFailure("table %s does not exist; create it first, or correct the name", quoted(t.name))
	}
	c := &found[0]
	c.columns, err = sourceColumns(ctx, conn, t.name)
	return c, err
}

// try reads no row of the table, and so finds out whether the user may. A policy that hides rows is refused where the log has them.
func (t *sourceTable) try(ctx context.Context, conn *pgx.Conn, followed bool) error {
	security := "on"
	if followed {
		security = "off"
	}
	if _, err := conn.Exec(ctx, "SET row_security = "+security); err != nil {
		return err
	}
	if _, err := conn.Exec(ctx, "SELECT "+t.selected()+" FROM "+quoted(t.name)+" LIMIT 0"); err != nil {
		return fmt.Errorf("reading table %s: %w", quoted(t.name), err)
	}
	return nil
}

// fit is the table with where its columns go, or says why they can't. followed is for tables whose log is read.
func (t *sourceTable) fit(c *catalogue, followed bool) (*sourceTable, error) {
	found := *t
	t = &found
	t.catalogue, t.name, t.there = *c, pgx.Identifier{c.Schema, c.Name}, map[string]bool{}
	if t.whole && c.Identity != "f" {
		return nil, t.notWhole()
	}
	for _, col := range c.columns {
		t.there[col.Name] = true
	}
	types := pgtype.NewMap()
	t.reads = make([]*reading, len(t.Fields))
	for i, f := range t.Fields {
		at := slices.IndexFunc(c.columns, func(col sourceColumn) bool { return col.Name == f.Column })
		if at < 0 {
			return nil, userFailure("table %s has no column %q for a field of %s; correct the tag `pg:\"column\"`, or exclude the field with `pg:\"-\"`", quoted(t.name), f.Column, t.Row)
		}
		col := c.columns[at]
		r, err := readingOf(&t.Table, f, col, types)
		if err != nil {
			return nil, userFailure("column %q of table %s: %w", f.Column, quoted(t.name), err)
		}
		switch {
		case !followed:
		case col.Made:
			return nil, t.generated(col)
		case col.Apart && c.Identity != "f" && r.sent == 0:
			return nil, userFailure("an update of table %s that does not change column %q may omit its value (TOAST): run ALTER TABLE %[1]s REPLICA IDENTITY FULL, "+
				"make the field a postgres.Maybe, or exclude it with `pg:\"-\"`", quoted(t.name), f.Column)
		}
		t.reads[i] = &r
	}
	switch {
	case !followed:
	case c.Kind != "r" && c.Kind != "p":
		return nil, userFailure("%s is not a table, so its changes cannot be captured; use postgres.Table to read its current contents", quoted(t.name))
	case c.Identity != "f" && !c.Keyed:
		return nil, userFailure("table %s has no primary key, so the WAL does not identify updated or deleted rows: add a primary key, or run ALTER TABLE %[1]s REPLICA IDENTITY FULL", quoted(t.name))
	}
	return t, nil
}

func userFailure(format string, args ...any) error {
	return &flow.Failure{Domain: flow.DomainUser, Cause: fmt.Errorf("postgres: "+format, args...)}
}

// checkServer refuses a server that keeps no log that can be read.
func checkServer(version int, level string) error {
	switch {
	case version < 140000:
		return userFailure("the server is PostgreSQL %d, but change data capture requires version 14 or later; postgres.Table works with any version", version/10000)
	case level != "logical":
		return userFailure("the server's wal_level is %s, but change data capture requires logical: run ALTER SYSTEM SET wal_level = logical, and restart the server "+
			"(managed services have a setting for this, such as rds.logical_replication)", level)
	}
	return nil
}

// publish makes sure that there is a publication with the tables.
func (s *source) publish(ctx context.Context, conn *pgx.Conn) error {
	var there, root, whole, partitioned bool
	name := quoted(pgx.Identifier{s.publication})
	err := conn.QueryRow(ctx, `SELECT pubviaroot, pubinsert AND pubupdate AND pubdelete AND (pubtruncate OR $2) FROM pg_publication WHERE pubname = $1`,
		s.publication, s.skipTruncate).Scan(&root, &whole)
	if there = err == nil; err != nil && !errors.Is(err, pgx.ErrNoRows) {
		return err
	}
	names := make([]string, len(s.tables))
	for i, t := range s.tables {
		names[i] = quoted(t.name)
		partitioned = partitioned || t.Kind == "p"
	}
	if !there {
		make := "CREATE PUBLICATION " + name + " FOR TABLE " + strings.Join(names, ", ") + " WITH (publish_via_partition_root = true)"
		_, err := conn.Exec(ctx, make)
		if pg, ok := errors.AsType[*pgconn.PgError](err); ok && pg.Code == "42501" {
			return userFailure("the user is not allowed to create a publication for the tables: have their owner run %s; and grant the user SELECT on them: %w", make, err)
		}
		return err
	}
	if !whole || partitioned && !root {
		return userFailure("publication %s omits some changes: it needs publish = 'insert, update, delete, truncate' and, for partitioned tables, publish_via_partition_root = true", name)
	}
	for i, t := range s.tables {
		var in, filtered, narrowed bool
		columns := make([]string, len(t.Fields))
		for i, f := range t.Fields {
			columns[i] = f.Column
		}
		// Servers before version 15 filter nothing, and lack the last two columns.
		err := conn.QueryRow(ctx, `SELECT count(*) > 0, coalesce(bool_or(to_jsonb(p)->>'rowfilter' IS NOT NULL), false), coalesce(bool_or(NOT to_jsonb(p)->'attnames' ?& $4), false)
			FROM pg_publication_tables p WHERE pubname = $1 AND schemaname = $2 AND tablename = $3`, s.publication, t.name[0], t.name[1], columns).Scan(&in, &filtered, &narrowed)
		if err != nil {
			return err
		}
		if !in {
			return userFailure("publication %s does not include table %s; run ALTER PUBLICATION %[1]s ADD TABLE %[2]s before the job starts, or name another publication with postgres.Publication", name, names[i])
		}
		if filtered {
			return userFailure("publication %s filters out rows of table %s that the snapshot would include; remove its row filter (WHERE)", name, names[i])
		}
		if narrowed {
			return userFailure("publication %s omits columns of table %s for which the program has fields; remove its column list, or remove the fields", name, names[i])
		}
	}
	return nil
}

// sourceAdvice says what to do about an error of the server that a source gets.
func sourceAdvice(pg *pgconn.PgError) string {
	switch pg.Code {
	case "42501":
		return "the user lacks a privilege: it needs SELECT on the tables and, to capture changes, REPLICATION (ALTER ROLE … REPLICATION)"
	case "53400":
		return "all replication slots of the server are in use: drop the inactive ones (see pg_replication_slots), or raise max_replication_slots"
	case "53300":
		return "the server has reached its connection limit: raise max_connections or max_wal_senders"
	case "55006":
		return "the replication slot is in use; each job needs its own slot, see postgres.Slot"
	case "42P01":
		return "the table does not exist; create it first, or correct the name"
	case "28000", "28P01":
		return "the user or the password is wrong, or the server does not accept connections from this host"
	}
	return ""
}
