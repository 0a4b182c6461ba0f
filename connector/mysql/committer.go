package mysql

import (
	"context"
	"fmt"
	"hash/crc32"
	"reflect"
	"strings"

	"github.com/weirflow/weir/connector/internal/dbrow"
	"github.com/weirflow/weir/connector/internal/resync"
	"github.com/weirflow/weir/connector/internal/txsink"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/engine/commitgroup"
	"github.com/weirflow/weir/operator"
)

// committer implements [txsink.Sink] for the rows that the writers of a connector.Sink have staged.
type committer struct {
	*txsink.Committer
	txsink.Stage
	dbrow.Guarded
	sink  *sink
	guard *dbrow.TargetGuard
	job   *operator.CommitterContext
	// load returns a slice of records, which is valid until the next call.
	load func(*flow.Rows) reflect.Value
}

var _ commitgroup.Recoverer = (*committer)(nil)

func newCommitter(s *sink, job *operator.CommitterContext, stage txsink.Stage, load func(*flow.Rows) reflect.Value) *committer {
	guard := &dbrow.TargetGuard{}
	if s.changes {
		target := resync.Target{Package: "mysql", Table: strings.ReplaceAll(s.table.String(), "`", ""), Policy: s.staleRows, SQL: s.sqlSink}
		guard = dbrow.NewTargetGuard(target, s.database+" "+s.epochs.String(), job)
	}
	c := &committer{Stage: stage, Guarded: guard, sink: s, guard: guard, job: job, load: load}
	c.Committer = txsink.New(job, txsink.Config{Kind: "mysql", Label: "table " + s.table.String(), Sink: c, Committed: guard.Committed,
		Table: txsink.Name{Schema: s.table.database, Table: s.table.table},
		Conn:  &connection{server: s.server, epochs: s.qualified(s.epochs), log: job.Log, step: s.step}})
	return c
}

// CommitGroup implements [commitgroup.Committer]. Sinks with different TLS settings share no connection.
func (c *committer) CommitGroup() string {
	s := c.sink
	return fmt.Sprintf("the MySQL database %s/%s (user %q, commit markers in %v, settings %08x)",
		s.address, s.database, s.user, s.qualified(s.epochs), crc32.ChecksumIEEE([]byte(s.parameters)))
}

// join returns the sink's part in a transaction. It inspects the table if necessary.
func (c *committer) join(ctx context.Context, conn txsink.Connection) (t *transaction, err error) {
	s := c.sink
	t = &transaction{sink: s, tableWriter: tableWriter{conn.(*connection), s.form.Load()}}
	if t.shape == nil || s.keyCheck.Fails() {
		ctx, cancel := context.WithTimeout(ctx, callTimeout)
		defer cancel()
		if t.shape, err = s.look(ctx, t.session); err == nil {
			err = s.keyCheck.Check(t.shape.table.String(), t.shape.key, c.job.Log)
		}
		if err == nil {
			s.form.Store(t.shape)
		}
	}
	return t, t.failed("writing to table "+s.table.String(), err)
}

func (c *committer) Start(ctx context.Context, conn txsink.Connection, restored flow.Epoch) error {
	t, err := c.join(ctx, conn)
	if err != nil {
		return err
	}
	return t.failed("inspecting table "+t.shape.table.String(), c.guard.Recover(ctx, markerTable{t.tableWriter}, restored))
}

func (c *committer) Write(ctx context.Context, conn txsink.Connection, s *txsink.Share, turn commitgroup.Turn) error {
	t, err := c.join(ctx, conn)
	if err != nil {
		return err
	}
	runs := c.Runs(ctx, s)
	a := &applier{transaction: t, skipsRejected: c.job.Bad.Mode != operator.BadFail, turn: turn}
	a.records = func(do func(reflect.Value, func(int, error) error) error) error {
		return runs(func(rows *flow.Rows, reject func(int, error) error) error {
			records := c.load(rows)
			return do(records, t.rejecting(records, reject))
		})
	}
	if len(t.keys) == 0 {
		return a.records(func(records reflect.Value, reject func(int, error) error) error {
			return t.appendAll(ctx, records, reject)
		})
	}
	err = c.guard.Commit(ctx, markerTable{t.tableWriter}, s, func(check resync.Check) (int64, error) {
		err := a.apply(ctx, check)
		return a.added, err
	})
	if err == nil {
		err = t.step("applied")
	}
	return t.failed("writing to table "+t.shape.table.String(), err)
}
