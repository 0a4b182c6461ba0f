package postgres

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/internal/claim"
	"github.com/weirflow/weir/connector/internal/dbrow"
	"github.com/weirflow/weir/connector/internal/replica"
	"github.com/weirflow/weir/connector/internal/txsink"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/internal/engine/commitgroup"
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
		Type:      func(_ string, c replica.Column) table.Type { return c.Type },
		Accepts:   replicaAccepts,
		Writer:    replica.NewStageWriter,
		Committer: replica.NewDatabaseCommitter,
		Database: func(job *operator.CommitterContext) replica.Database {
			return &replicaDatabase{connection: &connection{options: o, job: job}}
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
	case "23505", "23P01", "23503":
		return "a constraint of the target rejects a row (" + pg.Detail + ")"
	case "2BP01", "0A000":
		return "an object of the target depends on the table or its column; drop it (" + pg.Detail + ")"
	}
	return ""
}

// replicaDatabase implements [replica.Database].
type replicaDatabase struct {
	*connection
	// unchecked indicates that neither triggers nor foreign keys apply, as for a subscription.
	unchecked bool
	// types has the types of the columns of the tables that have been written, without their modifiers: a cast would truncate
	// a value that is too long.
	types  map[replica.Name]map[string]string
	buffer []byte
}

func (d *replicaDatabase) Begin(ctx context.Context, tables string) error {
	if d.conn != nil {
		return d.connection.Begin(ctx, tables)
	}
	if err := d.open(ctx); err != nil {
		return err
	}
	permitted := "current_setting('is_superuser')::bool"
	if serverMajor(d.conn) >= 15 {
		permitted = "has_parameter_privilege('session_replication_role', 'SET')"
	}
	if err := d.conn.QueryRow(ctx, "SELECT "+permitted).Scan(&d.unchecked); err != nil {
		return err
	}
	d.types = map[replica.Name]map[string]string{}
	d.mode = "ISOLATION LEVEL READ COMMITTED; " + new(source).textSettings("LOCAL") +
		"; SET LOCAL jit = off; SET LOCAL array_nulls = on; SET LOCAL xmloption = content; SET CONSTRAINTS ALL DEFERRED"
	if d.unchecked {
		d.mode += "; SET LOCAL session_replication_role = replica"
	}
	return d.connection.Begin(ctx, tables)
}

func (d *replicaDatabase) References(ctx context.Context, tables []txsink.Name) ([]commitgroup.Reference, error) {
	if d.unchecked {
		return nil, nil
	}
	return d.connection.References(ctx, tables)
}

func (d *replicaDatabase) Exec(ctx context.Context, statements ...string) error {
	_, err := d.tx.Exec(ctx, strings.Join(statements, "; "))
	return err
}

func (d *replicaDatabase) Commit(ctx context.Context) error {
	d.buffer = nil
	return d.connection.Commit(ctx)
}

func (d *replicaDatabase) Failure(doing string, err error) error { return d.failure(doing, err) }

func (*replicaDatabase) Violated(err error) replica.Name {
	if pg, ok := errors.AsType[*pgconn.PgError](err); ok {
		return replica.Name{Schema: pg.SchemaName, Table: pg.TableName}
	}
	return replica.Name{}
}

func (*replicaDatabase) Compare(c replica.Column, operator, value string) string {
	return quotedName(c.Name) + operator + literal(value)
}

func (d *replicaDatabase) Markers(ctx context.Context, job string) (map[string]claim.Mark, error) {
	all := map[string]claim.Mark{}
	var sink string
	var m claim.Mark
	rows, _ := d.tx.Query(ctx, "SELECT sink, attempt, epoch, nonce FROM "+quoted(d.epochs)+" WHERE job = $1", job) // ForEachRow returns its error.
	_, err := pgx.ForEachRow(rows, []any{&sink, &m.Attempt, &m.Epoch, &m.Run}, func() error {
		all[sink] = m
		return nil
	})
	return all, err
}

