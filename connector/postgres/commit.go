package postgres

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"hash/crc32"
	"strings"

	"github.com/weirflow/weir/connector/internal/claim"
	"github.com/weirflow/weir/connector/internal/dbrow"
	"github.com/weirflow/weir/connector/internal/resync"
	"github.com/weirflow/weir/connector/internal/txsink"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/engine/commitgroup"
	"github.com/weirflow/weir/operator"
)

// ErrReplaced is wrapped by a commit error when another run of the same job has started to write to the sink and has
// fenced this run.
var ErrReplaced = claim.ErrReplaced

// ErrUnknown is wrapped by a commit error when the commit marker is missing, so that it is unknown whether the rows of
// the checkpoint were written.
var ErrUnknown = claim.ErrUnknown

// committer implements [txsink.Sink] for the staged files of a [writer].
type committer struct {
	*txsink.Committer
	dbrow.Guarded
	*options
	ctx     *operator.CommitterContext
	columns []string
	guard   *dbrow.TargetGuard
}

var (
	_ operator.Resyncer     = (*committer)(nil)
	_ commitgroup.Recoverer = (*committer)(nil)

	errKilled = errors.New("killed") // what tests end a commit with
)

func newCommitter(o *options, columns []string, ctx *operator.CommitterContext) *committer {
	guard := &dbrow.TargetGuard{}
	if o.changes {
		target := resync.Target{Package: "postgres", Table: strings.Join(o.table, "."), Policy: o.staleRows, SQL: o.sqlSink}
		guard = dbrow.NewTargetGuard(target, o.config.Database+" "+quoted(o.epochs), ctx)
	}
	c := &committer{Guarded: guard, options: o, ctx: ctx, columns: columns, guard: guard}
	last := len(o.table) - 1
	c.Committer = txsink.New(ctx, txsink.Config{Kind: "postgres", Label: "table " + quoted(o.table), Sink: c, Committed: guard.Committed,
		Table: txsink.Name{Schema: strings.Join(o.table[:last], ""), Table: o.table[last]}, Conn: &connection{options: o, job: ctx}})
	return c
}

// CommitGroup implements [commitgroup.Committer]. Sinks share a connection only if it is encrypted as each of them
// requires, and has the same settings, of which search_path decides what their table names mean.
func (c *committer) CommitGroup() string {
	settings := crc32.NewIEEE()
	host := func(name string, port uint16, t *tls.Config) {
		fmt.Fprintf(settings, "%q %d ", name, port)
		if t != nil {
			fmt.Fprintln(settings, t.InsecureSkipVerify, t.VerifyPeerCertificate != nil)
		}
	}
	host(c.config.Host, c.config.Port, c.config.TLSConfig)
	for _, f := range c.config.Fallbacks {
		host(f.Host, f.Port, f.TLSConfig)
	}
	fmt.Fprintf(settings, "%q", c.config.RuntimeParams) // A map is printed in the order of its keys.
	return fmt.Sprintf("the PostgreSQL database %s:%d/%s (user %q, commit markers in %s, settings %08x)",
		c.config.Host, c.config.Port, c.config.Database, c.config.User, quoted(c.epochs), settings.Sum32())
}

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

// Start has the server plan the statements of a commit, which leaves no temporary table and no lock, and checks the table's rows.
func (c *committer) Start(ctx context.Context, conn txsink.Connection, restored flow.Epoch) error {
	db := markerTable{conn.(*connection), c.table}
	tx := db.tx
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
	if err != nil {
		return err
	}
	return c.guard.Recover(ctx, db, restored)
}

const undoSavepoint = "ROLLBACK TO weir; RELEASE weir"

// Started reports the rows that the table of an appending sink has when a job begins, if the user may read them.
func (c *committer) Started(ctx context.Context, conn txsink.Connection, wrote bool) error {
	var there bool
	if c.ctx.Anew && c.ctx.Tell != nil && len(c.keys) == 0 {
		_ = conn.(*connection).conn.QueryRow(ctx, "SELECT EXISTS (SELECT FROM "+quoted(c.table)+")").Scan(&there)
	}
	if err := c.step("claimed"); err != nil || !there {
		return err
	}
	whose := ""
	if wrote {
		whose = ", including rows that this job wrote before it was restarted from scratch"
	}
	text := fmt.Sprintf("table %s already had rows%s, which remain alongside the new ones; delete them before a run that should "+
		"replace them, or update them by key (PRIMARY KEY in SQL, postgres.Key in Go)", quoted(c.table), whose)
	if c.ctx.Replace {
		text += " (--replace-results removes only files)"
	}
	c.ctx.Tell(text)
	return nil
}

func (c *committer) Write(ctx context.Context, conn txsink.Connection, s *txsink.Share, turn commitgroup.Turn) error {
	db := markerTable{conn.(*connection), c.table}
	columns, files, err := stagedFiles(s.Parts)
	if err == nil {
		err = setTimeZone(ctx, db.tx, db.zone)
	}
	switch {
	case err != nil:
	case len(c.keys) == 0:
		err = c.appendAll(ctx, db.tx, columns, files)
	default:
		err = c.guard.Commit(ctx, db, s, func(check resync.Check) (int64, error) {
			return c.upsertAll(ctx, db.tx, columns, files, check, turn)
		})
	}
	if err != nil {
		return err
	}
	return c.step("applied")
}

func (o *options) step(name string) error {
	if o.testing.step == nil {
		return nil
	}
	return o.testing.step(name)
}
