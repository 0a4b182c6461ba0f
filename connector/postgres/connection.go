package postgres

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/zeebo/xxh3"

	"github.com/weirflow/weir/connector/internal/claim"
	"github.com/weirflow/weir/connector/internal/replica"
	"github.com/weirflow/weir/connector/internal/txsink"
	"github.com/weirflow/weir/internal/engine/commitgroup"
	"github.com/weirflow/weir/operator"
)

// idleLimit is how long the server lets a transaction of ours stand still: one whose
// host has gone must not keep the mark locked for ever.
const idleLimit = time.Minute

// lockWait is how long to wait for the mark before whoever has locked it is ended.
const lockWait = 2 * time.Second

// quoted is a name as SQL wants it.
func quoted(id pgx.Identifier) string { return id.Sanitize() } //nolint:misspell // pgx's name

func quotedName(name string) string { return quoted(pgx.Identifier{name}) }

func names(columns []string) string { return eachName(columns, "%s", ", ") }

// eachName formats the quoted name of each column.
func eachName(columns []string, format, separator string) string {
	texts := make([]string, len(columns))
	for i, name := range columns {
		texts[i] = fmt.Sprintf(format, quotedName(name))
	}
	return strings.Join(texts, separator)
}

// connect makes a connection; role is seen in the server's list of them.
func (o *options) connect(ctx context.Context, role string) (*pgx.Conn, error) {
	config := o.config.Copy()
	config.RuntimeParams["application_name"] = "weir " + role
	// Go's strings are sent as they are. By default the server takes what comes for the database's own
	// encoding (PostgreSQL's docs, "Character Set Support").
	config.RuntimeParams["client_encoding"] = "UTF8"
	if config.DefaultQueryExecMode == pgx.QueryExecModeCacheStatement {
		// pgx's default prepares statements by name. Behind a pool that hands connections on between
		// transactions another client has them already (PgBouncer's docs, max_prepared_statements).
		config.DefaultQueryExecMode = pgx.QueryExecModeExec
	}
	conn, err := pgx.ConnectConfig(ctx, config)
	if err != nil {
		return nil, o.failure("connecting", err)
	}
	return conn, nil
}

// connection implements [txsink.Connection], for sinks and for replications.
type connection struct {
	*options
	job  *operator.CommitterContext
	conn *pgx.Conn // nil until it is needed, and after an error
	tx   pgx.Tx
	// zone is the time zone with which tx began, and stop ends the reports of its duration.
	zone string
	stop func()
	// mode follows BEGIN.
	mode string
}

// committerRole identifies the connections of a job's committers. In earlier releases, the name included the sink.
func committerRole(name string) string { return fmt.Sprintf("committer %016x", xxh3.HashString(name)) }

// open makes sure that there is a connection, and a table for marks.
func (c *connection) open(ctx context.Context) error {
	if c.conn != nil {
		return nil
	}
	within, cancel := context.WithTimeout(ctx, connectWait)
	defer cancel()
	conn, err := c.connect(within, committerRole(string(c.job.Job)))
	if err != nil {
		return err
	}
	c.conn = conn
	if err := c.step("connected"); err != nil {
		return err
	}
	var there bool
	if err := conn.QueryRow(within, "SELECT to_regclass($1) IS NOT NULL", quoted(c.epochs)).Scan(&there); err != nil {
		return fmt.Errorf("looking up table %s: %w", quoted(c.epochs), err)
	}
	if there {
		return nil
	}
	_, err = conn.Exec(within, "CREATE TABLE IF NOT EXISTS "+quoted(c.epochs)+epochColumns)
	if pg, ok := errors.AsType[*pgconn.PgError](err); ok && pg.Code == "23505" {
		err = nil // two have made it at the same time
	}
	if err != nil {
		return fmt.Errorf("creating the commit marker table; if the user lacks the privilege, have an administrator run CREATE TABLE %s%s: %w", quoted(c.epochs), epochColumns, err)
	}
	return nil
}

const epochColumns = " (job text, sink text, attempt bigint NOT NULL, epoch bigint NOT NULL, nonce text NOT NULL, written timestamptz NOT NULL DEFAULT now(), PRIMARY KEY (job, sink))"

// Begin sets the server's limits for the transaction only. A pool such as PgBouncer rejects or shares those of a session.
func (c *connection) Begin(ctx context.Context, tables string) (err error) {
	if err := c.open(ctx); err != nil {
		return err
	}
	c.stop = c.reportSlow(ctx, tables)
	if c.tx, err = c.conn.BeginTx(ctx, pgx.TxOptions{BeginQuery: "BEGIN " + c.mode}); err != nil {
		return fmt.Errorf("beginning a transaction: %w", err)
	}
	c.zone = timeZone(c.tx)
	// Those that a role or database has for its queries would end each try to copy a large epoch.
	// transaction_timeout is there from PostgreSQL 17 on.
	_, err = c.tx.Exec(ctx, fmt.Sprintf(`SELECT set_config('idle_in_transaction_session_timeout', '%d', true), set_config('statement_timeout', '0', true),
		CASE WHEN current_setting('transaction_timeout', true) IS NOT NULL THEN set_config('transaction_timeout', '0', true) END`, idleLimit.Milliseconds()))
	if err != nil {
		return fmt.Errorf("setting the transaction's timeouts: %w", err)
	}
	return c.step("begun")
}

func (c *connection) Commit(ctx context.Context) error {
	defer c.stop()
	if err := c.step("written"); err != nil {
		return err
	}
	if err := c.tx.Commit(ctx); err != nil {
		return fmt.Errorf("committing the transaction: %w", err)
	}
	return c.step("ended")
}

func (c *connection) Close() error {
	if c.stop != nil {
		c.stop()
	}
	hangUp(c.conn)
	c.conn = nil
	return nil
}

