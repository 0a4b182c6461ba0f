package postgres

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/weirflow/weir/connector/internal/claim"
	"github.com/weirflow/weir/connector/internal/dbrow"
	"github.com/weirflow/weir/connector/internal/resync"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/base/retry"
	"github.com/weirflow/weir/internal/engine/commitgroup"
	"github.com/weirflow/weir/operator"
)

// ErrReplaced is wrapped by a commit error when another run of the same job has started to write to the sink and has
// fenced this run.
var ErrReplaced = claim.ErrReplaced

// ErrUnknown is wrapped by a commit error when the commit marker is missing, so that it is unknown whether the rows of
// the checkpoint were written.
var ErrUnknown = claim.ErrUnknown

// committer is the job's side of a sink. Each of its transactions begins by locking
// the mark: of two committers one waits until the other has ended, and then sees what
// it has done.
type committer struct {
	*options
	ctx     *operator.CommitterContext
	columns []string
	claim.Claim
	conn  *pgx.Conn // nil except in the first committer of a group
	guard *dbrow.TargetGuard
}

var (
	_ operator.Recoverer       = (*committer)(nil)
	_ operator.AtomicCommitter = (*committer)(nil)
	_ operator.Resyncer        = (*committer)(nil)
	_ operator.Totaler         = (*committer)(nil)
	_ operator.Auditor         = (*committer)(nil)
	_ commitgroup.Recoverer    = (*committer)(nil)

	errKilled = errors.New("killed") // what tests end a commit with
)

func newCommitter(o *options, columns []string, ctx *operator.CommitterContext) *committer {
	guard := &dbrow.TargetGuard{}
	if o.changes {
		target := resync.Target{Package: "postgres", Table: strings.Join(o.table, "."), Policy: o.staleRows, SQL: o.sqlSink}
		guard = dbrow.NewTargetGuard(target, o.config.Database+" "+quoted(o.epochs), ctx)
	}
	return &committer{
		options: o, ctx: ctx, columns: columns, guard: guard,
		Claim: claim.Claim{Own: claim.Origin{Job: string(ctx.Job), Operator: string(ctx.Operator)}, Attempt: ctx.Attempt, Run: strconv.FormatUint(rand.Uint64(), 36)},
	}
}

// Commit writes the rows of a checkpoint, unless they have been written.
func (c *committer) Commit(ctx context.Context, epoch flow.Epoch, data [][]byte) error {
	return c.CommitAll(ctx, []operator.Committable{{Epoch: epoch, Prepared: data}})
}

// CommitAll writes the rows of several checkpoints in one transaction, except those that have been written.
func (c *committer) CommitAll(ctx context.Context, all []operator.Committable) error {
	return c.CommitTogether(ctx, []commitgroup.Member{{Committer: c, Committables: all}})
}

// Total implements [operator.Totaler].
func (c *committer) Total() ([]byte, error) { return c.guard.Total() }

// Resume implements [operator.Totaler].
func (c *committer) Resume(total []byte) error { return c.guard.Resume(total) }

// Records counts the rows of staged files.
func (c *committer) Records(data [][]byte) (int64, error) {
	var n int64
	for _, d := range data {
		p, err := decode(d)
		if err != nil {
			return 0, fmt.Errorf("postgres: counting rows: %w", err)
		}
		for _, f := range p.Files {
			n += f.Rows + f.Replaced
		}
	}
	return n, nil
}

// Recover takes over the sink, and looks whether the table is what the sink needs.
func (c *committer) Recover(ctx context.Context, restored flow.Epoch) error {
	return c.RecoverTogether(ctx, []commitgroup.Member{{Committer: c}}, restored)
}

// explain has the server plan the statements of a commit. It leaves no temporary table and no lock.
func (c *committer) explain(ctx context.Context, tx pgx.Tx) error {
	explain := c.explainAppend
	if len(c.keys) > 0 {
		explain = c.explainUpsert
	}
	_, err := tx.Exec(ctx, "SAVEPOINT weir")
	if err == nil {
		err = explain(ctx, tx)
	}
	if err == nil {
		_, err = tx.Exec(ctx, undoSavepoint)
	}
	return err
}

const undoSavepoint = "ROLLBACK TO weir; RELEASE weir"

// claim writes the marker that fences earlier runs, and stores theirs in before.
func (c *committer) claim(ctx context.Context, tx pgx.Tx, restored flow.Epoch, before *claim.Mark) error {
	m, _, err := c.lock(ctx, tx, c.Own)
	if err != nil {
		return err
	}
	if m.Run != c.Run { // Otherwise an earlier try has written it.
		*before = m
	}
	if err := c.guard.Recover(ctx, markerTable{c, tx}, restored); err != nil {
		return err
	}
	return c.put(ctx, tx, c.Own, claim.Mark{Attempt: c.Attempt, Epoch: restored, Run: c.Run})
}

