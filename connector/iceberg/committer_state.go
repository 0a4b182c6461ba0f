package iceberg

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"

	"github.com/vmihailenco/msgpack/v5"

	"github.com/weirflow/weir/connector/internal/lake"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/base/unpack"
)

// sinkState is the committer's checkpointed state; docs/format/iceberg.md describes it.
type sinkState struct {
	// Name is how the job addresses the table, and Table is the UUID that it found there.
	Name    string   `msgpack:"name"`
	Table   string   `msgpack:"table"`
	Columns fieldIDs `msgpack:"columns,omitempty"`
	// Snapshot and Sequence identify the job's latest commit. Snapshot is 0 if there is none.
	Snapshot int64 `msgpack:"snapshot,omitempty"`
	Sequence int64 `msgpack:"sequence,omitempty"`
	// Altered is the value that [lake.AlteredProperty] had when the columns were bound.
	Altered string `msgpack:"altered,omitempty"`
}

// advance records a snapshot of the job, which may be nil.
func (s *sinkState) advance(to *snapshot) {
	if to != nil {
		s.Snapshot, s.Sequence = to.ID, to.Sequence
	}
}

// wroteTo reports whether the job has committed to the table that it addresses now. A job may be edited to write to
// another table.
func (s *sinkState) wroteTo(w *writing) bool { return s.Snapshot != 0 && s.Name == w.address() }

// Total implements operator.Totaler.
func (c *committer) Total() ([]byte, error) {
	if c.state.Table == "" {
		return nil, nil
	}
	return msgpack.Marshal(&c.state)
}

// Resume implements operator.Totaler.
func (c *committer) Resume(total []byte) error {
	c.state = (sinkState{})
	if total == nil {
		return nil
	}
	if err := unpack.Unmarshal(total, &c.state); err != nil {
		return fmt.Errorf("iceberg: the saved state of the sink for %s cannot be read: %w", c.w.name, err)
	}
	return nil
}

// columnsProperty, followed by a job's name, is the table property through which the committer passes its field ids to
// the writers. It is set only if the names no longer yield those ids.
const columnsProperty = "weir.columns."

// publishedIDs returns the field ids that a job's writers use.
func (w *writing) publishedIDs(t *lakeTable, job string) fieldIDs {
	var published fieldIDs
	if json.Unmarshal([]byte(t.Properties[columnsProperty+job]), &published) != nil {
		published = nil // The committer replaces a value that yields other ids than its own.
	}
	return bind(t.schema(), w.columns.Names(), published)
}

// attach validates the table's identity, position and schema at the start of an attempt, and binds the columns.
func (c *committer) attach(ctx context.Context, resumed bool) error {
	if c.state.Table != c.t.UUID {
		if c.state.wroteTo(c.w) {
			return recreated(c.t.name)
		}
		c.state = sinkState{Table: c.t.UUID}
		if resumed { // A savepoint does not have the committer's state.
			c.state.advance(c.snapshotOf(c.t, c.marker(c.t)))
		}
	}
	c.state.Name = c.w.address()
	altered := c.t.Properties[lake.AlteredProperty]
	if altered != c.state.Altered && c.state.Columns != nil { // After AlterTable, the job has the table's names for the columns.
		c.state.Columns = fieldIDs{}
	}
	if resumed && c.state.Columns == nil && altered == "" {
		c.state.Columns = c.t.formerIDs(c.w.columns.Names())
	}
	var ids fieldIDs
	plan := func(t *lakeTable) (*change, error) {
		if t.UUID != c.state.Table {
			return nil, recreated(t.name)
		}
		if err := t.writable(); err != nil {
			return nil, err
		}
		if err := c.checkPosition(t); err != nil {
			return nil, err
		}
		do, after := &change{set: map[string]string{}}, *t
		ids = bind(t.schema(), c.w.columns.Names(), c.state.Columns)
		if c.w.addColumns {
			do.schema = c.w.withNewColumns(t.metadata, ids)
		}
		if do.schema != nil { // The table is altered only if the job can then write to it.
			do.set = t.mapNewColumns(do.schema)
			after.metadata = t.changed(do, t.updated())
			ids = bind(do.schema, c.w.columns.Names(), c.state.Columns)
		}
		if err := c.w.checkSchema(&after, ids, c.state.Columns); err != nil {
			return nil, err
		}
		if !maps.Equal(ids, c.w.publishedIDs(&after, c.job)) {
			text, err := json.Marshal(ids)
			do.set[columnsProperty+c.job] = string(text)
			return do, err
		}
		if do.schema == nil {
			return nil, nil
		}
		return do, nil
	}
	if err := c.update(ctx, plan); err != nil {
		return err
	}
	c.state.Columns = ids
	c.state.Altered = altered
	return nil
}

