package replica

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/zeebo/xxh3"

	"github.com/weirflow/weir/connector/internal/claim"
	"github.com/weirflow/weir/connector/internal/txsink"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/engine/commitgroup"
	"github.com/weirflow/weir/operator"
)

// Database is a connection to a target with transactions. A database without transactional DDL commits with each statement that
// defines a table, and begins another transaction.
type Database interface {
	txsink.Connection
	// Markers returns the commit markers of a job by their operators, without locking them.
	Markers(ctx context.Context, job string) (map[string]claim.Mark, error)
	Exec(ctx context.Context, statements ...string) error
	Quote(n Name) string
	// Compare returns the condition that compares a column with a value.
	Compare(c Column, operator, value string) string
	// Failure classifies an error of another method.
	Failure(doing string, err error) error
	// Violated returns the table whose constraint an error names, if any.
	Violated(err error) Name

	// Locate returns the server as in a [Definition], and the name by which a source of that server would select a table.
	Locate(ctx context.Context, n Name) (server string, qualified Name, err error)
	// Describe returns nil for a table that does not exist.
	Describe(ctx context.Context, n Name) (*Existing, error)
	Create(ctx context.Context, n Name, t *Table) error
	// Alter does nothing if an alteration that reuses a name has been applied with the same token.
	Alter(ctx context.Context, n Name, t *Table, a Alteration, token string) error
	Rename(ctx context.Context, from, to Name) error
	// DropKey drops the primary key of a table whose rows are about to be replaced, and makes its columns nullable.
	DropKey(ctx context.Context, n Name, e *Existing) error
	AddKey(ctx context.Context, n Name, t *Table) error
	// Save creates the table of a [Carry] unless it exists. Restore copies its values to the target.
	Save(ctx context.Context, c *Carry) error
	Restore(ctx context.Context, c *Carry) error

	HasRows(ctx context.Context, n Name, t *Table) (bool, error)
	Write(ctx context.Context, w *Write) error
}

// Write is what one commit writes to one table of a [Database].
type Write struct {
	To    Name
	Table *Table
	// Each passes over the changes, and may be called again. If it is nil, the rows are to equal those of the table From.
	Each func(func(*Batch) error) error
	From Name
	// Turn is the position of the table among those that foreign keys link. One that refers to itself counts as referenced.
	Turn commitgroup.Turn
	// Careful indicates that the changes have failed one by one, so that the constraints must be checked on their result.
	Careful bool
}

// Existing is a table of a [Database].
type Existing struct {
	// Types has the type of each column in Columns.
	Columns, Types []string
	Key            []string
	// Replicated has the columns with the [ColumnComment], and Generated those that cannot be written.
	Replicated, Generated []string
}

// ColumnComment marks the columns that a job has created. It tells them from the user's when no definition does.
const ColumnComment = "Replicated by Weir"

func (e *Existing) typeOf(column string) string {
	if i := slices.Index(e.Columns, column); i >= 0 {
		return e.Types[i]
	}
	return ""
}

// databaseCommitter applies each checkpoint to a [Database] in one transaction.
type databaseCommitter struct {
	*txsink.Committer
	*converter
	context *operator.CommitterContext
	db      Database
	state   databaseState
	// careful has the tables for which [Write.Careful] is set.
	careful map[Name]bool
	pendingCommit
}

// pendingCommit is a commit in progress, which may take several transactions.
type pendingCommit struct {
	parts []*prepared
	set   *changeSet
	// plans are those of the last transaction. It omits the blocked tables, including those that the target has just rejected.
	plans    []*tablePlan
	rejected map[Name]bool
	// immediate checks the deferrable constraints after each statement, to find the table that violates one.
	immediate bool
}

// databaseState is stored with each checkpoint. It reveals a target that has lost rows.
type databaseState struct {
	// Epoch is the last checkpoint that was written.
	Epoch flow.Epoch `json:"epoch,omitempty"`
	// Filled has the tables that had rows after it.
	Filled map[string]bool `json:"filled,omitempty"`
}

var _ operator.Totaler = (*databaseCommitter)(nil)

