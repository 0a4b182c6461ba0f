package replica

import (
	"context"
	"errors"

	"github.com/weirflow/weir/connector/internal/claim"
	"github.com/weirflow/weir/connector/internal/txsink"
)

// blockedJob is the job of the commit markers that record the blocked tables of a database.
const blockedJob = "weir blocked table"

func blockRecordOf(t *Table) claim.Origin {
	return claim.Origin{Job: blockedJob, Operator: t.Target.String()}
}

// tableError is an error that occurred while a table was altered or written.
type tableError struct {
	error
	table *change
}

func (e *tableError) Unwrap() error { return e.error }

// plan chooses the tables that a transaction writes, and returns the records that it must set.
func (c *databaseCommitter) plan(ctx context.Context) (map[claim.Origin]claim.Mark, error) {
	stored, err := c.db.Markers(ctx, blockedJob)
	records := map[claim.Origin]claim.Mark{}
	c.plans = nil
	for _, change := range c.set.changes {
		t := change.after
		state := change.follow(stored[t.Target.String()].Run)
		if c.rejected[t.Target] {
			state = stateRejected
		}
		if state != "" {
			records[blockRecordOf(t)] = blockMark(change.id, t, state)
		}
		if state != stateRejected {
			c.plans = append(c.plans, &tablePlan{change: change, databaseCommitter: c})
		}
	}
	return records, err
}

// endLoad publishes a reload that has ended, unless the target has rejected it.
func (c *databaseCommitter) endLoad(ctx context.Context, change *change) error {
	t := change.after
	err := c.Transact(ctx, "table "+t.Target.String(), func(txsink.Connection) error {
		stored, err := c.db.Markers(ctx, blockedJob)
		state := stored[t.Target.String()].Run
		switch {
		case err != nil || state == stateRejected:
			return err
		case c.rejected[t.Target]:
			return c.db.SetMarker(ctx, blockRecordOf(t), blockMark(change.id, t, stateRejected))
		}
		if err := c.publish(ctx, t); err != nil || state == "" {
			return err
		}
		return c.db.SetMarker(ctx, blockRecordOf(t), claim.Mark{})
	})
	if err != nil {
		return &tableError{c.Explain("publishing the snapshot", nil, err), change}
	}
	return nil
}

// isolate repeats a transaction that fails because of one table. It first writes that table carefully, on a new connection that
// knows its present columns, and then blocks it.
func (c *databaseCommitter) isolate(transaction func() error) error {
	for {
		err := transaction()
		if err == nil {
			return nil
		}
		named := c.db.Violated(err)
		var failed *change
		for _, p := range c.plans { // Only its error tells whose deferred constraint has failed.
			if p.after.Target == named || failed == nil && p.after.Target == (Name{Table: named.Table}) {
				failed = p.change
			}
		}
		if e, ok := errors.AsType[*tableError](err); ok {
			failed = e.table
		}
		switch {
		case failed == nil && !c.immediate && named.Table != "":
			c.immediate = true
		case failed == nil:
			return err
		case !failed.blockedBy(err), c.rejected[failed.after.Target]:
			return c.job.explain(failed.after, err)
		case !c.careful[failed.after.Target]:
			c.careful[failed.after.Target] = true
		default:
			delete(c.careful, failed.after.Target)
			c.rejected[failed.after.Target] = true
			c.warnRejected(failed.after, err)
		}
	}
}

// databaseRecords reads the records over a connection of its own.
func databaseRecords(ctx context.Context, db Database) (records map[string]claim.Mark, _ error) {
	err := db.Begin(ctx, "the target")
	if err == nil {
		records, err = db.Markers(ctx, blockedJob)
	}
	if err == nil {
		err = db.Commit(ctx)
	}
	return records, errors.Join(err, db.Close())
}
