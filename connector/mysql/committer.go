package mysql

import (
	"context"
	"fmt"
	"log/slog"
	"time"

	"github.com/weirflow/weir/connector/internal/dbrow"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
)

// transactionalCommitter is the committer of a connector.Sink with transactions.
type transactionalCommitter interface {
	operator.Committer
	operator.AtomicCommitter
	operator.Recoverer
	operator.Resyncer
	operator.Auditor
}

// committer adds the state of the guard to a committer, and logs its slow transactions.
type committer struct {
	transactionalCommitter
	guard *dbrow.TargetGuard
	table name
	log   *slog.Logger
}

var _ operator.Totaler = (*committer)(nil)

func (c *committer) Total() ([]byte, error)    { return c.guard.Total() }
func (c *committer) Resume(total []byte) error { return c.guard.Resume(total) }

func (c *committer) Recover(ctx context.Context, restored flow.Epoch) error {
	defer c.reportSlow(ctx)()
	return c.transactionalCommitter.Recover(ctx, restored)
}

func (c *committer) Commit(ctx context.Context, epoch flow.Epoch, data [][]byte) error {
	return c.CommitAll(ctx, []operator.Committable{{Epoch: epoch, Prepared: data}})
}

func (c *committer) CommitAll(ctx context.Context, all []operator.Committable) error {
	defer c.reportSlow(ctx)()
	if err := c.transactionalCommitter.CommitAll(ctx, all); err != nil {
		return err
	}
	c.guard.Committed(all)
	return nil
}

func (c *committer) reportSlow(ctx context.Context) (stop func()) {
	return dbrow.ReportSlow(ctx, dbrow.SlowCommit, func(_ context.Context, elapsed time.Duration) {
		c.log.Warn(fmt.Sprintf("mysql: still writing to table %v after %v; SHOW PROCESSLIST shows whether the sink waits for a lock",
			c.table, elapsed))
	})
}