// NewDatabaseCommitter returns the committer of a database, whose writer comes from [NewStageWriter].
func NewDatabaseCommitter(j *Job, job *operator.CommitterContext) (operator.Committer, error) {
	c := &databaseCommitter{converter: newConverter(j, job.Log), context: job, db: j.Target.Database(job), careful: map[Name]bool{},
		state: databaseState{Filled: map[string]bool{}}}
	c.Committer = txsink.New(job, txsink.Config{Kind: j.Target.Info.Kind, Label: "the target", Conn: c.db, Sink: c})
	return c, nil
}

func (c *databaseCommitter) Total() ([]byte, error) { return json.Marshal(&c.state) }

func (c *databaseCommitter) Resume(total []byte) error {
	if total == nil {
		return nil
	}
	return json.Unmarshal(total, &c.state)
}

func diverged(format string, args ...any) error {
	return flow.CodeTargetDiverged.Wrap(failure(format, args...), flow.StartFresh.Remedy().Suffix(" to load all tables again"))
}

// Start checks that the target has the checkpoint from which the job resumes.
func (c *databaseCommitter) Start(_ context.Context, _ txsink.Connection, restored flow.Epoch) error {
	switch marked := c.Marked.Epoch; {
	case c.context.Anew || restored == 0:
	case marked < c.state.Epoch:
		return diverged("the target has the job's checkpoints up to %d, but the job has written checkpoint %d, as after a restore of the "+
			"target from a backup", marked, c.state.Epoch)
	case marked > restored:
		return diverged("the target has checkpoint %d of the job, which resumes from the earlier checkpoint %d", marked, restored)
	}
	return nil
}

func (*databaseCommitter) Started(context.Context, txsink.Connection, bool) error { return nil }

func (c *databaseCommitter) Explain(doing string, _ []txsink.Share, err error) error {
	_, classified := errors.AsType[*flow.Failure](err)
	switch marker, fenced := errors.AsType[*txsink.MarkerError](err); {
	case classified:
		return err
	case !fenced:
		return c.db.Failure(doing, err)
	case marker.Exists:
		return failure("%w", err)
	}
	return flow.CodeTargetDiverged.Wrap(failure("%w from table weir_epochs of the target", claim.ErrUnknown),
		flow.StartFresh.Remedy().Suffix(" and %s to load all tables again", c.job.option("WITH ('stale-rows' = 'delete')", "DeleteStaleRows")))
}

func (c *databaseCommitter) Commit(ctx context.Context, epoch flow.Epoch, data [][]byte) error {
	return c.CommitAll(ctx, []operator.Committable{{Epoch: epoch, Prepared: data}})
}

func (c *databaseCommitter) CommitAll(ctx context.Context, all []operator.Committable) error {
	shares, err := txsink.Shares(all)
	if err != nil {
		return failure("%w; stop the job with its previous sink first", err)
	}
	for i := 0; i < len(shares) && err == nil; i++ {
		err = c.commit(ctx, shares[i])
	}
	return err
}

func (c *databaseCommitter) commit(ctx context.Context, s txsink.Share) (err error) {
	c.pendingCommit = pendingCommit{rejected: map[Name]bool{}, parts: make([]*prepared, len(s.Parts))}
	defer func() { c.pendingCommit = pendingCommit{} }()
	for i, part := range s.Parts {
		if c.parts[i], err = decodePrepared(part.Data); err != nil {
			return err
		}
	}
	if c.set, err = c.job.newChangeSet(c.parts); err != nil || len(c.set.changes) == 0 {
		return err
	}
	defer c.set.close()
	if err := c.isolate(func() error { return c.CommitShare(ctx, s) }); err != nil || c.Marked.Epoch > s.Last().Epoch {
		return err
	}
	for _, change := range c.set.changes {
		delete(c.state.Filled, change.after.Target.String())
		if change.ends() {
			if err := c.isolate(func() error { return c.endLoad(ctx, change) }); err != nil {
				return err
			}
		}
	}
	for _, p := range c.plans {
		if p.filled {
			c.state.Filled[p.after.Target.String()] = true
		}
	}
	if s.Origin == c.Own {
		c.state.Epoch = s.Last().Epoch
	}
	return nil
}

