package postgres

import (
	"bytes"
	"context"
	"fmt"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/internal/claim"
	"github.com/weirflow/weir/connector/internal/dbrow"
	"github.com/weirflow/weir/connector/internal/replica"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/table"
)

// Replica is a database as the target of a replication; see package replicate. It receives each checkpoint in one
// transaction. A table of the source's default schema is created in the first schema of the search path, and any other in a
// schema with the name of its own.
func Replica(url string) connector.DatabaseTarget {
	o := &options{url: url, epochs: pgx.Identifier{"weir_epochs"}, replica: true}
	var err error
	if o.config, err = parseConfig(url); err != nil {
		return &replica.Target{Err: userFailure("the URL cannot be parsed: %w", err)}
	}
	database := graph.Attr{Key: "database", Value: fmt.Sprintf("%s:%d/%s", o.config.Host, o.config.Port, o.config.Database)}
	return &replica.Target{Info: operator.SinkInfo{Kind: "postgres", Attrs: []graph.Attr{database}},
		Names: [2]string{"{table}", "{schema}.{table}"}, CaseSensitive: true, Partial: true, Widens: replica.Widens, Check: checkReplica,
		Type:    func(_ string, c replica.Column) table.Type { return c.Type },
		Accepts: replicaAccepts,
		Writer:  replica.NewStageWriter,
		Committer: func(j *replica.Job, job *operator.CommitterContext) (operator.Committer, error) {
			return replica.NewDatabaseCommitter(j, job, func(ctx context.Context) (replica.Database, error) {
				return openReplica(ctx, newCommitter(o, nil, job))
			}), nil
		}}
}

func writeDatabase(d *connector.Definition) (connector.DatabaseTarget, error) {
	url, err := dbrow.URLOf(d)
	return Replica(url), err
}

// maxNameBytes is the length at which the server truncates a name.
const maxNameBytes = 63

func checkReplica(t *replica.Table) error {
	for _, name := range append(t.Names(t.All()), t.Target.Schema, t.Target.Table) {
		if len(name) > maxNameBytes {
			return fmt.Errorf("the name %q is longer than the %d bytes that PostgreSQL allows", name, maxNameBytes)
		}
	}
	return nil
}

// replicaAdvice explains an error of a replication's target.
func replicaAdvice(pg *pgconn.PgError) string {
	switch pg.Code {
	case "42501":
		return "the user lacks a privilege: it needs CREATE on the schema, or on the database for a new schema, and must own the tables"
	case "23505", "23P01":
		return "the rows of a checkpoint are not written in the order of the source, so drop the constraint, or make it DEFERRABLE (" + pg.Detail + ")"
	case "23503":
		return "the tables are written one after the other, so drop the foreign key, or make it DEFERRABLE (" + pg.Detail + ")"
	case "2BP01", "0A000":
		return "an object of the target depends on the table or its column; drop it (" + pg.Detail + ")"
	}
	return ""
}

// replicaDatabase implements [replica.Database]. It uses the connection and the commit markers of a committer.
type replicaDatabase struct {
	*committer
	tx pgx.Tx // nil between transactions
	// settings begins each transaction.
	settings string
	// types has the types of the columns of the tables that have been written, without their modifiers: a cast would truncate
	// a value that is too long.
	types  map[replica.Name]map[string]string
	buffer []byte
}

func openReplica(ctx context.Context, c *committer) (replica.Database, error) {
	d := &replicaDatabase{committer: c, types: map[replica.Name]map[string]string{},
		settings: new(source).textSettings("LOCAL") + "; SET LOCAL jit = off; SET LOCAL array_nulls = on; SET LOCAL xmloption = content; " +
			"SET CONSTRAINTS ALL DEFERRED"}
	var permitted bool
	err := c.open(ctx)
	if err == nil {
		condition := "current_setting('is_superuser')::bool"
		if serverMajor(c.conn) >= 15 {
			condition = "has_parameter_privilege('session_replication_role', 'SET')"
		}
		err = c.conn.QueryRow(ctx, "SELECT "+condition).Scan(&permitted)
	}
	if err != nil {
		c.drop()
		return nil, c.failure("connecting", err)
	}
	if permitted { // As for a subscription, neither triggers nor foreign keys apply.
		d.settings += "; SET LOCAL session_replication_role = replica"
	}
	return d, nil
}

