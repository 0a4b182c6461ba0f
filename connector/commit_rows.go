package connector

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/weirflow/weir/connector/internal/claim"
	"github.com/weirflow/weir/connector/internal/resync"
	"github.com/weirflow/weir/connector/internal/txsink"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/engine/commitgroup"
	"github.com/weirflow/weir/operator"
)

type untypedTransaction interface {
	Mark(ctx context.Context, name string) (string, error)
	SetMark(ctx context.Context, name, mark string) error
	Commit(ctx context.Context) error
	Rollback() error
}

// transaction is a [Transaction] of any rows.
type transaction struct {
	untypedTransaction
	write writeFunc
}

// transactions implements [txsink.Connection] with the function Begin of a [Sink].
type transactions struct {
	limits
	start func(context.Context) (transaction, error)
	tx    transaction
	// end ends the context of tx. It is nil between transactions.
	end func()
}

func (t *transactions) Begin(ctx context.Context, _ string) error {
	tx, end, err := begin(ctx, "Begin", t.timeout, t.start)
	if err != nil {
		end()
		return fmt.Errorf("beginning a transaction: %w", err)
	}
	t.tx = tx
	t.end = end
	return nil
}

func (t *transactions) Marker(ctx context.Context, o claim.Origin) (claim.Mark, bool, error) {
	text, err := call(ctx, "Mark", t.timeout, func(ctx context.Context) (string, error) { return t.tx.Mark(ctx, o.String()) })
	if err != nil {
		return claim.Mark{}, false, fmt.Errorf("reading the commit marker: %w", err)
	}
	return txsink.ParseMark(o, text)
}

func (t *transactions) SetMarker(ctx context.Context, o claim.Origin, m claim.Mark) error {
	if err := do(ctx, "SetMark", t.timeout, func(ctx context.Context) error { return t.tx.SetMark(ctx, o.String(), txsink.FormatMark(m)) }); err != nil {
		return fmt.Errorf("writing the commit marker: %w", err)
	}
	return nil
}

func (*transactions) References(context.Context, []txsink.Name) ([]commitgroup.Reference, error) {
	return nil, nil
}

func (t *transactions) Commit(ctx context.Context) error {
	if err := do(ctx, "Commit", t.timeout, t.tx.Commit); err != nil {
		return fmt.Errorf("committing the transaction: %w", err)
	}
	t.end()
	t.end = nil
	return nil
}

func (t *transactions) Close() error {
	if t.end == nil {
		return nil
	}
	defer t.end()
	t.end = nil
	return t.tx.Rollback()
}

func (t *transactions) Retry(err error, failing time.Duration) (time.Duration, bool) {
	return new(trouble).pause(err, t.patience-failing)
}

// marker is the committer of a sink whose target has transactions.
type marker struct {
	*txsink.Committer
	staged
	limits
}

var _ txsink.Stage = (*marker)(nil)

func newMarker(ctx *operator.CommitterContext, form *rowForm, l limits, begin func(context.Context) (transaction, error)) *marker {
	c := &marker{staged: staged{ctx: ctx, form: form}, limits: l}
	c.Committer = txsink.New(ctx, txsink.Config{Kind: l.kind, Conn: &transactions{limits: l, start: begin}, Sink: c})
	return c
}

func (*marker) Start(context.Context, txsink.Connection, flow.Epoch) error { return nil }

func (c *marker) Started(_ context.Context, _ txsink.Connection, wrote bool) error {
	if c.ctx.Anew && wrote && c.ctx.Tell != nil && c.form.key == nil {
		c.ctx.Tell("the target contains rows that this job wrote before it was restarted from scratch; they remain alongside the new rows")
	}
	return nil
}

// Write applies the bad-record policy before the commit, so that a job that fails because of a rejected row has written nothing.
func (c *marker) Write(ctx context.Context, conn txsink.Connection, s *txsink.Share, _ commitgroup.Turn) error {
	tx := conn.(*transactions).tx
	at := s.Last()
	c.begin(s.Origin, at)
	batches := 0
	return c.eachBatch(ctx, s.Parts, func(rows *flow.Rows) error {
		id := fmt.Sprintf("%v/%d/%d/%d", s.Origin, at.Attempt, at.Epoch, batches)
		batches++
		said, err := call(ctx, "Write", c.timeout, func(ctx context.Context) (verdicts, error) { return tx.write(ctx, rows, id) })
		if err == nil && len(said.again) > 0 {
			err = said.again[0].err // The whole transaction is retried.
		}
		for i := 0; i < len(said.refused) && err == nil; i++ {
			err = c.refuse(badRow(c.form, c.kind, rows, said.refused[i]))
		}
		return err
	})
}

// eachBatch passes over the staged rows in batches of the sink's size.
func (c *marker) eachBatch(ctx context.Context, parts []txsink.Part, do func(*flow.Rows) error) error {
	filling := &batch{}
	err := c.each(ctx, parts, func(rows *flow.Rows) error {
		for i := range rows.Values.Len {
			filling.add(c.form, rows, i, c.form.keyOf(rows, i))
			if filling.full(&c.limits) {
				if err := do(&filling.Rows); err != nil {
					return err
				}
				filling = &batch{}
			}
		}
		return nil
	})
	if err != nil || filling.Values.Len == 0 {
		return err
	}
	return do(&filling.Rows)
}

// Runs implements [txsink.Stage].
func (c *marker) Runs(ctx context.Context, s *txsink.Share) txsink.Runs {
	c.begin(s.Origin, s.Last())
	each := c.eachBatch
	if c.form.key != nil { // The writer has staged full batches.
		each = c.each
	}
	return func(do func(*flow.Rows, func(int, error) error) error) error {
		return each(ctx, s.Parts, func(rows *flow.Rows) error {
			return do(rows, func(i int, err error) error { return c.refuse(badRow(c.form, c.kind, rows, verdict{i, err})) })
		})
	}
}

func (c *marker) Explain(doing string, shares []txsink.Share, err error) error {
	switch {
	case shares == nil:
		return fmt.Errorf("%s: %s: %w", c.kind, doing, external(err))
	case errors.Is(err, ErrReplaced) || errors.Is(err, ErrUnknown):
		err = &flow.Failure{Domain: flow.DomainExternal, Cause: err}
	case !mends(err) && !errors.Is(err, resync.ErrUndecided): // Every restart repeats this commit.
		at := shares[0].Last()
		at.Run = "-"
		err = flow.Advise(err, flow.SkipCheckpoint.Remedy().Prefix("no rows of this checkpoint were written; ").
			Suffix("set the commit marker %q to %q", shares[0].Origin, txsink.FormatMark(at)))
	}
	return fmt.Errorf("%s: %w", c.kind, flow.During(doing, external(err)))
}

// NeedsResync implements [operator.Resyncer].
func (*marker) NeedsResync() bool { return false }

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