// Write applies the DDL of all tables, and then their rows.
func (c *databaseCommitter) Write(ctx context.Context, _ txsink.Connection, s *txsink.Share, _ commitgroup.Turn) error {
	if s.Origin == c.Own && c.Marked.Epoch < c.state.Epoch {
		return diverged("the target has lost checkpoint %d of the job, as after a failover to a standby that lagged", c.state.Epoch)
	}
	records, err := c.plan(ctx)
	if err != nil {
		return err
	}
	token := fmt.Sprintf("%d/%d", s.Last().Attempt, s.Last().Epoch)
	for _, p := range c.plans {
		if err := p.prepare(ctx, token); err != nil {
			return &tableError{err, p.change}
		}
	}
	if err := c.Lock(ctx, c.db, s); err != nil || len(s.Parts) == 0 { // DDL may have released the marker.
		return err
	}
	for o, m := range records {
		if err := c.db.SetMarker(ctx, o, m); err != nil {
			return err
		}
	}
	c.set.close()
	if err := c.set.load(ctx, c.context.Staging, c.parts); err != nil {
		return err
	}
	return c.writeRows(ctx)
}

// writeRows empties the truncated tables, children first, and then writes all tables in the order of their foreign keys.
func (c *databaseCommitter) writeRows(ctx context.Context) error {
	tables := make([]txsink.Name, len(c.plans))
	for i, p := range c.plans {
		tables[i] = txsink.Name(p.after.Target)
	}
	references, err := c.db.References(ctx, tables)
	if err == nil && c.immediate {
		err = c.db.Exec(ctx, "SET CONSTRAINTS ALL IMMEDIATE")
	}
	if err == nil {
		err = commitgroup.Write(len(tables), references, func(t commitgroup.Turn) error {
			if t.Referenced {
				if err := t.Rest(); err != nil {
					return err
				}
			}
			return c.plans[t.Index].clear(ctx)
		})
	}
	if err == nil {
		err = commitgroup.Write(len(tables), references, func(t commitgroup.Turn) (err error) {
			p := c.plans[t.Index]
			t.Referenced = slices.ContainsFunc(references, func(r commitgroup.Reference) bool { return r.Parent == t.Index })
			p.turn = t
			p.filled, err = p.write(ctx, c.set)
			return err
		})
	}
	if e, ok := errors.AsType[*commitgroup.Error](err); ok {
		return &tableError{e.Err, c.plans[e.Index].change}
	}
	return err
}

func (c *databaseCommitter) drop(ctx context.Context, n Name) error {
	return c.db.Exec(ctx, "DROP TABLE IF EXISTS "+c.db.Quote(n))
}

// stagingName returns the name of the table that collects a reload.
func stagingName(t *Table) Name {
	return Name{t.Target.Schema, fmt.Sprintf("%s%016x", stagingPrefix, xxh3.HashString(t.Target.Table))}
}

// publish disposes of the staging table of a reload that has ended. It follows the commit, because not every database can
// rename a table within a transaction.
func (c *databaseCommitter) publish(ctx context.Context, t *Table) error {
	staging, err := c.db.Describe(ctx, stagingName(t))
	if err != nil || staging == nil {
		return err
	}
	visible, err := c.db.Describe(ctx, t.Target)
	if err != nil {
		return err
	}
	rekeys, err := c.awaitsKey(ctx, t, false)
	if err == nil && rekeys && visible != nil {
		err = c.rekey(ctx, t, visible, staging)
	}
	switch {
	case err != nil:
	case visible == nil:
		err = c.db.Rename(ctx, stagingName(t), t.Target)
	default:
		err = c.drop(ctx, stagingName(t))
	}
	if err != nil || !rekeys {
		return err
	}
	return c.db.SetMarker(ctx, keyRecordOf(t), claim.Mark{})
}

// createdSuffix ends the record of a table's owner if the job has created the table, and so decides its columns.
const createdSuffix = " created"

// ownerOf returns the name under which the owner of a table is recorded among the commit markers.
func ownerOf(t *Table) claim.Origin {
	return claim.Origin{Job: "weir replication", Operator: t.Target.String()}
}

func ownerText(job string) string { return fmt.Sprintf("%016x", xxh3.HashString(job)) }

func parseOwner(m claim.Mark) (job string, created bool) {
	return strings.CutSuffix(m.Run, createdSuffix)
}
