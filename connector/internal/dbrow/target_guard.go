package dbrow

import (
	"context"
	"fmt"
	"slices"

	"github.com/vmihailenco/msgpack/v5"

	"github.com/weirflow/weir/connector/internal/claim"
	"github.com/weirflow/weir/connector/internal/resync"
	"github.com/weirflow/weir/connector/internal/txsink"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/base/unpack"
	"github.com/weirflow/weir/operator"
)

// TargetGuard wraps the [resync.Tracker] of a database sink, and detects that the table no longer matches the job's
// state: the table was emptied, or the database or the state was restored from a backup. A changelog has only the rows
// that change, so such a table would never recover.
//
// A mismatch stops a CDC job, because a new snapshot repairs the table. Other jobs may be unable to read their input
// again, and only warn. The zero value checks nothing.
type TargetGuard struct {
	tracker *resync.Tracker
	job     *operator.CommitterContext
	state   guardState
	warned  string
}

// Guarded is the part of a committer that its [TargetGuard] implements.
type Guarded interface {
	operator.Totaler
	NeedsResync() bool
}

// guardState is the committer's state in a checkpoint; see docs/format/connector.md. It is a msgpack map like that of
// the lake sinks, which receive it if the job is edited to write to a lake table.
type guardState struct {
	Target  string     `msgpack:"target"`
	Written flow.Epoch `msgpack:"written"`
}

// NewTargetGuard returns the guard of a changelog sink. markers names the database and the table of its commit marker.
func NewTargetGuard(t resync.Target, markers string, job *operator.CommitterContext) *TargetGuard {
	return &TargetGuard{tracker: resync.NewTracker(t, job), job: job, state: guardState{Target: markers + " " + t.Table}}
}

// Counts reports whether Commit uses the number of rows that were added.
func (g *TargetGuard) Counts() bool { return g.tracker != nil }

// NeedsResync implements [operator.Resyncer].
func (g *TargetGuard) NeedsResync() bool { return g.tracker.NeedsResync() }

// Total implements [operator.Totaler].
func (g *TargetGuard) Total() ([]byte, error) {
	if g.tracker == nil || g.state.Written == 0 {
		return nil, nil
	}
	return msgpack.Marshal(g.state)
}

// Resume implements [operator.Totaler]. It ignores the state of another target or connector, which an edited job has.
func (g *TargetGuard) Resume(total []byte) error {
	var stored guardState
	if unpack.Unmarshal(total, &stored) == nil && stored.Target == g.state.Target {
		g.state = stored
	}
	return nil
}

// Committed records that the database has acknowledged some checkpoints. Those without data do not move the marker.
func (g *TargetGuard) Committed(all []operator.Committable) {
	for _, c := range all {
		if slices.ContainsFunc(c.Prepared, func(data []byte) bool { return len(data) > 0 }) {
			g.state.Written = c.Epoch
		}
	}
}

func (g *TargetGuard) own() claim.Origin {
	return claim.Origin{Job: string(g.job.Job), Operator: string(g.job.Operator)}
}

// Recover checks the table of a job that resumes from its own checkpoint, and calls [resync.Tracker.Recover].
func (g *TargetGuard) Recover(ctx context.Context, db resync.Database, restored flow.Epoch) error {
	if g.tracker != nil && restored > 0 && !g.job.Anew && !g.job.Added && g.job.Savepoint == nil {
		marked, err := g.checkMarker(ctx, db)
		if err == nil && marked > restored {
			err = g.mismatch(fmt.Sprintf("has the changes up to checkpoint %d, but the job resumes from checkpoint %d, "+
				"as after a restore of its state from a backup", marked, restored))
		}
		if err == nil {
			_, err = g.checkRows(ctx, db)
		}
		if err != nil {
			return err
		}
	}
	return g.tracker.Recover(ctx, db, restored)
}

// Commit checks the table, and calls [resync.Tracker.Commit]. A complete checkpoint does not depend on earlier rows.
func (g *TargetGuard) Commit(ctx context.Context, db resync.Database, s *txsink.Share, apply func(resync.Check) (added int64, err error)) error {
	o := s.Origin
	epoch := s.Last().Epoch
	complete := g.tracker != nil && resync.Complete(g.job, s.Parts, func(p txsink.Part) resync.Completeness { return p.Complete })
	if g.tracker == nil || complete || o != g.own() {
		return g.tracker.Commit(ctx, db, o, epoch, complete, apply)
	}
	if _, err := g.checkMarker(ctx, db); err != nil {
		return err
	}
	counted, err := g.checkRows(ctx, db)
	if err != nil {
		return err
	}
	return g.tracker.Commit(ctx, db, o, epoch, complete, func(check resync.Check) (int64, error) {
		added, err := apply(check)
		if err != nil || added >= 0 || counted+added <= 0 {
			return added, err
		}
		// The sink may have emptied the table itself, because the count can miss deletions that cascade.
		hasRows, err := db.HasRows(ctx)
		if !hasRows {
			added = -counted
		}
		return added, err
	})
}

// checkMarker returns the checkpoint in the commit marker, which must include all acknowledged ones.
func (g *TargetGuard) checkMarker(ctx context.Context, db resync.Database) (flow.Epoch, error) {
	marked, err := db.MarkedEpoch(ctx, g.own())
	if err == nil && marked < g.state.Written {
		err = g.mismatch(fmt.Sprintf("may have lost changes: the job has committed checkpoint %d, but the commit marker is at %d, "+
			"as after a restore of the database from a backup or a failover to a replica that lagged", g.state.Written, marked))
	}
	return marked, err
}

// checkRows returns the sink's count of its rows, of which the table must have some. Counting them would be too slow.
func (g *TargetGuard) checkRows(ctx context.Context, db resync.Database) (int64, error) {
	r, err := g.tracker.Load(ctx, db, g.own())
	if err != nil || r.Rows <= 0 || r.Suspect || g.tracker.Policy == resync.Keep {
		return 0, err
	}
	hasRows, err := db.HasRows(ctx)
	if err == nil && !hasRows {
		err = g.mismatch("is empty although the job has written rows to it, as after TRUNCATE or DROP TABLE")
	}
	return r.Rows, err
}

// mismatch returns the error that stops the job, or logs a warning. cause completes a sentence about the table.
func (g *TargetGuard) mismatch(cause string) error {
	t := g.tracker.Target
	text := fmt.Sprintf("table %s %s", t.Table, cause)
	rewrite := flow.StartFresh.Remedy().Prefix("to write the whole result again, ")
	if !g.job.Snapshot || t.Policy == resync.Keep {
		if text != g.warned {
			g.warned = text
			g.job.Log.Warn(fmt.Sprintf("%s: %s; %s, provided that its sources still have all input", t.Package, text, rewrite))
		}
		return nil
	}
	keep := "the sink option " + t.Package + ".KeepStaleRows()"
	if t.SQL {
		keep = "the table option '" + resync.Option + "' = 'keep'"
	}
	return &flow.Failure{Domain: flow.DomainUser,
		Cause: flow.CodeTargetDiverged.Wrap(mismatchError(text), rewrite.Suffix("; to continue with the table as it is, set %s", keep))}
}

// mismatchError needs a decision of the user. Skipping the checkpoint would not resolve it.
type mismatchError string

func (e mismatchError) Error() string { return string(e) }
func (mismatchError) Unwrap() error   { return resync.ErrUndecided }
