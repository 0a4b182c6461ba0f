package database

import (
	"context"
	"slices"
	"time"

	"github.com/weirflow/weir/database/internal/metadata"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/sql/exec"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/sql/physical"
)

const replaceSource = "create another source with 'bad-records' = 'skip', and move the views to it with CREATE OR REPLACE"

// futureWatermark returns a warning if the watermark of a relation makes the rows of the present late, and otherwise "".
func (r *resolver) futureWatermark(o *metadata.Object) string {
	if t := r.snapshot.stats.of(o.ID).Watermark; t == flow.MaxTime || exec.CheckFuture(t, time.Now(), defaultMaxFuture) == nil {
		return ""
	}
	remedy := "run ALTER TABLE " + r.catalog.QualifiedName(o) + " RESET WATERMARK"
	if o.HasConnector() {
		remedy = replaceSource
	}
	return "A row in the future has advanced the watermark of " + r.catalog.Describe(o) + ", so current rows are late; " + remedy + "."
}

// resetWatermark derives the watermark of a table from its latest row that is not in the future. The views that have closed windows
// by the old watermark are built again. The transaction has the table's exclusive lock.
func (r *resolver) resetWatermark(ctx context.Context, at parse.Place, o *metadata.Object) error {
	if o.Kind != metadata.Table || o.EventTime == "" {
		return errorAt(at, "42809", "%s is not an APPEND ONLY table with a watermark", r.catalog.Describe(o)).
			Instead("for a source, %s", replaceSource)
	} else if err := r.conn.checkAutocommit("RESET WATERMARK"); err != nil {
		return err
	}
	watermark := flow.MinTime
	now := flow.Time(r.conn.now().UnixMicro())
	times := eventTimes(o)
	err := r.snapshot.rows(ctx, o, &o.Version, func(_ metadata.ID, block string, _ flow.Time) error {
		for _, t := range times(block) {
			if flow.Time(t) <= now {
				watermark = max(watermark, watermarkBehind(o, flow.Time(t)))
			}
		}
		return nil
	})
	if err != nil {
		return err
	} else if watermark >= r.snapshot.watermarkOf(o) {
		r.conn.notify("NOTICE", "00000", "no row in the future has advanced the watermark, so it stays where it is")
		return nil
	}
	readers := r.catalog.AllDependents(o.ID)
	err = r.edit(func(c *metadata.Catalog) error {
		if !slices.Equal(c.AllDependents(o.ID), readers) {
			return errConcurrentDefinition
		}
		outdateReaders(c, o.ID)
		return nil
	})
	for i := 0; i < len(readers) && err == nil; i++ {
		err = r.rebuildIfTimed(ctx, at, readers[i], o)
	}
	if r.conn.txn.watermarks == nil {
		r.conn.txn.watermarks = map[metadata.ID]flow.Time{}
	}
	r.conn.txn.watermarks[o.ID] = watermark
	return err
}

// rebuildIfTimed replaces the version of an object if its job depends on the watermark of a table. The old version fails at once,
// because it would drop all new rows as late.
func (r *resolver) rebuildIfTimed(ctx context.Context, at parse.Place, o, input *metadata.Object) error {
	if o.Next != nil && !o.Next.Stopped() {
		return errorAt(at, "55006", "%s is being replaced", r.catalog.Describe(o)).Instead("wait until its backfill is complete")
	} else if o.Kind == metadata.Index || !slices.Contains(o.Inputs, input.ID) {
		return nil
	}
	plan, err := r.planOf(ctx, &o.Version)
	if err != nil || !slices.ContainsFunc(plan.Operators, usesWatermark) {
		return err
	} else if o.Kind == metadata.Sink {
		return errorAt(at, "2BP01", "%s has written results by the old watermark", r.catalog.Describe(o)).Instead("drop the sink first")
	}
	for _, sink := range r.catalog.AllDependents(o.ID) {
		if sink.Kind == metadata.Sink && sink.AppendOnly {
			return errorAt(at, "2BP01", "%s cannot retract the results that it has written by the old watermark", r.catalog.Describe(sink)).
				Instead("drop the sink first")
		}
	}
	next := rebuilt(o.Version, r.d.newID())
	r.conn.setHistoryOptions(next)
	if err := r.checkHistory(o, next); err != nil {
		return err
	}
	r.conn.notify("NOTICE", "00000", "%s is built again with the new watermark", r.catalog.Describe(o))
	return r.build(next.Storage, update(o.ID, func(c *metadata.Catalog, view *metadata.Object) error {
		view.Failure = Errorf("55000", "the watermark of table %s was reset", input.Name).stored()
		return replace(c, view, *next)
	}))
}

func usesWatermark(o *physical.Operator) bool {
	_, reads := o.Node.(*logical.CurrentWatermark)
	return reads || o.DropsLateRows()
}
