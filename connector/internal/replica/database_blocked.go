package replica

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/weirflow/weir/connector/internal/claim"
	"github.com/weirflow/weir/connector/internal/txsink"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
)

// A table whose rows or DDL the target rejects is blocked. The committer repeats the transaction without it, and records that among
// the commit markers in the same transaction. It then skips the table until a reload begins, and clears the record when one has
// been published. The source may run in another process, so it learns from those records which tables it must load again.

// blockedJob is the job of the records. Their attempt and checkpoint are the ID and the load of the table, and their run is
// one of the states, or "".
const (
	blockedJob     = "weir blocked table"
	stateRejected  = "rejected"
	stateReloading = "reloading"
)

func blockRecordOf(t *Table) claim.Origin {
	return claim.Origin{Job: blockedJob, Operator: t.Target.String()}
}

func blockMark(id int32, t *Table, state string) claim.Mark {
	return claim.Mark{Attempt: flow.Attempt(id), Epoch: flow.Epoch(t.Load), Run: state}
}

// tableError is an error that occurred while a table was altered or written.
type tableError struct {
	error
	table *Table
}

func (e *tableError) Unwrap() error { return e.error }

// plan chooses the tables that a transaction writes, and returns the records that it must set.
func (c *databaseCommitter) plan(ctx context.Context) (map[claim.Origin]claim.Mark, error) {
	stored, err := c.db.Markers(ctx, blockedJob)
	records := map[claim.Origin]claim.Mark{}
	c.plans = nil
	for _, change := range c.set.changes {
		t := change.after
		state := stored[t.Target.String()].Run
		switch {
		case c.rejected[t.Target], state == stateRejected && !change.begins(), state == stateReloading && !change.loads():
			records[blockRecordOf(t)] = blockMark(change.id, t, stateRejected)
			continue
		case state == stateRejected:
			change.before = nil // The table has missed DDL too.
			records[blockRecordOf(t)] = blockMark(change.id, t, stateReloading)
		}
		c.plans = append(c.plans, &tablePlan{change: change, databaseCommitter: c, behind: state != ""})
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
		return &tableError{c.Explain("publishing the snapshot", nil, err), t}
	}
	return nil
}

// isolate repeats a transaction that fails because of one table. It first writes that table carefully, on a new connection that
// knows its present columns, and then blocks it.
func (c *databaseCommitter) isolate(transaction func() error) error {
	for {
		err := transaction()
		if _, guarded := errors.AsType[rejection](err); guarded || err == nil {
			return err
		}
		named, rejects := c.db.Rejects(err)
		var t *Table
		for _, p := range c.plans { // Only its error tells whose deferred constraint has failed.
			if p.after.Target == named || t == nil && p.after.Target == (Name{Table: named.Table}) {
				t = p.after
			}
		}
		if e, ok := errors.AsType[*tableError](err); ok {
			t = e.table
		}
		switch {
		case t == nil && rejects && !c.immediate && named.Table != "":
			c.immediate = true
		case t == nil:
			return err
		case flow.FailureOf(err).Retryable, c.rejected[t.Target], c.careful[t.Target] && !rejects:
			return c.job.explain(t, err)
		case !c.careful[t.Target]:
			c.careful[t.Target] = true
		default:
			delete(c.careful, t.Target)
			c.rejected[t.Target] = true
			c.log.Warn(fmt.Sprintf("table %s is not replicated until this is corrected: %v; change the table %s of the target, or the row "+
				"in the source", t.Source, err, t.Target))
		}
	}
}

// pollInterval is the shortest time between two queries for the records. There is none unless rows have been committed.
const pollInterval = 2 * time.Second

// targetWatch is the source's side of the records.
type targetWatch struct {
	// answer receives the result of the running query, which is nil after an error. settled is the commit that preceded that query.
	answer  chan map[string]claim.Mark
	settled int64
	asked   time.Time
	// All rejected tables are loaded again at retry, because foreign keys may accept their rows only together.
	retry time.Time
	pause time.Duration
}

// watchTarget blocks the tables that a database has rejected. settled is a number that changes with each commit. It must be called
// between transactions and chunks, and reports whether it should be called again soon. It does not wait for its query.
func (t *Tracker) watchTarget(task *operator.ReaderContext, settled int64) (soon bool) {
	w := &t.watch
	select {
	case records := <-w.answer:
		w.answer = nil
		if records == nil {
			w.settled = -1
		} else {
			t.followRecords(records, time.Now())
		}
	default:
	}
	due := t.Target.Database != nil && settled != w.settled
	if due && w.answer == nil && time.Since(w.asked) >= pollInterval {
		answer := make(chan map[string]claim.Mark, 1)
		w.answer = answer
		w.settled = settled
		w.asked = time.Now()
		db := t.Target.Database(&operator.CommitterContext{Log: t.log})
		go func() { answer <- readRecords(task.Context, db, t.log) }()
	}
	return due || w.answer != nil
}

func readRecords(ctx context.Context, db Database, log *slog.Logger) (records map[string]claim.Mark) {
	limited, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	err := db.Begin(limited, "the target")
	if err == nil {
		records, err = db.Markers(limited, blockedJob)
	}
	if err == nil {
		err = db.Commit(limited)
	}
	if err = errors.Join(err, db.Close()); err == nil {
		return records
	}
	if ctx.Err() == nil {
		log.Warn("asking the target for its blocked tables failed, retrying", "err", err)
	}
	return nil
}

// followRecords schedules the reloads. Their pause doubles, and is at least the duration of the failed one, up to an hour.
func (t *Tracker) followRecords(records map[string]claim.Mark, now time.Time) {
	w := &t.watch
	blocked := false
	for _, c := range t.tables {
		m := records[c.targetName().String()]
		if m.Run == "" || c.Table == nil {
			if c.rejected && !c.Muted {
				t.log.Warn(fmt.Sprintf("table %s is replicated again", c.Name))
				c.cause = ""
			}
			c.rejected = false
			continue
		}
		blocked = true
		again := c.rejected
		c.rejected = true
		c.cause = cmp.Or(c.cause, "the target has rejected it")
		if c.Pending == Reload || m != blockMark(c.ID, c.Table, stateRejected) {
			continue
		}
		if now.After(w.retry) {
			var spent time.Duration
			if again && w.pause > 0 {
				spent = now.Sub(w.retry)
			}
			w.pause = min(max(2*w.pause, time.Second), maxBlockedWait)
			w.retry = now.Add(max(w.pause, min(spent, time.Hour)))
		}
		c.mute()
		c.schedule(Reload)
		c.pace.Retry = w.retry
	}
	if !blocked {
		w.pause = 0
	}
}
