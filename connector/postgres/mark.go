package postgres

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/zeebo/xxh3"

	"github.com/weirflow/weir/connector/internal/claim"
)

// idleLimit is how long the server lets a transaction of ours stand still: one whose
// host has gone must not keep the mark locked for ever.
const idleLimit = time.Minute

// lockWait is how long to wait for the mark before whoever has locked it is ended.
const lockWait = 2 * time.Second

// quoted is a name as SQL wants it.
func quoted(id pgx.Identifier) string { return id.Sanitize() } //nolint:misspell // pgx's name

func names(columns []string) string {
	list := make([]string, len(columns))
	for i, c := range columns {
		list[i] = quoted(pgx.Identifier{c})
	}
	return strings.Join(list, ", ")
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

// role identifies the connections of a job's committers.
func (c *committer) role() string { return fmt.Sprintf("committer %016x", xxh3.HashString(c.Own.Job)) }

// formerRole is the role in earlier releases, in which each sink had a connection.
func (c *committer) formerRole() string {
	return fmt.Sprintf("committer %016x", xxh3.HashString(c.Own.Job+"\x00"+c.Own.Operator))
}

// open makes sure that there is a connection, and a table for marks.
func (c *committer) open(ctx context.Context) error {
	if c.conn != nil {
		return nil
	}
	within, cancel := context.WithTimeout(ctx, connectWait)
	defer cancel()
	conn, err := c.connect(within, c.role())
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

// limit sets the server's limits for a transaction. Those of a session are refused, or shared with
// others, where there is a pool such as PgBouncer before the server.
func (c *committer) limit(ctx context.Context, tx pgx.Tx) error {
	// Those that a role or database has for its queries would end each try to copy a large epoch.
	// transaction_timeout is there from PostgreSQL 17 on.
	_, err := tx.Exec(ctx, fmt.Sprintf(`SELECT set_config('idle_in_transaction_session_timeout', '%d', true), set_config('statement_timeout', '0', true),
		CASE WHEN current_setting('transaction_timeout', true) IS NOT NULL THEN set_config('transaction_timeout', '0', true) END`, idleLimit.Milliseconds()))
	if err != nil {
		return fmt.Errorf("setting the transaction's timeouts: %w", err)
	}
	return nil
}

// lock reads the mark of an origin and keeps it locked to the transaction's end.
func (c *committer) lock(ctx context.Context, tx pgx.Tx, o claim.Origin) (m claim.Mark, there bool, err error) {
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
		err = fmt.Errorf("waiting for the lock on the commit marker: %w", errors.Join(err, tx.Rollback(ctx), c.endOthers(ctx, tx.Conn())))
	}
	if err != nil {
		return m, false, fmt.Errorf("reading the commit marker in table %s: %w", quoted(c.epochs), err)
	}
	if _, err := tx.Exec(ctx, "SET LOCAL lock_timeout = DEFAULT"); err != nil {
		return m, false, fmt.Errorf("setting lock_timeout: %w", err)
	}
	return m, there, nil
}

// endOthers ends the connections of other committers of this job that are in a transaction with the
// mark. Behind a pool a connection keeps the name of one that has left it for a client without a name
// (PgBouncer's src/varcache.c), and the number that a client has for its own is the pool's.
func (c *committer) endOthers(ctx context.Context, conn *pgx.Conn) error {
	var n int
	err := conn.QueryRow(ctx, `SELECT count(pg_terminate_backend(a.pid)) FROM pg_stat_activity a
		WHERE application_name IN ($1, $3) AND usename = current_user AND datname = current_database() AND pid <> pg_backend_pid()
			AND EXISTS (SELECT FROM pg_locks l WHERE l.pid = a.pid AND l.relation = to_regclass($2) AND l.granted)`,
		"weir "+c.role(), quoted(c.epochs), "weir "+c.formerRole()).Scan(&n)
	if err == nil && n > 0 {
		c.ctx.Log.Warn("postgres: terminated the connections of a superseded run of the job", "sink", c.ctx.Name, "connections", n)
	}
	return err
}

// put writes the mark.
func (c *committer) put(ctx context.Context, tx pgx.Tx, o claim.Origin, m claim.Mark) error {
	_, err := tx.Exec(ctx, "INSERT INTO "+quoted(c.epochs)+` (job, sink, attempt, epoch, nonce) VALUES ($1, $2, $3, $4, $5)
		ON CONFLICT (job, sink) DO UPDATE SET attempt = EXCLUDED.attempt, epoch = EXCLUDED.epoch, nonce = EXCLUDED.nonce, written = now()`,
		o.Job, o.Operator, int64(m.Attempt), int64(m.Epoch), m.Run)
	if err != nil {
		return fmt.Errorf("writing the commit marker to table %s: %w", quoted(c.epochs), err)
	}
	return nil
}
