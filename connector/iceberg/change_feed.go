package iceberg

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/weirflow/weir/connector/file"
	"github.com/weirflow/weir/connector/internal/lake"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/table"
)

// ChangeFeed reads the table's rows as inserts and then, with [Follow], the rows that each later snapshot inserts and deletes.
// Records have the additional columns _change_type, _commit_version, _commit_snapshot_id and _commit_timestamp. The records of
// different snapshots may be interleaved.
func ChangeFeed() SourceOption { return sourceOption(func(r *reading) { r.feed = true }) }

const commitSnapshot = "_commit_snapshot_id"

var feedColumns = table.Schema{Columns: []table.Column{{Name: lake.ChangeType, Type: table.Text.Of()},
	{Name: lake.CommitVersion, Type: table.Int64.Of()}, {Name: commitSnapshot, Type: table.Int64.Of()},
	{Name: lake.CommitTimestamp, Type: table.Instant.Of()}}}

// isFeedColumn reports whether a column comes from the change feed instead of the table.
func (r *reading) isFeedColumn(name string) bool { return r.feed && feedColumns.Find(name) >= 0 }

// rowChange is the part of a scan task that belongs to the change feed.
type rowChange struct {
	Snapshot int64  `msgpack:"snapshot"`
	Type     string `msgpack:"type"`
	// Except is the same file in the other one of the snapshot and its parent. The rows that it has there are left out.
	Except *note `msgpack:"except,omitempty"`
}

// changeList collects the files that have the changes of a snapshot.
type changeList struct {
	s     *snapshot
	tasks []scanTask
}

func (l *changeList) add(kind string, t scanTask, except *note) {
	t.Change = (&rowChange{Snapshot: l.s.ID, Type: kind})
	if except != nil {
		t.Change.Except = &note{Snapshot: except.Snapshot, Sequence: except.Sequence, Partition: except.Partition, Path: except.Path}
	}
	values := lake.ChangeValues(kind, l.s.Sequence, time.UnixMilli(l.s.Time))
	values[commitSnapshot] = new(strconv.FormatInt(l.s.ID, 10))
	maps.Copy(values, t.Values)
	t.Values = values
	l.tasks = append(l.tasks, t)
}

// inserts returns the files of a plan as inserted by its snapshot.
func (p *plan) inserts(ctx context.Context) ([]file.Find, error) {
	tasks, err := p.tasks(ctx)
	if err != nil {
		return nil, err
	}
	l := changeList{s: p.s}
	for _, t := range tasks {
		l.add(lake.Inserted, t, nil)
	}
	return encodeTasks(l.tasks)
}

// changes compares the files of a plan's snapshot, and the deletes that apply to them, with those of its parent.
func (p *plan) changes(ctx context.Context, parent *snapshot) ([]file.Find, error) {
	former := *p
	former.s = parent
	before, err := former.tasks(ctx)
	if err != nil {
		return nil, err
	}
	after, err := p.tasks(ctx)
	if err != nil {
		return nil, err
	}
	hidden, revealed, err := p.t.changedDeletes(ctx, parent, p.s)
	if err != nil {
		return nil, err
	}
	l := changeList{s: p.s}
	remaining := map[string]*scanTask{}
	for i := range after {
		remaining[after[i].Find.Path] = &after[i]
	}
	for _, was := range before {
		now := remaining[was.Find.Path]
		if now == nil {
			l.add(lake.Deleted, was, nil)
			continue
		}
		delete(remaining, was.Find.Path)
		readded := was.Snapshot != 0 && now.Snapshot != 0 && was.Sequence != now.Sequence
		if readded || hidden.affect(&now.note) {
			l.add(lake.Deleted, was, &now.note)
		}
		if readded || revealed.affect(&was.note) {
			l.add(lake.Inserted, *now, &was.note)
		}
	}
	for _, now := range after {
		if remaining[now.Find.Path] != nil {
			l.add(lake.Inserted, now, nil)
		}
	}
	return encodeTasks(l.tasks)
}

// deleteScope is where a delete file applies: to one data file, or else to a partition as in [lakeTable.scope].
type deleteScope struct{ path, partition string }

type deleteScopes map[deleteScope]bool

func (s deleteScopes) affect(n *note) bool {
	return n.Snapshot != 0 && (s[deleteScope{path: n.Path}] || s[deleteScope{partition: n.Partition}] || s[deleteScope{}])
}

// changedDeletes returns the scopes of the delete files that a snapshot has added to its parent's, and of those that it has removed.
func (t *lakeTable) changedDeletes(ctx context.Context, parent, s *snapshot) (added, removed deleteScopes, err error) {
	var files [2]map[string]deleteScope
	for i, of := range []*snapshot{parent, s} {
		files[i] = map[string]deleteScope{}
		err := t.eachDeleteFile(ctx, of, func(e *entry, spec int) error {
			key, scope := e.File.Path, deleteScope{partition: t.scope(e, spec)}
			if e.File.Referenced != nil { // A Puffin file has the deletion vectors of several data files.
				key = key + " " + *e.File.Referenced
				scope = deleteScope{path: *e.File.Referenced}
			}
			files[i][key] = scope
			return nil
		})
		if err != nil {
			return nil, nil, err
		}
	}
	only := func(in, notIn map[string]deleteScope) deleteScopes {
		scopes := deleteScopes{}
		for key, scope := range in {
			if _, ok := notIn[key]; !ok {
				scopes[scope] = true
			}
		}
		return scopes
	}
	return only(files[1], files[0]), only(files[0], files[1]), nil
}

// changesOf returns the files with the changes of a snapshot that removes rows.
func (f *finder) changesOf(ctx context.Context, t *lakeTable, s *snapshot) ([]file.Find, error) {
	parent := t.parent(s)
	if parent == nil {
		return nil, flow.CodePositionLost.Wrap(fmt.Errorf("iceberg: %w: the parent of snapshot %d of %s has expired, so the rows that "+
			"it deletes are unknown", ErrConflict, s.ID, t.name),
			f.r.reread().Prefix("retain snapshots for longer, and "))
	}
	p, err := f.plan(t, s, false)
	if err != nil {
		return nil, err
	}
	return p.changes(ctx, parent)
}

// checkFeed rejects conditions that neither the metadata nor the files decide.
func (r *reading) checkFeed() error {
	if i := slices.IndexFunc(r.where, func(w table.Condition) bool { return r.isFeedColumn(w.Column) }); i >= 0 {
		return fmt.Errorf("iceberg: Where does not support the change feed's column %q; use sdk.Filter instead", r.where[i].Column)
	}
	return nil
}
