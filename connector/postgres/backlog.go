package postgres

import (
	"context"
	"errors"

	"github.com/jackc/pgx/v5"

	"github.com/weirflow/weir/operator"
)

// retention returns the replication slot lag: the bytes of WAL between the slot's confirmed_flush_lsn and
// the end of the WAL. The retained WAL begins at its restart_lsn, which an invalidated slot may lack. It implements
// [cdc.Retention].
//
// It uses a connection of its own, because the replication stream delivers no keepalive messages while the job is
// backpressured.
func (s *source) retention(ctx context.Context, task *operator.ReaderContext) (lag, retained int64, _ error) {
	conn, err := s.connect(ctx, "source")
	if err != nil {
		return 0, -1, err
	}
	defer hangUp(conn)
	// During the initial snapshot, and in a job without checkpoints, the slot is a temporary one; see capture.
	err = conn.QueryRow(ctx, `SELECT (`+walEnd+` - confirmed_flush_lsn)::bigint, greatest(`+walEnd+` - restart_lsn, 0)::bigint
		FROM pg_replication_slots WHERE confirmed_flush_lsn IS NOT NULL AND (slot_name = $1 OR temporary AND starts_with(slot_name, $2))
		ORDER BY temporary DESC LIMIT 1`,
		s.slot, s.temporaryPrefix(task.Job, task.Operator)).Scan(&lag, &retained)
	switch {
	case errors.Is(err, pgx.ErrNoRows): // The slot has not been created yet.
		return 0, -1, nil
	case err != nil:
		return 0, -1, s.failure("querying the replication slot", err)
	}
	return lag, retained, nil
}

// estimatedRows is the SQL for the number of rows of the relation c in pg_class, without its descendants. Like the
// planner, it scales the result of the last VACUUM or ANALYZE to the current size. Without one, it uses the cumulative
// statistics.
const estimatedRows = `coalesce(CASE WHEN c.reltuples > 0 AND c.relpages > 0
	THEN c.reltuples::float8 / c.relpages * pg_relation_size(c.oid) / current_setting('block_size')::int
	ELSE pg_stat_get_live_tuples(c.oid) END, 0)::int8`