// greet tells of rows that are there when a job begins. own says that the job has written some, before it was
// started anew.
func (c *committer) greet(ctx context.Context, conn *pgx.Conn, own bool) {
	var there bool
	// Who may only insert is not told.
	if err := conn.QueryRow(ctx, "SELECT EXISTS (SELECT FROM "+quoted(c.table)+")").Scan(&there); err != nil || !there {
		return
	}
	whose := ""
	if own {
		whose = ", including rows that this job wrote before it was restarted from scratch"
	}
	text := fmt.Sprintf("table %s already had rows%s, which remain alongside the new ones; delete them before a run that should "+
		"replace them, or update them by key (PRIMARY KEY in SQL, postgres.Key in Go)", quoted(c.table), whose)
	if c.ctx.Replace {
		text += " (--replace-results removes only files)"
	}
	c.ctx.Tell(text)
}

// commitBackoff has the delays between the attempts of a commit.
var commitBackoff = retry.Backoff{Min: 200 * time.Millisecond, Max: time.Second}

// try calls fn until it succeeds, or fails in a way that another try does not mend.
func (c *committer) try(ctx context.Context, fn func() error) error {
	for n := 1; ; n++ {
		err := fn()
		if err == nil {
			return nil
		}
		c.drop()
		if n == 3 || ctx.Err() != nil || !mends(err) && !mayHaveChanged(err) {
			return err
		}
		c.ctx.Log.Warn("postgres: writing the rows of a checkpoint failed, retrying", "sink", c.ctx.Name, "err", err, "try", n)
		if err := retry.Sleep(ctx, commitBackoff.Delay(n)); err != nil {
			return err
		}
	}
}

// transact runs fn in a transaction of its own. Whether it was committed when the
// answer is lost is for the next try to see, by the mark.
func (c *committer) transact(ctx context.Context, tables string, fn func(pgx.Tx) error) error {
	if err := c.open(ctx); err != nil {
		return err
	}
	defer c.reportSlow(ctx, tables)()
	tx, err := c.conn.Begin(ctx)
	if err != nil {
		return fmt.Errorf("beginning a transaction: %w", err)
	}
	if err = c.step("begun"); err == nil {
		err = c.limit(ctx, tx)
	}
	if err == nil {
		err = fn(tx)
	}
	if errors.Is(err, errDone) {
		return tx.Rollback(ctx)
	}
	if err != nil {
		return err // the connection is closed, and with it the transaction
	}
	if err := c.step("written"); err != nil {
		return err
	}
	if err := tx.Commit(ctx); err != nil {
		return fmt.Errorf("committing the transaction: %w", err)
	}
	return c.step("ended")
}

// lockShare locks the marker of a share, and finds out which of its checkpoints have not been written.
func (c *committer) lockShare(ctx context.Context, tx pgx.Tx, s *claim.Share[prepared]) error {
	o, at := s.Origin, s.Last()
	now, there, err := c.lock(ctx, tx, o)
	if err != nil {
		return err
	}
	s.Now = now
	s.Parts, err = s.Unwritten(func(at claim.Mark) (bool, error) { return c.Written(o, now, there, at) })
	switch {
	case errors.Is(err, ErrReplaced):
		return fmt.Errorf("%w: according to table %s (attempt %d, checkpoint %d; this is attempt %d); only one instance of a job may run at a time, so give the other instance a different name",
			err, quoted(c.epochs), now.Attempt, now.Epoch, c.Attempt)
	case err != nil:
		return fmt.Errorf("%w: table %s has no row for job %q and sink %q, although it had one when checkpoint %d was written; check whether the rows of that checkpoint are in the target table, "+
			"and insert (job, sink, attempt, epoch, nonce) = ('%[3]s', '%[4]s', %[6]d, %[5]d, '-') if they are, or the same with epoch %[7]d if they are not",
			err, quoted(c.epochs), o.Job, o.Operator, at.Epoch, at.Attempt, at.Epoch-1)
	}
	return nil
}

// write writes the rows of a share, and its marker.
func (c *committer) write(ctx context.Context, tx pgx.Tx, s *claim.Share[prepared], turn commitgroup.Turn) error {
	o, at, parts := s.Origin, s.Last(), s.Parts
	columns, files, err := stagedFiles(parts)
	switch {
	case err != nil:
	case len(c.keys) == 0:
		err = c.appendAll(ctx, tx, columns, files)
	default:
		complete := resync.Complete(c.ctx, parts, func(p prepared) resync.Completeness { return p.Complete })
		err = c.guard.Commit(ctx, markerTable{c, tx}, o, at.Epoch, complete, func(check resync.Check) (int64, error) {
			return c.upsertAll(ctx, tx, columns, files, check, turn)
		})
	}
	if err != nil {
		return err
	}
	if err := c.put(ctx, tx, o, c.Next(o, s.Now, at)); err != nil {
		return err
	}
	return c.step("applied")
}

// Close ends the connection.
func (c *committer) Close() error {
	c.drop()
	return nil
}

func (c *committer) drop() {
	hangUp(c.conn)
	c.conn = nil
}

func (c *committer) step(name string) error {
	if c.testing.step == nil {
		return nil
	}
	return c.testing.step(name)
}