func (d *replicaDatabase) Close() { d.drop() }

// run calls fn in the open transaction, or in a new one.
func (d *replicaDatabase) run(ctx context.Context, doing string, fn func() error) (err error) {
	if d.tx == nil {
		if d.tx, err = d.conn.BeginTx(ctx, pgx.TxOptions{BeginQuery: "BEGIN ISOLATION LEVEL READ COMMITTED; " + d.settings}); err == nil {
			err = d.limit(ctx, d.tx)
		}
	}
	if err == nil {
		defer d.reportSlow(ctx, "the target")()
		err = fn()
	}
	if err != nil {
		return d.failure(doing, err)
	}
	return nil
}

func (d *replicaDatabase) exec(ctx context.Context, doing string, statements ...string) error {
	return d.run(ctx, doing, func() error {
		_, err := d.tx.Exec(ctx, strings.Join(statements, "; "))
		return err
	})
}

func (d *replicaDatabase) Commit(ctx context.Context) error {
	d.buffer = nil
	defer func() { d.tx = nil }()
	return d.run(ctx, "committing", func() error { return d.tx.Commit(ctx) })
}

func (d *replicaDatabase) Marker(ctx context.Context, o claim.Origin) (m claim.Mark, exists bool, err error) {
	err = d.run(ctx, "locking the commit marker", func() (err error) {
		m, exists, err = d.lock(ctx, d.tx, o)
		return err
	})
	return m, exists, err
}

func (d *replicaDatabase) SetMarker(ctx context.Context, o claim.Origin, m claim.Mark) error {
	return d.run(ctx, "writing the commit marker", func() error { return d.put(ctx, d.tx, o, m) })
}

func qualified(n replica.Name) string {
	if n.Schema == "" {
		return quoted(pgx.Identifier{n.Table})
	}
	return quoted(pgx.Identifier{n.Schema, n.Table})
}

func (d *replicaDatabase) Locate(ctx context.Context, n replica.Name) (server string, _ replica.Name, err error) {
	err = d.run(ctx, "identifying the server", func() error {
		return d.tx.QueryRow(ctx, "SELECT "+serverIdentity+", coalesce(nullif($1, ''), current_schema()::text, '')", n.Schema).Scan(&server, &n.Schema)
	})
	return server, n, err
}

func (d *replicaDatabase) Describe(ctx context.Context, n replica.Name) (e *replica.Existing, err error) {
	var columns, types, bare, key, replicated, generated []string
	err = d.run(ctx, "inspecting table "+qualified(n), func() error {
		return d.tx.QueryRow(ctx, `SELECT array_agg(attname::text ORDER BY attnum), array_agg(format_type(atttypid, atttypmod) ORDER BY attnum),
				array_agg(format_type(atttypid, -1) ORDER BY attnum),
				array_agg(attname::text) FILTER (WHERE EXISTS (SELECT FROM pg_constraint
					WHERE conrelid = attrelid AND contype = 'p' AND attnum = ANY (conkey))),
				array_agg(attname::text) FILTER (WHERE col_description(attrelid, attnum) = $2),
				array_agg(attname::text) FILTER (WHERE attgenerated <> '' OR attidentity = 'a')
			FROM pg_attribute WHERE attrelid = to_regclass($1) AND attnum > 0 AND NOT attisdropped`, qualified(n), replica.ColumnComment).
			Scan(&columns, &types, &bare, &key, &replicated, &generated)
	})
	if err != nil || columns == nil {
		return nil, err
	}
	d.types[n] = map[string]string{}
	for i, name := range columns {
		d.types[n][name] = bare[i]
	}
	return &replica.Existing{Columns: columns, Types: types, Key: key, Replicated: replicated, Generated: generated}, nil
}

func declaration(t *replica.Table, c replica.Column) string {
	if t.Dialect == dialect && c.Native != "" {
		return c.Native
	}
	return c.Type.String()
}

