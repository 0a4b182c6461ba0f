package postgres

import (
	"context"
	"errors"

	"github.com/jackc/pgx/v5"

	"github.com/weirflow/weir/connector/internal/dbrow"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/obs"
	"github.com/weirflow/weir/operator"
)

// Reader returns the reader of one subtask, which reports its own progress. The slot belongs to the source as a whole,
// and retains WAL during the initial snapshot too, so subtask 0 reports on it whichever subtask reads the replication
// stream.
func (c *changes[T]) Reader(ctx *operator.ReaderContext) (operator.Reader[flow.Change[T]], error) {
	s := *c.source
	s.progress = &dbrow.Progress{}
	r, err := phases[T](&s, nil).Reader(ctx)
	if err != nil {
		return nil, err
	}
	measured := dbrow.Measure(r, s.progress, len(s.tables))
	if ctx.Subtask != 0 {
		return measured, nil
	}
	return slotReader[T]{measured, c.source, c.temporaryPrefix(ctx.Job, ctx.Operator)}, nil
}

// slotReader is a reader that also reports the lag of the replication slot, and the WAL that it retains.
type slotReader[T any] struct {
	dbrow.MeasuredReader[T]
	source *source
	// temporary is the prefix of the names of the source's temporary slots.
	temporary string
}

// Backlog returns the replication slot lag: the bytes of WAL between the slot's confirmed_flush_lsn and
// the end of the WAL. The retained WAL begins at its restart_lsn, which an invalidated slot may lack. It implements
// [operator.BacklogReader].
//
// It uses a connection of its own, because the replication stream delivers no keepalive messages while the job is
// backpressured.
func (r slotReader[T]) Backlog(ctx context.Context) (operator.Backlog, error) {
	conn, err := r.source.connect(ctx, "source")
	if err != nil {
		return operator.Backlog{}, err
	}
	defer hangUp(conn)
	// During the initial snapshot, and in a job without checkpoints, the slot is a temporary one; see capture.
	var lag, retained int64
	err = conn.QueryRow(ctx, `SELECT (`+walEnd+` - confirmed_flush_lsn)::bigint, greatest(`+walEnd+` - restart_lsn, 0)::bigint
		FROM pg_replication_slots WHERE confirmed_flush_lsn IS NOT NULL AND (slot_name = $1 OR temporary AND starts_with(slot_name, $2))
		ORDER BY temporary DESC LIMIT 1`,
		r.source.slot, r.temporary).Scan(&lag, &retained)
	switch {
	case errors.Is(err, pgx.ErrNoRows): // The slot has not been created yet.
		return r.MeasuredReader.Backlog(ctx)
	case err != nil:
		return operator.Backlog{}, r.source.failure("querying the replication slot", err)
	}
	b, err := r.MeasuredReader.Backlog(ctx)
	if err == nil {
		b.Amount = lag
		b.Unit = obs.BacklogBytes
		b.Capture.RetainedBytes = retained
	}
	return b, err
}

// estimatedRows is the SQL for the number of rows of the relation c in pg_class, without its descendants. Like the
// planner, it scales the result of the last VACUUM or ANALYZE to the current size. Without one, it uses the cumulative
// statistics.
const estimatedRows = `coalesce(CASE WHEN c.reltuples > 0 AND c.relpages > 0
	THEN c.reltuples::float8 / c.relpages * pg_relation_size(c.oid) / current_setting('block_size')::int
	ELSE pg_stat_get_live_tuples(c.oid) END, 0)::int8`
