package resync

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/weirflow/weir/connector/internal/claim"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/operator/discovery"
)

// Database is a transaction of a sink's database.
type Database interface {
	// Record returns the text that is stored under a name in the table of commit markers, or "".
	Record(ctx context.Context, name claim.Origin) (string, error)
	SetRecord(ctx context.Context, name claim.Origin, text string) error
	// MarkedEpoch returns the checkpoint in a commit marker, or 0.
	MarkedEpoch(ctx context.Context, o claim.Origin) (flow.Epoch, error)
	HasRows(ctx context.Context) (bool, error)
}

// Tracker maintains the [Record] of a committer's table. A nil Tracker does nothing.
type Tracker struct {
	Target
	job    *operator.CommitterContext
	since  flow.Time
	resync bool
}

// NewTracker returns the tracker of a changelog sink. A job with bounded input needs none, unless it deletes stale rows.
func NewTracker(t Target, job *operator.CommitterContext) *Tracker {
	if job.Bounded && t.Policy != Delete {
		return nil
	}
	return &Tracker{Target: t, job: job}
}

// NeedsResync implements [operator.Resyncer].
func (t *Tracker) NeedsResync() bool { return t != nil && t.resync }

// Recover begins an attempt. It must be called before the commit marker is reset.
func (t *Tracker) Recover(ctx context.Context, db Database, restored flow.Epoch) error {
	if t == nil {
		return nil
	}
	own := claim.Origin{Job: string(t.job.Job), Operator: string(t.job.Operator)}
	start := Start{Fresh: t.job.Anew || restored == 0, Savepoint: t.job.Savepoint,
		Added: t.job.Added, Snapshot: t.job.Snapshot, CanResync: t.job.CanResync}
	origins := []claim.Origin{own}
	if job := discovery.From(ctx); job.Durable {
		previous, err := t.previousSink(ctx, db, job.Graph, start)
		if err != nil {
			return err
		}
		predecessors, err := t.relink(ctx, db, job.Graph, start)
		if err != nil {
			return err
		}
		origins = slices.Concat(previous, origins, predecessors)
	}
	r, err := t.inherit(ctx, db, origins)
	if err != nil {
		return err
	}
	if start.Fresh || start.Added || start.Savepoint != nil {
		t.since = flow.TimeOf(time.Now())
	}
	p := t.Plan(start, r)
	t.resync = p.Resync
	if p.Warning != "" {
		hasRows, err := db.HasRows(ctx)
		if err != nil {
			return err
		}
		if hasRows {
			t.job.Log.Warn(t.Package + ": " + p.Warning)
		}
	}
	return db.SetRecord(ctx, t.recordName(own), p.Record.String())
}

// inherit returns the first record that one of the origins has. Without one, their commit markers tell whether they wrote.
func (t *Tracker) inherit(ctx context.Context, db Database, origins []claim.Origin) (r Record, err error) {
	for _, o := range origins {
		text, err := db.Record(ctx, t.recordName(o))
		if stored, ok := ParseRecord(text); ok || err != nil {
			return stored, err
		}
		epoch, err := db.MarkedEpoch(ctx, o)
		if err != nil {
			return r, err
		}
		r.Epoch = max(r.Epoch, epoch)
	}
	return r, nil
}

// Check receives the number of rows in the table before a complete checkpoint is applied, and how many of them are stale.
// If it returns nil, the caller must delete the stale rows.
type Check func(total, stale int64) error

// Commit calls apply, which writes a checkpoint and returns the number of rows that it has inserted less those that it
// has deleted. apply must look for stale rows if it receives a Check.
func (t *Tracker) Commit(ctx context.Context, db Database, o claim.Origin, epoch flow.Epoch, complete bool,
	apply func(Check) (added int64, err error),
) error {
	if t == nil {
		_, err := apply(nil)
		return err
	}
	r, err := t.Load(ctx, db, o)
	if err != nil {
		return err
	}
	var check Check
	if complete && t.LooksForStaleRows(r) {
		check = func(total, stale int64) error {
			if stale > 0 {
				if err := t.Permit(countOf(stale), r.Rows == total); err != nil {
					return err
				}
				t.job.Log.Warn(fmt.Sprintf("%s: deleting %s that the job's new result lacks from table %s", t.Package, countOf(stale), t.Table))
			}
			r.Rows = total // All rows that remain are part of the result.
			return nil
		}
	}
	added, err := apply(check)
	if err != nil {
		return err
	}
	r.Rows += added
	return t.Store(ctx, db, o, epoch, r)
}

// Load returns the record of an origin.
func (t *Tracker) Load(ctx context.Context, db Database, o claim.Origin) (Record, error) {
	text, err := db.Record(ctx, t.recordName(o))
	r, _ := ParseRecord(text)
	return r, err
}

// Store stores the record of an origin in the transaction that writes a checkpoint.
func (t *Tracker) Store(ctx context.Context, db Database, o claim.Origin, epoch flow.Epoch, r Record) error {
	return db.SetRecord(ctx, t.recordName(o), Record{Rows: r.Rows, Epoch: epoch, Since: max(r.Since, t.since)}.String())
}

func countOf(rows int64) string {
	if rows == 1 {
		return "1 row"
	}
	return fmt.Sprintf("%d rows", rows)
}

// Completeness is the part of a writer's pre-commit data that marks a complete checkpoint: the sink's parallelism, or 0.
// It is negated in a job's final checkpoint.
type Completeness int

// At returns the mark for the data that are prepared for a barrier.
func (c Completeness) At(b flow.Barrier) Completeness {
	if b.Kind == flow.BarrierFinal {
		return -c
	}
	return c
}

// Complete reports whether the pre-commit data of a transaction include the first data of every subtask. The final
// checkpoint of a job that reads snapshots does not count, because a job that is drained does not finish its snapshot.
func Complete[P any](job *operator.CommitterContext, parts []P, of func(P) Completeness) bool {
	var marked, parallelism Completeness
	for _, p := range parts {
		if n := of(p); n > 0 || n < 0 && !job.Snapshot {
			marked, parallelism = marked+1, max(n, -n)
		}
	}
	return marked > 0 && marked == parallelism
}

// CompletenessOf returns the mark for the first pre-commit data of a writer.
func CompletenessOf(ctx *operator.WriterContext) Completeness {
	if !ctx.Complete {
		return 0
	}
	return Completeness(ctx.Parallelism)
}