func identifierOf(n replica.Name) pgx.Identifier {
	if n.Schema == "" {
		return pgx.Identifier{n.Table}
	}
	return pgx.Identifier{n.Schema, n.Table}
}

func qualified(n replica.Name) string { return quoted(identifierOf(n)) }

func (*replicaDatabase) Quote(n replica.Name) string { return qualified(n) }

func (d *replicaDatabase) Locate(ctx context.Context, n replica.Name) (server string, _ replica.Name, err error) {
	err = d.tx.QueryRow(ctx, "SELECT "+serverIdentity+", coalesce(nullif($1, ''), current_schema()::text, '')", n.Schema).Scan(&server, &n.Schema)
	return server, n, err
}

func (d *replicaDatabase) Describe(ctx context.Context, n replica.Name) (e *replica.Existing, err error) {
	var columns, types, bare, key, replicated, generated []string
	err = d.tx.QueryRow(ctx, `SELECT array_agg(attname::text ORDER BY attnum), array_agg(format_type(atttypid, atttypmod) ORDER BY attnum),
				array_agg(format_type(atttypid, -1) ORDER BY attnum),
				array_agg(attname::text) FILTER (WHERE EXISTS (SELECT FROM pg_constraint
					WHERE conrelid = attrelid AND contype = 'p' AND attnum = ANY (conkey))),
				array_agg(attname::text) FILTER (WHERE col_description(attrelid, attnum) = $2),
				array_agg(attname::text) FILTER (WHERE attgenerated <> '' OR attidentity = 'a')
			FROM pg_attribute WHERE attrelid = to_regclass($1) AND attnum > 0 AND NOT attisdropped`, qualified(n), replica.ColumnComment).
		Scan(&columns, &types, &bare, &key, &replicated, &generated)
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
		parts = append(parts, quotedName(c.Name)+" "+declaration(t, c))
	}
	if len(t.Key) > 0 {
		parts = append(parts, "PRIMARY KEY ("+names(t.Names(t.Key))+")")
	}
	create := "CREATE TABLE " + qualified(n) + " (" + strings.Join(parts, ", ") + ")" + markColumns(n, t.Columns)
	if n.Schema != "" {
		missing := false // IF NOT EXISTS would need the privilege even for a schema that exists.
		if err := d.tx.QueryRow(ctx, "SELECT to_regnamespace($1) IS NULL", quotedName(n.Schema)).Scan(&missing); err != nil {
			return err
		} else if missing {
			create = "CREATE SCHEMA " + quotedName(n.Schema) + "; " + create
		}
	}
	return d.Exec(ctx, create)
}

func (d *replicaDatabase) Rename(ctx context.Context, from, to replica.Name) error {
	delete(d.types, from)
	delete(d.types, to)
	index := replica.Name{Schema: to.Schema, Table: to.Table + "_pkey"}
	statements := []string{"ALTER TABLE " + qualified(from) + " RENAME TO " + quotedName(to.Table)}
	taken := false
	err := d.tx.QueryRow(ctx, "SELECT to_regclass($1) IS NOT NULL", qualified(index)).Scan(&taken)
	if err != nil {
		return err
	}
	from.Table += "_pkey"
	if !taken && len(index.Table) <= maxNameBytes {
		statements = append(statements, "ALTER INDEX IF EXISTS "+qualified(from)+" RENAME TO "+quotedName(index.Table))
	}
	return d.Exec(ctx, statements...)
}

// HasRows uses the key's index, because a sequential scan would read all empty pages at the start of the table.
func (d *replicaDatabase) HasRows(ctx context.Context, n replica.Name, t *replica.Table) (has bool, err error) {
	order := ""
	if len(t.Key) > 0 {
		order = " ORDER BY " + names(t.Names(t.Key))
	}
	err = d.tx.QueryRow(ctx, "SELECT (SELECT true FROM "+qualified(n)+order+" LIMIT 1) IS NOT NULL").Scan(&has)
	return has, err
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
