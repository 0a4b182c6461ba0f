package postgres

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgtype"

	"github.com/weirflow/weir/flow"
)

// resolve returns a copy of the source with the present descriptions of its tables.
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
		if c.Deferrable && (!t.whole || len(s.reusedKey) > 0) {
			found.tables[i].deferrableKey = c.Primary
		}
	}
	found.alignFormats()
	return &found, nil
}

// resolveReadable is like resolve, and also checks that the user may read the tables.
func (s *source) resolveReadable(ctx context.Context, conn *pgx.Conn) (*source, error) {
	s, err := s.resolve(ctx, conn)
	for _, t := range s.tables {
		if err == nil {
			err = t.try(ctx, conn, !s.bounded)
		}
	}
	return s, err
}

// find returns the table's definition, if it exists. It goes by the OID if that is known.
func (t *sourceTable) find(ctx context.Context, conn *pgx.Conn) ([]*tableDefinition, error) {
	return readDefinitions(ctx, conn, "c.oid = coalesce(nullif($2::int8, 0)::oid, to_regclass($1)::oid)", quoted(t.name), t.OID)
}

// look returns the table's definition with its columns.
func (t *sourceTable) look(ctx context.Context, conn *pgx.Conn) (*tableDefinition, error) {
	found, err := t.find(ctx, conn)
	if err != nil {
		return nil, err
	}
	if len(found) == 0 {
		return nil, userFailure("table %s does not exist; create it first, or correct the name", quoted(t.name))
	}
	return found[0], readColumns(ctx, conn, found, true)
}

// try reads no row of the table, and so finds out whether the user may. A policy that hides rows is rejected where the log has them.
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
func (t *sourceTable) fit(c *tableDefinition, followed bool) (*sourceTable, error) {
	found := *t
	t = &found
	t.tableDefinition = *c
	t.name = pgx.Identifier{c.Schema, c.Name}
	switch {
	case !followed:
	case c.Kind != "r" && c.Kind != "p":
		once := "postgres.Table"
		if t.SQL() {
			once = "connector = 'postgres'"
		}
		return nil, userFailure("%s is not a table, so its changes cannot be captured; use %s to read its current contents", quoted(t.name), once)
	case t.whole && c.Identity != "f":
		return nil, userFailure("table %s does not log the whole old row of an update or a deletion, which SQL needs to retract it: "+
			"run ALTER TABLE %[1]s REPLICA IDENTITY FULL", quoted(t.name))
	}
	types := pgtype.NewMap()
	t.reads = make([]*reading, len(t.Fields))
	for i, f := range t.Fields {
		at := slices.IndexFunc(c.columns, func(col sourceColumn) bool { return col.Name == f.Column })
		if at < 0 {
			if t.SQL() {
				return nil, userFailure("table %s has no column %q; correct its name, or %s", quoted(t.name), f.Column, t.Exclusion())
			}
			return nil, userFailure("table %s has no column %q for a field of %s; correct the tag `pg:\"column\"`, or %s",
				quoted(t.name), f.Column, t.Row, t.Exclusion())
		}
		col := c.columns[at]
		r, err := t.readingOf(f, col, types)
		if err != nil {
			return nil, userFailure("column %q of table %s: %w", f.Column, quoted(t.name), err)
		}
		switch {
		case !followed:
		case col.Generated:
			return nil, t.generated(col)
		case col.Apart && c.Identity != "f" && r.sent == 0 && t.upsertKey == nil:
			return nil, userFailure("an update of table %s that does not change column %q may omit its value (TOAST): run ALTER TABLE %[1]s REPLICA IDENTITY FULL, "+
				"make the field a postgres.Maybe, or exclude it with `pg:\"-\"`", quoted(t.name), f.Column)
		}
		t.reads[i] = &r
	}
	return t, nil
}

func userFailure(format string, args ...any) error {
	return &flow.Failure{Domain: flow.DomainUser, Cause: flow.During("postgres", fmt.Errorf(format, args...))}
}

// checkServer rejects a server that keeps no log that can be read.
func checkServer(version int, level string) error {
	switch {
	case version < 140000:
		return userFailure("the server is PostgreSQL %d, but change data capture requires version 14 or later; upgrade it, or read the table once, without its changes", version/10000)
	case level != "logical":
		return userFailure("the server's wal_level is %s, but change data capture requires logical: run ALTER SYSTEM SET wal_level = logical, and restart the server "+
			"(managed services have a setting for this, such as rds.logical_replication)", level)
	}
	return nil
}

// lacksPublication reports whether the object that does not exist is a publication. PostgreSQL has one code for all kinds of object.
func lacksPublication(pg *pgconn.PgError) bool {
	return pg.Code == "42704" && strings.Contains(pg.Message, "publication")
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
		return "the replication slot is in use; stop its other consumer (see active_pid in pg_replication_slots), because each job needs its own slot"
	case "42704":
		if lacksPublication(pg) {
			return "the publication was dropped, so changes are missing"
		}
	case "42P01":
		return "the table does not exist; create it first, or correct the name"
	case "28000", "28P01":
		return "the user or the password is wrong, or the server does not accept connections from this host"
	}
	return ""
}
