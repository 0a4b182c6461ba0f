package iceberg

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/vmihailenco/msgpack/v5"

	"github.com/weirflow/weir/connector/file"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/base/unpack"
	"github.com/weirflow/weir/internal/format/parquet"
	"github.com/weirflow/weir/table"
)

// finder enumerates the files of a snapshot, and then those that later snapshots add.
type finder struct {
	r *reading
	c catalog
	found
}

// found is the finder's checkpointed state; docs/format/iceberg.md describes it.
type found struct {
	// Begun is true once the table was loaded.
	Begun bool `msgpack:"begun"`
	// ID is the latest snapshot that was read, or nil if the table had none. Sequence is its sequence number.
	ID       *int64 `msgpack:"id,omitempty"`
	Sequence int64  `msgpack:"sequence,omitempty"`
	// Version is the snapshot that was read first, for a source that continues with the table's upstream topic.
	Version table.Version `msgpack:"version,omitempty"`
	// Table is the table's UUID.
	Table   string   `msgpack:"table,omitempty"`
	Columns fieldIDs `msgpack:"columns,omitempty"`
	// Nested has the nested columns that the job has read, by their field ids.
	Nested map[int32]*parquet.Mapping `msgpack:"nested,omitempty"`
}

// Find implements file.Finder.
func (f *finder) Find(ctx context.Context) (file.Finds, error) {
	before := f.found
	files, err := f.poll(ctx)
	if err != nil {
		f.found = before
		files = nil
	}
	return file.Finds{Files: files, After: f.r.follow}, failed(err)
}

func (f *finder) poll(ctx context.Context) (files []file.Find, err error) {
	if f.c == nil {
		if f.c, err = named(f.r.name, f.r.catalog); err != nil {
			return nil, err
		}
	}
	t, err := f.c.load(ctx)
	if err == nil && t.serverPlans {
		err = fmt.Errorf("iceberg: reading %s: %w: its catalog requires server-side scan planning (scan-planning-mode = server); "+
			"allow client-side planning in the catalog, or read the table with another engine", t.name, ErrUnsupported)
	}
	switch {
	case errors.Is(err, ErrNoTable) && f.Begun:
		return nil, dropped(f.r.name, err)
	case err != nil:
		return nil, err
	case f.Table != "" && f.Table != t.UUID:
		return nil, recreated(t.name)
	case f.Begun && f.Columns == nil:
		f.Columns = t.formerIDs(f.r.names())
	}
	if t, err = f.r.onBranch(t); err != nil {
		return nil, err
	}
	if f.ID == nil { // Nothing was read yet, so the table's history does not matter.
		files, err = f.first(ctx, t)
	} else {
		files, err = f.appended(ctx, t)
	}
	if err != nil {
		return nil, err
	}
	var last *snapshot
	if f.ID != nil {
		last = t.snapshot(*f.ID)
	}
	if last != nil {
		f.Sequence = last.Sequence
	}
	f.Begun, f.Table, f.Columns = true, t.UUID, bind(f.r.schemaOf(t, last), f.r.names(), f.Columns)
	return files, nil
}

// first returns all files of the snapshot at which the job starts.
func (f *finder) first(ctx context.Context, t *lakeTable) ([]file.Find, error) {
	s, err := f.r.choose(t)
	if s == nil {
		return nil, err
	}
	f.ID, f.Version.ID = &s.ID, strconv.FormatInt(s.ID, 10)
	if f.Version.After, err = t.after(s); err != nil {
		return nil, err
	}
	return f.scan(ctx, t, s, false)
}

func (f *finder) scan(ctx context.Context, t *lakeTable, s *snapshot, added bool) ([]file.Find, error) {
	p, err := f.plan(t, s, added)
	switch {
	case err != nil:
		return nil, err
	case f.r.feed:
		return p.inserts(ctx)
	}
	return p.files(ctx)
}

func (f *finder) plan(t *lakeTable, s *snapshot, added bool) (*plan, error) {
	p, err := f.r.planOf(t, s, f.Columns, added)
	if err != nil {
		return nil, err
	}
	for id, now := range p.nested {
		if was := f.Nested[id]; was != nil && was.Lost(now) != "" {
			return nil, flow.CodeSourceChanged.Wrap(fmt.Errorf("iceberg: %w: the field %q of %s, whose column the job reads, was "+
				"renamed, dropped or replaced", ErrConflict, was.Lost(now), t.name),
				f.r.reread().Prefix("rename it back, or adapt the query and "))
		}
	}
	f.Nested = p.nested
	return p, nil
}

// appended returns the files that were added since the last poll.
func (f *finder) appended(ctx context.Context, t *lakeTable) (all []file.Find, err error) {
	later, err := f.unread(ctx, t)
	if err != nil {
		return nil, err
	}
	for _, s := range later {
		f.ID = &s.ID
		if s.operation() == "replace" { // the same rows in other files
			continue
		}
		removes := false
		if s.operation() != "append" {
			if removes, err = t.removesRows(ctx, s); err != nil {
				return nil, err
			}
		}
		var files []file.Find
		switch {
		case !removes:
			files, err = f.scan(ctx, t, s, true)
		case f.r.feed:
			files, err = f.changesOf(ctx, t, s)
		default:
			err = flow.CodeSourceChanged.Wrap(fmt.Errorf("iceberg: %w: snapshot %d of %s deletes or replaces rows (%s), but only an "+
				"append-only table can be followed", ErrConflict, s.ID, t.name, s.operation()),
				f.r.reread().Prefix("to read the table's current contents, ").Suffix(", or use a new job that reads the table's change "+
					"feed"))
		}
		if err != nil {
			return nil, err
		}
		all = append(all, files...)
	}
	return all, nil
}

