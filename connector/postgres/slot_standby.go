package postgres

import (
	"context"
	"errors"
	"log/slog"

	"github.com/jackc/pglogrepl"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
)

// A standby decodes the WAL that it has replayed, through a slot of its own. It is read-only, so the publication must
// come from the primary, and the owner of the slot is not recorded.

func isStandby(conn *pgconn.PgConn) bool { return conn.ParameterStatus("in_hot_standby") == "on" }

// walEnd is an expression for the end of the WAL that a primary or a standby can decode.
const walEnd = "CASE WHEN pg_is_in_recovery() THEN pg_last_wal_replay_lsn() ELSE pg_current_wal_lsn() END"

// checkStandby returns an error if the server is a standby that cannot decode, and warns if it may invalidate the slot.
func checkStandby(ctx context.Context, conn *pgx.Conn, log *slog.Logger) error {
	if !isStandby(conn.PgConn()) {
		return nil
	}
	if major := serverMajor(conn); major < 16 {
		return userFailure("the server is a standby with version %d, but reading changes from a standby needs PostgreSQL 16 or later: "+
			"name the primary in the URL", major)
	}
	var protected bool
	err := conn.QueryRow(ctx, "SELECT current_setting('hot_standby_feedback')::bool AND current_setting('primary_slot_name') <> ''").Scan(&protected)
	if err == nil && !protected {
		log.Warn("postgres: VACUUM on the primary can invalidate the replication slot on this standby, and the job then needs a new snapshot: " +
			"set hot_standby_feedback = on and primary_slot_name on the standby")
	}
	return err
}

// errPromoted makes the reader reconnect, and thereby record the timeline that it reads from now on.
var errPromoted = errors.New("the standby has been promoted")

// readReplayed records how far a standby has replayed the WAL. The snapshots of a standby do not list the running
// transactions, so only this LSN shows which transactions the next query sees.
func (w *watcher) readReplayed(ctx context.Context) (err error) {
	var lsn string
	if err := w.conn.QueryRow(ctx, "SELECT pg_is_in_recovery(), coalesce(pg_last_wal_replay_lsn(), '0/0')::text").Scan(&w.standby, &lsn); err != nil {
		return err
	}
	if !w.standby && !w.source.temporarySlot {
		return errPromoted
	}
	w.replayed, err = pglogrepl.ParseLSN(lsn)
	return err
}
