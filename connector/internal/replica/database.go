package replica

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"

	"github.com/zeebo/xxh3"

	"github.com/weirflow/weir/connector/internal/claim"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
)

// Database is a connection to a target with transactions. Its errors are classified. Its methods run in one transaction until
// Commit, except that a database without transactional DDL commits it with each method that defines a table.
type Database interface {
	// Marker locks and returns a commit marker.
	Marker(ctx context.Context, o claim.Origin) (m claim.Mark, exists bool, err error)
	SetMarker(ctx context.Context, o claim.Origin, m claim.Mark) error
	Commit(ctx context.Context) error

	// Locate returns the server as in a [Definition], and the name by which a source of that server would select a table.
	Locate(ctx context.Context, n Name) (server string, qualified Name, err error)
	// Describe returns nil for a table that does not exist.
	Describe(ctx context.Context, n Name) (*Existing, error)
	Create(ctx context.Context, n Name, t *Table) error
	// Alter does nothing if an alteration that reuses a name has been applied with the same token.
	Alter(ctx context.Context, n Name, t *Table, a Alteration, token string) error
	Drop(ctx context.Context, n Name) error
	Rename(ctx context.Context, from, to Name) error
	// DropKey drops the primary key of a table whose rows are about to be replaced, and makes its columns nullable.
	DropKey(ctx context.Context, n Name, e *Existing) error
	AddKey(ctx context.Context, n Name, t *Table) error
	// Save creates the table of a [Carry] unless it exists. Restore copies its values to the target.
	Save(ctx context.Context, c *Carry) error
	Restore(ctx context.Context, c *Carry) error

	HasRows(ctx context.Context, n Name, t *Table) (bool, error)
	Clear(ctx context.Context, n Name) error
	Write(ctx context.Context, n Name, t *Table, b *Batch) error
	// Merge makes the rows of a table equal to those of another.
	Merge(ctx context.Context, from, to Name, t *Table) error
	Close()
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
	auditor
	claim.Claim
	*converter
	context *operator.CommitterContext
	connect func(context.Context) (Database, error)
	db      Database // nil after an error
	state   databaseState
}

// databaseState is stored with each checkpoint. It reveals a target that has lost rows.
type databaseState struct {
	// Epoch is the last checkpoint that was written.
	Epoch flow.Epoch `json:"epoch,omitempty"`
	// Filled has the tables that had rows after it.
	Filled map[string]bool `json:"filled,omitempty"`
}

var _ interface {
	operator.Recoverer
	operator.AtomicCommitter
	operator.Totaler
	operator.Auditor
} = (*databaseCommitter)(nil)

// NewDatabaseCommitter returns the committer of a database, whose writer comes from [NewStageWriter].
func NewDatabaseCommitter(j *Job, job *operator.CommitterContext, connect func(context.Context) (Database, error)) operator.Committer {
	own := claim.Origin{Job: string(job.Job), Operator: string(job.Operator)}
	return &databaseCommitter{converter: newConverter(j, job.Log), context: job, connect: connect,
		Claim: claim.Claim{Own: own, Attempt: job.Attempt, Run: strconv.FormatUint(rand.Uint64(), 36)},
		state: databaseState{Filled: map[string]bool{}}}
}

func (c *databaseCommitter) Total() ([]byte, error) { return json.Marshal(&c.state) }

func (c *databaseCommitter) Resume(total []byte) error {
	if total == nil {
		return nil
	}
	return json.Unmarshal(total, &c.state)
}

func (c *databaseCommitter) Close() error {
	if c.db != nil {
		c.db.Close()
		c.db = nil
	}
	return nil
}

// transact calls fn with a connection, and commits. An error ends the connection, and with it the transaction.
func (c *databaseCommitter) transact(ctx context.Context, fn func() error) (err error) {
	reused := c.db != nil
	if !reused {
		if c.db, err = c.connect(ctx); err != nil {
			c.db = nil
			return err
		}
	}
	if err = fn(); err == nil {
		err = c.db.Commit(ctx)
	}
	if err == nil {
		return nil
	}
	_ = c.Close() // It cannot fail.
	// The server may have closed an idle connection, and a new one knows the present columns of the tables.
	if reused && ctx.Err() == nil {
		return c.transact(ctx, fn)
	}
	return err
}

