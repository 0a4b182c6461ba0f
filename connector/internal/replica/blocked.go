package replica

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/weirflow/weir/connector/internal/claim"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
)

// A table that a database or a lake permanently fails to write is blocked. The committer commits the other tables, and stores a
// record in the target. It then skips the table until a reload begins, and clears the record when one has been published. The
// source may run in another process, so it learns from those records which tables it must load again.

// A record has the ID and the load of the table as its attempt and checkpoint. Its run is one of these states, or "".
const (
	stateRejected  = "rejected"
	stateReloading = "reloading"
)

func blockMark(id int32, t *Table, state string) claim.Mark {
	return claim.Mark{Attempt: flow.Attempt(id), Epoch: flow.Epoch(t.Load), Run: state}
}

// follow returns the state of a table's record while the change is committed.
func (c *change) follow(state string) string {
	c.behind = state != ""
	switch {
	case state == stateRejected && c.begins():
		c.before = nil // The table has missed DDL too.
		return stateReloading
	case state == stateReloading && !c.loads():
		return stateRejected
	}
	return state
}

// blockedBy reports whether an error blocks the table, instead of failing the commit.
func (c *change) blockedBy(err error) bool {
	_, stops := errors.AsType[rejection](err)
	return !flow.FailureOf(err).Retryable && (!stops || c.behind)
}

func (c *converter) warnRejected(t *Table, err error) {
	c.log.Warn(fmt.Sprintf("table %s is not replicated until this is corrected: %v. The job loads it again; if that fails too, change the "+
		"table %s of the target, or the row in the source", t.Source, err, t.Target))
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

// watchTarget blocks the tables that the target has rejected. settled is a number that changes with each commit. It must be called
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
	due := (t.Target.Database != nil || t.Target.lake != nil) && settled != w.settled
	if due && w.answer == nil && time.Since(w.asked) >= pollInterval {
		answer := make(chan map[string]claim.Mark, 1)
		w.answer = answer
		w.settled = settled
		w.asked = time.Now()
		go func() { answer <- t.readRecords(task.Context, t.log) }()
	}
	return due || w.answer != nil
}

func (j *Job) readRecords(ctx context.Context, log *slog.Logger) (records map[string]claim.Mark) {
	limited, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	var err error
	if j.Target.lake != nil {
		records, err = j.lakeRecords(limited)
	} else {
		records, err = databaseRecords(limited, j.Target.Database(&operator.CommitterContext{Log: log}))
	}
	if err == nil {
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
