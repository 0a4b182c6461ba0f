package postgres

import (
	"context"
	"fmt"
	"log/slog"
	"time"

	"github.com/weirflow/weir/connector/internal/dbrow"
)

const (
	// firstWaitReport is how long a wait lasts before it is logged, and waitReportInterval how often it is logged again.
	firstWaitReport    = 2 * time.Second
	waitReportInterval = dbrow.ReportInterval
)

// reportWait logs that the backend pid is waiting to do something, and for which sessions, until stop is called.
func (s *source) reportWait(ctx context.Context, log *slog.Logger, pid uint32, to string) (stop func()) {
	return dbrow.ReportSlow(ctx, firstWaitReport, func(ctx context.Context, _ time.Duration) {
		if blockers := s.blockers(ctx, pid); ctx.Err() == nil {
			log.Warn("postgres: waiting to " + to + blockers)
		}
	})
}

// reportSlow logs that the committer's transaction is still running, and for which sessions it waits, until stop is called.
func (c *connection) reportSlow(ctx context.Context, tables string) (stop func()) {
	pid := c.conn.PgConn().PID()
	return dbrow.ReportSlow(ctx, dbrow.SlowCommit, func(ctx context.Context, elapsed time.Duration) {
		if blockers := c.blockers(ctx, pid); ctx.Err() == nil {
			c.job.Log.Warn(fmt.Sprintf("postgres: still writing to %s after %v%s", tables, elapsed, blockers))
		}
	})
}

// blockers describes the sessions for which a backend waits. It returns "" if there are none or they are unknown.
func (o *options) blockers(ctx context.Context, pid uint32) string {
	ctx, cancel := context.WithTimeout(ctx, connectWait)
	defer cancel()
	conn, err := o.connect(ctx, "monitor")
	if err != nil {
		return ""
	}
	defer hangUp(conn)
	var pids string
	if err := conn.QueryRow(ctx, "SELECT array_to_string(pg_blocking_pids($1::int), ', ')", int64(pid)).Scan(&pids); err != nil || pids == "" {
		return ""
	}
	return fmt.Sprintf("; the transaction of process %s must end first (see pg_stat_activity, or pg_prepared_xacts for 0)", pids)
}

// disableTimeouts returns a statement that overrides the timeouts of the user or the database, for the session or, with
// local, for the transaction. Not every version has all of them.
func disableTimeouts(local bool) string {
	return fmt.Sprintf(`SELECT count(set_config(name, '0', %t)) FROM pg_settings
		WHERE name IN ('statement_timeout', 'transaction_timeout', 'idle_in_transaction_session_timeout', 'idle_session_timeout')`, local)
}
