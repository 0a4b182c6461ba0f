package postgres

import (
	"context"
	"errors"

	"github.com/jackc/pgx/v5"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
)

// changeReader is a reader of changes with all the optional interfaces that package hybrid implements.
type changeReader[T any] interface {
	operator.Reader[flow.Change[T]]
	operator.EpochReader
	operator.QueueReader
	operator.FetchReader
	operator.PlaceReader
}

// Reader returns the reader of one subtask. The slot belongs to the source as a whole, and retains WAL during the
// initial snapshot too, so subtask 0 reports its lag whichever subtask reads the replication stream.
func (c *changes[T]) Reader(ctx *operator.ReaderContext) (operator.Reader[flow.Change[T]], error) {
	r, err := c.Source.Reader(ctx)
	if err != nil || ctx.Subtask != 0 {
		return r, err
	}
	return slotReader[T]{r.(changeReader[T]), c.source, c.temporaryPrefix(ctx.Job, ctx.Operator)}, nil
}

// slotReader is a reader that also reports the lag of the replication slot.
type slotReader[T any] struct {
	changeReader[T]
	source *source
	// temporary is the prefix of the names of the source's temporary slots.
	temporary string
}

// Backlog returns the replication slot lag: the bytes of WAL between the slot's confirmed_flush_lsn and
// the end of the WAL. It implements [operator.BacklogReader].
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
	var lag int64
	err = conn.QueryRow(ctx, `SELECT (`+walEnd+` - confirmed_flush_lsn)::bigint FROM pg_replication_slots
		WHERE confirmed_flush_lsn IS NOT NULL AND (slot_name = $1 OR temporary AND starts_with(slot_name, $2))
		ORDER BY temporary DESC LIMIT 1`,
		r.source.slot, r.temporary).Scan(&lag)
	switch {
	case errors.Is(err, pgx.ErrNoRows): // The slot has not been created yet.
		return operator.Backlog{}, nil
	case err != nil:
		return operator.Backlog{}, r.source.failure("querying the replication slot", err)
	}
	return operator.BacklogBytes(lag), nil
}