func (*connection) Retry(err error, _ time.Duration) (time.Duration, bool) {
	return 300 * time.Millisecond, isRetryable(err) || mayHaveChanged(err)
}

func (c *connection) Marker(ctx context.Context, o claim.Origin) (m claim.Mark, there bool, err error) {
	tx := c.tx
	if _, err := tx.Exec(ctx, fmt.Sprintf("SET LOCAL lock_timeout = %d", lockWait.Milliseconds())); err != nil {
		return m, false, fmt.Errorf("setting lock_timeout: %w", err)
	}
	err = tx.QueryRow(ctx, "SELECT attempt, epoch, nonce FROM "+quoted(c.epochs)+" WHERE job = $1 AND sink = $2 FOR UPDATE", o.Job, o.Operator).
		Scan(&m.Attempt, &m.Epoch, &m.Run)
	there = err == nil
	if errors.Is(err, pgx.ErrNoRows) {
		err = nil
	}
	if pg, ok := errors.AsType[*pgconn.PgError](err); ok && pg.Code == "55P03" {
		// An attempt that was replaced stands still in the middle of its transaction, or
		// does not know yet that it was. Ended, it will see.
		err = fmt.Errorf("waiting for the lock on the commit marker: %w", errors.Join(err, tx.Rollback(ctx), c.endOthers(ctx, o)))
	}
	if err != nil {
		return m, false, fmt.Errorf("reading the commit marker in table %s: %w", quoted(c.epochs), err)
	}
	if _, err := tx.Exec(ctx, "SET LOCAL lock_timeout = DEFAULT"); err != nil {
		return m, false, fmt.Errorf("setting lock_timeout: %w", err)
	}
	return m, there, c.step("locked")
}

// endOthers ends the connections of other committers of this job that are in a transaction with the
// mark. Behind a pool a connection keeps the name of one that has left it for a client without a name
// (PgBouncer's src/varcache.c), and the number that a client has for its own is the pool's.
func (c *connection) endOthers(ctx context.Context, o claim.Origin) error {
	var n int
	err := c.conn.QueryRow(ctx, `SELECT count(pg_terminate_backend(a.pid)) FROM pg_stat_activity a
		WHERE application_name IN ($1, $3) AND usename = current_user AND datname = current_database() AND pid <> pg_backend_pid()
			AND EXISTS (SELECT FROM pg_locks l WHERE l.pid = a.pid AND l.relation = to_regclass($2) AND l.granted)`,
		"weir "+committerRole(string(c.job.Job)), quoted(c.epochs), "weir "+committerRole(string(c.job.Job)+"\x00"+o.Operator)).Scan(&n)
	if err == nil && n > 0 {
		c.job.Log.Warn("postgres: terminated the connections of a superseded run of the job", "sink", c.job.Name, "connections", n)
	}
	return err
}

func (c *connection) SetMarker(ctx context.Context, o claim.Origin, m claim.Mark) error {
	_, err := c.tx.Exec(ctx, "INSERT INTO "+quoted(c.epochs)+` (job, sink, attempt, epoch, nonce) VALUES ($1, $2, $3, $4, $5)
		ON CONFLICT (job, sink) DO UPDATE SET attempt = EXCLUDED.attempt, epoch = EXCLUDED.epoch, nonce = EXCLUDED.nonce, written = now()`,
		o.Job, o.Operator, int64(m.Attempt), int64(m.Epoch), m.Run)
	if err != nil {
		return fmt.Errorf("writing the commit marker to table %s: %w", quoted(c.epochs), err)
	}
	return nil
}

func timeZone(tx pgx.Tx) string { return tx.Conn().PgConn().ParameterStatus("TimeZone") }

// setTimeZone keeps the setting of one sink (see createTemporary) from the defaults and triggers of another's table.
func setTimeZone(ctx context.Context, tx pgx.Tx, zone string) error {
	if timeZone(tx) == zone {
		return nil
	}
	_, err := tx.Exec(ctx, "SELECT set_config('TimeZone', $1, true)", zone)
	return err
}

// referencesQuery selects the foreign keys between the tables $1 or their partitions, as [commitgroup.Reference].
const referencesQuery = `WITH RECURSIVE tree (oid, root, n) AS (
		SELECT to_regclass(name)::oid, to_regclass(name)::oid, n - 1 FROM unnest($1::text[]) WITH ORDINALITY AS t (name, n)
		UNION SELECT inhrelid, root, n FROM pg_inherits JOIN tree ON inhparent = tree.oid)
	SELECT DISTINCT child.n, parent.n, condeferrable
	FROM pg_constraint JOIN tree child ON child.oid = conrelid JOIN tree parent ON parent.oid = confrelid
	WHERE contype = 'f' AND (child.root <> parent.root OR child.n = parent.n) ORDER BY 1, 2, 3`

// References also defers the foreign keys that allow it. It cannot name them, because the name of a constraint need not be unique.
func (c *connection) References(ctx context.Context, of []txsink.Name) ([]commitgroup.Reference, error) {
	tables := make([]string, len(of))
	for i, n := range of {
		tables[i] = qualified(replica.Name(n))
	}
	rows, _ := c.tx.Query(ctx, referencesQuery, tables) // CollectRows returns its error.
	references, err := pgx.CollectRows(rows, pgx.RowToStructByPos[commitgroup.Reference])
	if err == nil && slices.ContainsFunc(references, func(r commitgroup.Reference) bool { return r.Deferrable }) {
		_, err = c.tx.Exec(ctx, "SET CONSTRAINTS ALL DEFERRED")
	}
	if err != nil {
		return nil, fmt.Errorf("looking up the foreign keys of the tables: %w", err)
	}
	return references, nil
}