func (d *replicaDatabase) Create(ctx context.Context, n replica.Name, t *replica.Table) error {
	delete(d.types, n)
	var parts []string
	for _, c := range t.Columns {
		parts = append(parts, quoted(pgx.Identifier{c.Name})+" "+declaration(t, c))
	}
	if len(t.Key) > 0 {
		parts = append(parts, "PRIMARY KEY ("+names(t.Names(t.Key))+")")
	}
	create := "CREATE TABLE " + qualified(n) + " (" + strings.Join(parts, ", ") + ")" + markColumns(n, t.Columns)
	return d.run(ctx, "creating table "+qualified(t.Target), func() (err error) {
		missing := false // IF NOT EXISTS would need the privilege even for a schema that exists.
		if schema := quoted(pgx.Identifier{n.Schema}); n.Schema != "" {
			err = d.tx.QueryRow(ctx, "SELECT to_regnamespace($1) IS NULL", schema).Scan(&missing)
			if missing {
				create = "CREATE SCHEMA " + schema + "; " + create
			}
		}
		if err == nil {
			_, err = d.tx.Exec(ctx, create)
		}
		return err
	})
}

func (d *replicaDatabase) Drop(ctx context.Context, n replica.Name) error {
	delete(d.types, n)
	return d.exec(ctx, "dropping table "+qualified(n), "DROP TABLE IF EXISTS "+qualified(n))
}

func (d *replicaDatabase) Rename(ctx context.Context, from, to replica.Name) error {
	delete(d.types, from)
	delete(d.types, to)
	doing := "publishing table " + qualified(to)
	index := replica.Name{Schema: to.Schema, Table: to.Table + "_pkey"}
	statements := []string{"ALTER TABLE " + qualified(from) + " RENAME TO " + quoted(pgx.Identifier{to.Table})}
	taken := false
	err := d.run(ctx, doing, func() error {
		return d.tx.QueryRow(ctx, "SELECT to_regclass($1) IS NOT NULL", qualified(index)).Scan(&taken)
	})
	if err != nil {
		return err
	}
	from.Table += "_pkey"
	if !taken && len(index.Table) <= maxNameBytes {
		statements = append(statements, "ALTER INDEX IF EXISTS "+qualified(from)+" RENAME TO "+quoted(pgx.Identifier{index.Table}))
	}
	return d.exec(ctx, doing, statements...)
}

// HasRows uses the key's index, because a sequential scan would read all empty pages at the start of the table.
func (d *replicaDatabase) HasRows(ctx context.Context, n replica.Name, t *replica.Table) (has bool, err error) {
	order := ""
	if len(t.Key) > 0 {
		order = " ORDER BY " + names(t.Names(t.Key))
	}
	err = d.run(ctx, "reading table "+qualified(n), func() error {
		return d.tx.QueryRow(ctx, "SELECT (SELECT true FROM "+qualified(n)+order+" LIMIT 1) IS NOT NULL").Scan(&has)
	})
	return has, err
}

// Clear does not truncate, because the table would then appear empty to older snapshots.
func (d *replicaDatabase) Clear(ctx context.Context, n replica.Name) error {
	return d.exec(ctx, "emptying table "+qualified(n), "DELETE FROM "+qualified(n))
}

// replicaAccepts rejects the values that MySQL has and PostgreSQL lacks.
func replicaAccepts(t *replica.Table, column int) func([]byte) bool {
	if t.Dialect == dialect {
		return nil
	}
	switch of := t.Columns[column].Type; of.Kind {
	case table.Text:
		return func(text []byte) bool { return bytes.IndexByte(text, 0) < 0 }
	case table.JSON:
		return func(text []byte) bool {
			return !bytes.Contains(text, []byte(`\u0000`)) || !bytes.Contains(bytes.ReplaceAll(text, []byte(`\\`), nil), []byte(`\u0000`))
		}
	case table.Date, table.Timestamp, table.Instant:
		parses := replica.Parses(of)
		return func(text []byte) bool { return !bytes.HasPrefix(text, []byte("0000")) && parses(text) }
	default:
		return nil
	}
}