// Recover fences earlier runs, and checks that the target has the checkpoint from which the job resumes.
func (c *databaseCommitter) Recover(ctx context.Context, restored flow.Epoch) error {
	err := c.transact(ctx, func() error {
		now, _, err := c.db.Marker(ctx, c.Own)
		switch {
		case err != nil:
			return err
		case c.context.Anew || restored == 0:
		case now.Epoch < c.state.Epoch:
			return flow.CodeTargetDiverged.Wrap(failure("the target has the job's checkpoints up to %d, but the job has written "+
				"checkpoint %d, as after a restore of the target from a backup", now.Epoch, c.state.Epoch),
				flow.StartFresh.Remedy().Suffix(" to load all tables again"))
		case now.Epoch > restored:
			return flow.CodeTargetDiverged.Wrap(failure("the target has checkpoint %d of the job, which resumes from the earlier "+
				"checkpoint %d", now.Epoch, restored),
				flow.StartFresh.Remedy().Suffix(" to load all tables again"))
		}
		return c.db.SetMarker(ctx, c.Own, claim.Mark{Attempt: c.Attempt, Epoch: restored, Run: c.Run})
	})
	c.Claimed = err == nil
	return err
}

func (c *databaseCommitter) Commit(ctx context.Context, epoch flow.Epoch, data [][]byte) error {
	return c.CommitAll(ctx, []operator.Committable{{Epoch: epoch, Prepared: data}})
}

func (c *databaseCommitter) CommitAll(ctx context.Context, all []operator.Committable) error {
	groups, err := claim.Groups(all, decodePrepared)
	for i := 0; i < len(groups) && err == nil; i++ {
		err = c.commit(ctx, groups[i])
	}
	return err
}

func (c *databaseCommitter) commit(ctx context.Context, g claim.Group[*prepared]) error {
	parts, _ := g.Unwritten(func(claim.Mark) (bool, error) { return false, nil }) // The function cannot fail.
	set, err := c.job.newChangeSet(parts)
	if err != nil || len(set.changes) == 0 {
		return err
	}
	defer set.close()
	at, superseded := g.Last(), false
	var filled map[string]bool
	err = c.transact(ctx, func() error {
		filled = map[string]bool{}
		now, written, err := c.lock(ctx, g.Origin, at)
		superseded = now.Epoch > at.Epoch
		if err != nil || written {
			return err
		}
		plans := make([]tablePlan, len(set.changes))
		for i, change := range set.changes {
			plans[i] = tablePlan{change: change, databaseCommitter: c}
			if err := plans[i].prepare(ctx, fmt.Sprintf("%d/%d", at.Attempt, at.Epoch)); err != nil {
				return c.job.explain(change.after, err)
			}
		}
		if now, written, err = c.lock(ctx, g.Origin, at); err != nil || written { // DDL may have released the marker.
			return err
		}
		set.close()
		if err := set.load(ctx, c.context.Staging, parts); err != nil {
			return err
		}
		for i := range plans {
			if filled[plans[i].after.Target.String()], err = plans[i].write(ctx, set); err != nil {
				return c.job.explain(plans[i].after, err)
			}
		}
		return c.db.SetMarker(ctx, g.Origin, c.Next(g.Origin, now, at))
	})
	if err != nil || superseded {
		return err
	}
	for _, change := range set.changes {
		name := change.after.Target.String()
		c.state.Filled[name] = filled[name]
		if !filled[name] {
			delete(c.state.Filled, name)
		}
		if change.ends() {
			if err := c.transact(ctx, func() error { return c.publish(ctx, change.after) }); err != nil {
				return c.job.explain(change.after, err)
			}
		}
	}
	if g.Origin == c.Own {
		c.state.Epoch = at.Epoch
	}
	return nil
}

// lock locks a commit marker, and reports whether it covers a checkpoint.
func (c *databaseCommitter) lock(ctx context.Context, o claim.Origin, at claim.Mark) (now claim.Mark, written bool, err error) {
	now, exists, err := c.db.Marker(ctx, o)
	if err != nil {
		return now, false, err
	}
	switch written, err = c.Written(o, now, exists, at); {
	case errors.Is(err, claim.ErrReplaced) && exists:
		err = failure("%w: only one instance of a job may run at a time, so give the other instance a different name", err)
	case err != nil:
		err = flow.CodeTargetDiverged.Wrap(failure("%w from table weir_epochs of the target", claim.ErrUnknown),
			flow.StartFresh.Remedy().Suffix(" and %s to load all tables again", c.job.option("WITH ('stale-rows' = 'delete')",
				"DeleteStaleRows")))
	case !written && o == c.Own && now.Epoch < c.state.Epoch:
		err = flow.CodeTargetDiverged.Wrap(failure("the target has lost checkpoint %d of the job, as after a failover to a standby that "+
			"lagged", c.state.Epoch),
			flow.StartFresh.Remedy().Suffix(" to load all tables again"))
	}
	return now, written, err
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
		err = c.db.Drop(ctx, stagingName(t))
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
