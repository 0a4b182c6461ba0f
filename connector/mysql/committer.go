package mysql

import (
	"context"
	"log/slog"

	"github.com/weirflow/weir/connector/internal/claim"
	"github.com/weirflow/weir/connector/internal/dbrow"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/engine/commitgroup"
	"github.com/weirflow/weir/operator"
)

// transactionalCommitter is the committer of a connector.Sink with transactions.
type transactionalCommitter interface {
	operator.Committer
	operator.Resyncer
	operator.Auditor
	claim.Sharer
}

// committer adds the state of the guard to a committer, and makes it a member of a commit group.
type committer struct {
	transactionalCommitter
	sink  *sink
	guard *dbrow.TargetGuard
	log   *slog.Logger
	// transaction is the sink's part in the transaction that its group has begun last.
	transaction *transaction
}

var (
	_ operator.Totaler         = (*committer)(nil)
	_ operator.AtomicCommitter = (*committer)(nil)
	_ operator.Recoverer       = (*committer)(nil)
	_ commitgroup.Recoverer    = (*committer)(nil)
)

func (c *committer) Total() ([]byte, error)    { return c.guard.Total() }
func (c *committer) Resume(total []byte) error { return c.guard.Resume(total) }

func (c *committer) Recover(ctx context.Context, restored flow.Epoch) error {
	return c.RecoverTogether(ctx, []commitgroup.Member{{Committer: c}}, restored)
}

func (c *committer) Commit(ctx context.Context, epoch flow.Epoch, data [][]byte) error {
	return c.CommitAll(ctx, []operator.Committable{{Epoch: epoch, Prepared: data}})
}

func (c *committer) CommitAll(ctx context.Context, all []operator.Committable) error {
	return c.CommitTogether(ctx, []commitgroup.Member{{Committer: c, Committables: all}})
}
