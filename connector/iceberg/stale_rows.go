package iceberg

import (
	"context"
	"maps"

	"github.com/weirflow/weir/connector/internal/claim"
	"github.com/weirflow/weir/connector/internal/resync"
	"github.com/weirflow/weir/flow"
)

// A changelog sink removes stale rows (see package resync) by a snapshot that has only the files of a complete
// checkpoint. Its evidence is not a count of rows. Instead, the field Rows of its record holds the id of its latest
// snapshot if it has written all rows of that snapshot, and otherwise 0.

// DeleteStaleRows declares that a [ChangeSink] is the only writer of its table. When the job starts from empty state, its
// first checkpoint then replaces the table's contents. By default the sink does so only for a new CDC snapshot, and only
// if the table's history shows that it wrote all rows.
func DeleteStaleRows() SinkOption {
	return sinkOption(func(w *writing) { w.staleRows = resync.Delete })
}

// KeepStaleRows declares that the table of a [ChangeSink] has other writers. The sink then deletes a row only when it
// receives its deletion, so rows that were deleted from the source before a new snapshot remain.
func KeepStaleRows() SinkOption { return sinkOption(func(w *writing) { w.staleRows = resync.Keep }) }

// recordProperty, followed by the name of a record, is the table property that holds it.
const recordProperty = "weir.rows."

// properties implements [resync.Database]. It collects the properties that a commit must set.
type properties struct {
	c   *committer
	t   *lakeTable
	set map[string]string
}

func (p properties) Record(_ context.Context, name claim.Origin) (string, error) {
	if text, ok := p.set[recordProperty+name.String()]; ok {
		return text, nil
	}
	return p.t.Properties[recordProperty+name.String()], nil
}

func (p properties) SetRecord(_ context.Context, name claim.Origin, text string) error {
	key := recordProperty + name.String()
	p.set[key] = text
	if p.t.Properties[key] == text {
		delete(p.set, key)
	}
	return nil
}

// MarkedEpoch is needed only for the job's own marker, because a predecessor is found only if it has a record.
func (p properties) MarkedEpoch(_ context.Context, o claim.Origin) (flow.Epoch, error) {
	if o != p.c.origin() {
		return 0, nil
	}
	return p.c.marker(p.t), nil
}

func (p properties) HasRows(context.Context) (bool, error) { return p.t.hasRows(), nil }

func (t *lakeTable) hasRows() bool {
	s := t.current()
	return s != nil && s.Summary["total-records"] != "0"
}

// addedNothingSince reports whether only compactions and deletions have followed a snapshot.
func (t *lakeTable) addedNothingSince(id int64) bool {
	for s := t.current(); s != nil; s = t.snapshot(*s.Parent) {
		switch operation := s.Summary["operation"]; {
		case s.ID == id:
			return true
		case s.Parent == nil, operation != "replace" && operation != "delete":
			return false
		case *s.Parent == id: // It may have expired.
			return true
		}
	}
	return false
}

func (c *committer) origin() claim.Origin {
	return claim.Origin{Job: string(c.ctx.Job), Operator: string(c.ctx.Operator)}
}

// track creates the tracker of a changelog sink, once the table is loaded.
func (c *committer) track() *resync.Tracker {
	if c.tracker == nil && c.w.changes {
		target := resync.Target{Package: "iceberg", Table: c.t.name, Policy: c.w.staleRows, SQL: c.w.row == rowType}
		c.tracker = resync.NewTracker(target, c.ctx)
	}
	return c.tracker
}

// NeedsResync implements operator.Resyncer.
func (c *committer) NeedsResync() bool { return c.tracker.NeedsResync() }

// recoverRecord decides about stale rows when an attempt begins. The properties of a job that has never written are
// stored with its first checkpoint.
func (c *committer) recoverRecord(ctx context.Context, restored flow.Epoch) error {
	if c.track() == nil {
		return nil
	}
	p := properties{c, c.t, map[string]string{}}
	if err := c.tracker.Recover(ctx, p, restored); err != nil {
		return err
	}
	if r, err := c.tracker.Load(ctx, p, c.origin()); err != nil || r == (resync.Record{}) {
		c.unsaved = p.set
		return err
	}
	return c.update(ctx, func(t *lakeTable) (*change, error) {
		for key, text := range p.set {
			if t.Properties[key] != text {
				return &change{set: p.set}, nil
			}
		}
		return nil, nil
	})
}

// makeTracked returns the change that commits a checkpoint and updates the sink's record, or nil if there is none.
func (a *appending) makeTracked(ctx context.Context, t *lakeTable, complete bool) (*change, error) {
	c, tracker := a.c, a.c.track()
	p := properties{c, t, map[string]string{}}
	var r resync.Record
	var err error
	if tracker != nil {
		if r, err = tracker.Load(ctx, p, c.origin()); err != nil {
			return nil, err
		}
	}
	owned := !t.hasRows() || t.addedNothingSince(r.Rows)
	if a.replaces = tracker != nil && complete && t.hasRows() && tracker.LooksForStaleRows(r); a.replaces {
		if err := tracker.Permit("rows, perhaps including some", owned); err != nil {
			return nil, err
		}
		c.warnOnce("replacing the table's rows by the job's new result")
	} else if len(a.files) == 0 {
		return nil, nil
	}
	a.replaces = a.replaces || c.w.exclusive && c.replace && t.hasRows() // A replication reloads a table without a key.
	do, err := a.make(ctx, t)
	if err != nil || tracker == nil {
		return do, err
	}
	r.Rows = 0
	if owned || a.replaces {
		r.Rows = do.snapshot.ID
	}
	maps.Copy(p.set, c.unsaved)
	err = tracker.Store(ctx, p, c.origin(), a.epoch, r)
	maps.Copy(do.set, p.set)
	return do, err
}

// summariseRemoval adds to the summary of a snapshot that it has removed all files of its parent.
func summariseRemoval(summary map[string]string, parent *snapshot) {
	summary["operation"] = "overwrite"
	for total, removed := range map[string]string{"total-data-files": "deleted-data-files", "total-records": "deleted-records",
		"total-delete-files": "removed-delete-files", "total-files-size": "removed-files-size"} {
		if n := parent.Summary[total]; n != "" {
			summary[removed] = n
		}
	}
}
