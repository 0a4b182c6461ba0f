package connector

import (
	"context"
	"errors"
	"fmt"

	"github.com/weirflow/weir/connector/internal/claim"
	"github.com/weirflow/weir/connector/internal/resync"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/engine/commitgroup"
	"github.com/weirflow/weir/operator"
)

// Commit writes the rows of a checkpoint, unless they have been written.
func (c *marker) Commit(ctx context.Context, epoch flow.Epoch, data [][]byte) error {
	return c.CommitAll(ctx, []operator.Committable{{Epoch: epoch, Prepared: data}})
}

// CommitAll writes the rows of several checkpoints in one transaction, except those that have been written.
func (c *marker) CommitAll(ctx context.Context, all []operator.Committable) error {
	return c.CommitShared(ctx, alone{c}, []commitgroup.Member{{Committables: all}})
}

// errDone ends a transaction that has nothing to do.
var errDone = errors.New("already written")

// lock locks the marker of a share, and finds out which of its checkpoints have not been written.
func (c *marker) lock(ctx context.Context, tx transaction, s *claim.Share[prepared]) error {
	now, there, err := c.read(ctx, tx, s.Origin)
	if err != nil {
		return err
	}
	s.Now = claim.Mark(now)
	s.Parts, err = s.Unwritten(func(at claim.Mark) (bool, error) { return decide(&c.Claim, s.Origin, now, there, mark(at)) })
	return err
}

// put writes checkpoints within a transaction. The bad-record policy is applied before the commit, so that a job that
// fails because of a rejected row has written nothing.
func (c *marker) put(ctx context.Context, tx transaction, s *claim.Share[prepared], turn commitgroup.Turn) (err error) {
	o, at := s.Origin, mark(s.Last())
	c.begin(o, at)
	if tx.apply != nil {
		err = tx.apply(ctx, wholeCheckpoint{c, o, at.Epoch, s.Parts, turn})
	} else {
		err = c.writeBatches(ctx, tx, o, at, s.Parts)
	}
	if err != nil {
		return err
	}
	return c.set(ctx, tx, o, mark(c.Next(o, s.Now, claim.Mark(at))))
}

// writeBatches passes the staged rows to the transaction's Write.
func (c *marker) writeBatches(ctx context.Context, tx transaction, o claim.Origin, at mark, parts []prepared) error {
	filling, batches := &batch{}, 0
	flush := func() error {
		if filling.Values.Len == 0 {
			return nil
		}
		id := fmt.Sprintf("%v/%d/%d/%d", o, at.Attempt, at.Epoch, batches)
		said, err := call(ctx, "Write", c.timeout, func(ctx context.Context) (verdicts, error) { return tx.write(ctx, &filling.Rows, id) })
		if err == nil && len(said.again) > 0 {
			err = said.again[0].err // The whole transaction is retried.
		}
		if err != nil {
			return err
		}
		for _, v := range said.refused {
			if err := c.refuse(badRow(c.form, c.kind, &filling.Rows, v)); err != nil {
				return err
			}
		}
		filling = &batch{}
		batches++
		return nil
	}
	err := c.each(ctx, parts, func(rows *flow.Rows) error {
		for i := range rows.Values.Len {
			filling.add(c.form, rows, i, c.form.keyOf(rows, i))
			if filling.full(&c.limits) {
				if err := flush(); err != nil {
					return err
				}
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	return flush()
}

// wholeCheckpoint is a [resync.Checkpoint] without the type of its rows.
type wholeCheckpoint struct {
	committer *marker
	origin    claim.Origin
	epoch     flow.Epoch
	parts     []prepared
	turn      commitgroup.Turn
}

func typedCheckpoint[T any](ctx context.Context, w wholeCheckpoint) resync.Checkpoint[T] {
	c := w.committer
	return resync.Checkpoint[T]{Origin: w.origin, Epoch: w.epoch, Turn: w.turn,
		Complete: resync.Complete(c.ctx, w.parts, func(p prepared) resync.Completeness { return p.Complete }),
		Each: func(do func([]T, func(int, error) error) error) error {
			return c.each(ctx, w.parts, func(rows *flow.Rows) error {
				return do(flow.BatchOf[T](rows).Values, func(i int, err error) error {
					return c.refuse(badRow(c.form, c.kind, rows, verdict{i, err}))
				})
			})
		}}
}

// NeedsResync implements [operator.Resyncer].
func (c *marker) NeedsResync() bool { return c.needsResync }

// NeedsResync implements [operator.Resyncer]. The sink cannot list the keys of its target, so it only warns.
func (*repeater) NeedsResync() bool { return false }

// warnOfStaleRows tells the user of a keyed sink without transactions that keys of earlier runs may remain in the target.
func warnOfStaleRows(kind string, ctx *operator.CommitterContext) {
	const remedy = "To get exactly the job's result, delete the keys or write to an empty target, and restart the job with --fresh"
	switch {
	case ctx.Log == nil:
	case ctx.Savepoint != nil:
		ctx.Log.Warn(kind+": the job starts from a savepoint. Keys that it wrote after that savepoint remain in the target "+
			"unless it writes them again. "+remedy, "sink", ctx.Name)
	case (ctx.Anew || ctx.Added) && ctx.Snapshot:
		ctx.Log.Warn(kind+": the job takes a new snapshot. If the target has keys from an earlier run that the snapshot lacks, "+
			"they remain. "+remedy, "sink", ctx.Name)
	}
}