// unread returns the snapshots after the finder's position.
func (f *finder) unread(ctx context.Context, t *lakeTable) ([]*snapshot, error) {
	later, relation := t.since(*f.ID, f.Sequence)
	// A rollback of a compaction changes no rows.
	for s, steps := t.snapshot(*f.ID), 0; relation == rolledBack && s != nil && steps < len(t.Snapshots); steps++ {
		if s.operation() != "replace" {
			break
		}
		if s = t.parent(s); s != nil {
			if later, relation = t.since(s.ID, s.Sequence); relation == ancestor {
				f.ID = &s.ID
			}
		}
	}
	if relation == expiredGap && later[0].Parent == nil && f.Sequence > 0 && later[0].Sequence == f.Sequence+1 {
		// pyiceberg clears the id of an expired parent, but the next snapshot still has the parent's manifests.
		list, err := t.manifests(ctx, later[0])
		if err != nil {
			return nil, err
		}
		if slices.ContainsFunc(list, func(m manifest) bool { return m.Snapshot == *f.ID }) {
			relation = ancestor
		}
	}
	switch relation {
	case rolledBack:
		return nil, flow.CodePositionLost.Wrap(fmt.Errorf("iceberg: %w: %s was rolled back or replaced, and no longer contains snapshot "+
			"%d, which the job has read", ErrConflict, t.name, *f.ID),
			f.r.reread().Prefix("make that snapshot current again, or "))
	case expiredGap:
		return nil, flow.CodePositionLost.Wrap(fmt.Errorf("iceberg: %w: snapshots of %s after %d have expired before the job could read "+
			"them", ErrConflict, t.name, *f.ID),
			f.r.reread().Prefix("retain snapshots for longer, and "))
	}
	return later, nil
}

// reread returns the remedy for a source that cannot continue.
func (r *reading) reread() flow.Remedy {
	if r.pinned() { // It would reach the same snapshot again.
		return fromScratch.Prefix("remove the source's starting snapshot or timestamp, and ")
	}
	return fromScratch
}

// operation returns the snapshot's operation, which is optional in version 1.
func (s *snapshot) operation() string { return cmp.Or(s.Summary["operation"], "append") }

// removesRows reports whether a snapshot does more than add data files. A DELETE that matches nothing does not.
func (t *lakeTable) removesRows(ctx context.Context, s *snapshot) (bool, error) {
	for _, key := range []string{"deleted-data-files", "deleted-records", "added-delete-files", "removed-delete-files"} {
		if n := s.Summary[key]; n != "" && n != "0" {
			return true, nil
		}
	}
	list, err := t.manifests(ctx, s)
	if err != nil {
		return false, err
	}
	var inherited [2]int64 // files by the manifest's content
	for _, m := range list {
		own := m.Snapshot == s.ID
		if own && (m.DeletedFiles > 0 || m.Content != ofData && m.AddedFiles > 0) {
			return true, nil
		}
		inherited[m.Content&1] += int64(m.ExistingFiles)
		if !own {
			inherited[m.Content&1] += int64(m.AddedFiles)
		}
	}
	// The summary is optional, and a writer may drop a manifest without recording its files as deleted.
	parent := t.parent(s)
	if parent == nil {
		return s.Summary["total-data-files"] == "", nil
	}
	if list, err = t.manifests(ctx, parent); err != nil {
		return false, err
	}
	for _, m := range list {
		inherited[m.Content&1] -= int64(m.AddedFiles) + int64(m.ExistingFiles)
	}
	return inherited != [2]int64{}, nil
}

// choose finds the snapshot that is to be read, nil if the table has none yet.
func (r *reading) choose(t *lakeTable) (*snapshot, error) {
	remedy := ""
	if r.sql && r.follow != 0 { // SQL looks the snapshot up at every start.
		remedy = "; to resume a job that has already read it, remove the option 'snapshot' or 'at'"
	}
	switch {
	case r.tag != "":
		return t.referenced("tag", r.tag)
	case r.snapshot != nil:
		if s := t.snapshot(*r.snapshot); s != nil {
			return s, nil
		}
		ids := make([]int64, 0, 10)
		for _, s := range t.Snapshots[max(0, len(t.Snapshots)-cap(ids)):] {
			ids = append(ids, s.ID)
		}
		return nil, user("the table %s has no snapshot %d, or it has expired; the latest snapshots are %d%s",
			t.name, *r.snapshot, ids, remedy)
	case !r.time.IsZero():
		if s := t.at(r.time); s != nil {
			return s, nil
		}
		return nil, user("the table %s has no snapshot as of %s: it has expired, or the table was created later%s",
			t.name, r.time.Format(time.RFC3339), remedy)
	}
	return t.current(), nil
}

// Snapshot implements file.Finder.
func (f *finder) Snapshot() ([]byte, error) { return msgpack.Marshal(&f.found) }

// Restore implements file.Finder.
func (f *finder) Restore(data []byte) error {
	if err := unpack.Unmarshal(data, &f.found); err != nil {
		return &flow.Failure{Domain: flow.DomainInternal,
			Cause: fmt.Errorf("iceberg: the saved position in the snapshots of %s cannot be read: %w", f.r.name, err)}
	}
	return nil
}

// Close implements file.Finder.
func (f *finder) Close() error {
	if f.c == nil {
		return nil
	}
	return f.c.Close()
}