// checkPosition verifies that the table still contains the job's latest commit. Expiry can make that unknowable, and
// is no reason to stop.
func (c *committer) checkPosition(t *lakeTable) error {
	if c.state.Snapshot == 0 {
		return nil
	}
	_, relation := t.since(c.state.Snapshot, c.state.Sequence)
	if c.w.exclusive && relation == rolledBack {
		return fmt.Errorf("iceberg: %w: %s was rolled back or replaced, and lacks the job's snapshot %d", ErrConflict, t.name, c.state.Snapshot)
	}
	if relation != rolledBack {
		return c.checkOtherWriters(t)
	}
	if !c.w.ignoreRollbacks {
		return flow.CodeTargetDiverged.Wrap(fmt.Errorf("iceberg: %w: %s was rolled back or replaced, and lacks the rows of the job's "+
			"snapshot %d, which the job will not write again", ErrConflict, t.name, c.state.Snapshot),
			fromScratch.Prefix("make that snapshot current again, continue without those rows by setting %s, or ", c.w.option(
				"iceberg.IgnoreRollbacks()", "'ignore-rollbacks' = 'true'")))
	}
	c.warn("the table was rolled back or replaced; the job continues without the rows that it removed", "snapshot", c.state.Snapshot)
	c.state.Snapshot, c.state.Sequence = 0, 0
	return nil
}

// checkOtherWriters rejects the snapshots since the job's latest that are not compactions, if the job must be the only writer.
func (c *committer) checkOtherWriters(t *lakeTable) error {
	for s := t.current(); c.w.exclusive && s != nil && s.Sequence > c.state.Sequence && s.Parent != nil; s = t.snapshot(*s.Parent) {
		if operation := s.Summary["operation"]; operation != "replace" && s.Summary[jobSummary] != c.job {
			return fmt.Errorf("iceberg: %w: another writer has changed the rows of %s in snapshot %d (%s)", ErrConflict, t.name, s.ID, operation)
		}
	}
	return nil
}

// checkFiles validates a checkpoint's files against the current schema, which may be newer than the writers'.
func (c *committer) checkFiles(s *schema, files []*newFile) error {
	for _, f := range files {
		for id, name := range f.columns {
			at := c.w.columns.Find(name)
			switch {
			case s.column(id) != nil:
			case c.w.exclusive:
				return user("the column %q was dropped from %s", name, c.w.name)
			case f.e.File.Content == equals:
				return flow.CodeTargetDiverged.Wrap(fmt.Errorf("iceberg: %w: the key column %q was dropped from %s", ErrConflict, name,
					c.w.name),
					fromScratch.Prefix("write to another table, and "))
			case at < 0: // The user has removed it from the job too.
			case s.find(name) != nil:
				return flow.CodeTargetDiverged.Wrap(fmt.Errorf("iceberg: %w: the column %q of %s was dropped and replaced by another "+
					"one, which would be null in the rows that the job has written but not committed", ErrConflict, name, c.w.name),
					fromScratch.Prefix("to accept that, resume the job once without the column and then add it again; otherwise "))
			default:
				c.warnOnce(fmt.Sprintf("the column %q was dropped from the table, so its values are discarded", name))
			}
		}
		for _, stored := range f.nested {
			if col := s.column(stored.ID); col != nil {
				if path := col.droppedField(stored); path != "" {
					c.warnOnce(fmt.Sprintf("the field %q was dropped from the table, so its values are discarded", path))
				}
			}
		}
		for i := range s.Fields {
			col := &s.Fields[i]
			if !col.Required || f.e.File.Content != rows {
				continue
			}
			if nulls, _ := valueOf[int64](f.e.File.Nulls, col.ID); nulls > 0 || f.columns[col.ID] == "" {
				return fmt.Errorf("iceberg: %w: the column %q of %s has become required, but is null in rows that the job has written "+
					"but not committed; make the column optional (DROP NOT NULL), and resume the job", ErrConflict, col.Name, c.w.name)
			}
		}
	}
	return nil
}
