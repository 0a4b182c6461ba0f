package delta

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/RoaringBitmap/roaring/v2/roaring64"

	"github.com/weirflow/weir/connector/internal/lake"
	"github.com/weirflow/weir/connector/internal/resync"
	"github.com/weirflow/weir/flow"
)

// upsert plans the commit of a checkpoint's changes to one version of the table. It finds the positions of the superseded rows, and
// then gives each affected file a new deletion vector or rewrites it. A file is rewritten at the latest when a third of its rows are
// deleted, so the cost of reading the table stays proportional to its live rows.
type upsert struct {
	rewriter
	c       *committer
	s       *state
	pending *pending
	key     *keyColumns
	// fresh are the checkpoint's data files, and old those of the table.
	fresh, old []*upsertFile
	vectors    vectorFile
	// unused lists the checkpoint's files that the commit does not add, because it has rewritten them.
	unused []string
}

// upsertFile is a data file whose rows may be superseded. The bitmaps are nil while they are empty.
type upsertFile struct {
	add
	generation int // -1 in a file of the table
	// deleted is the file's deletion vector, once it is needed, and gone has the other rows that the commit removes.
	deleted, gone *roaring64.Bitmap
	// updated has the rows that are one of the two images of an update. It is only for the change data feed.
	updated *roaring64.Bitmap
}

func mark(set **roaring64.Bitmap, row int64) {
	if *set == nil {
		*set = roaring64.New()
	}
	(*set).Add(uint64(row))
}

func contains(set *roaring64.Bitmap, row int64) bool { return set != nil && set.Contains(uint64(row)) }

func count(set *roaring64.Bitmap) int64 {
	if set == nil {
		return 0
	}
	return int64(set.GetCardinality())
}

func (c *committer) newUpsert(s *state, p *pending, files []dataFile) (*upsert, error) {
	if err := c.checkFiles(s, files); err != nil {
		return nil, err
	}
	st, err := c.w.storageOf(s.header)
	if err != nil {
		return nil, err
	}
	u := &upsert{rewriter: rewriter{log: c.log, st: st}, c: c, s: s, pending: p, key: newKeyColumns(st, c.w.keys)}
	for i := range files {
		u.fresh = append(u.fresh, &upsertFile{add: files[i].add, generation: p.data[i].generation})
	}
	for _, f := range s.ordered() {
		u.old = append(u.old, &upsertFile{add: f, generation: -1})
	}
	c.summaries.retain(s)
	return u, nil
}

// plan writes the files that the commit needs, and returns its actions, or nil if it would change nothing.
func (u *upsert) plan(ctx context.Context, epoch flow.Epoch) ([]action, error) {
	if err := u.matchAll(ctx); err != nil {
		return nil, err
	}
	c, records := u.c, &records{c: u.c, s: u.s}
	complete := resync.Complete(c.ctx, u.pending.parts, func(p lake.Changes) resync.Completeness { return p.Complete })
	looked := false
	err := c.track().Commit(ctx, records, c.origin(), epoch, complete, func(check resync.Check) (added int64, err error) {
		if looked = check != nil; looked {
			err = u.removeStale(ctx, check)
		}
		for i, f := range u.fresh {
			added += u.pending.data[i].Records - count(f.gone)
		}
		for _, f := range u.old {
			added -= count(f.gone)
		}
		return added, err
	})
	if err != nil || !looked && len(u.fresh)+len(u.pending.keys) == 0 {
		return nil, err
	}
	files, err := u.fileActions(ctx)
	if err != nil {
		return nil, err
	}
	actions := []action{operationInfo(u.s, "MERGE"), setTxn(c.app, int64(epoch)), setTxn(c.app+filesTxn, u.pending.checksum())}
	if u.s.Version == newest {
		actions = append(actions, c.w.createTable()...)
	}
	return slices.Concat(actions, records.actions(), files), nil
}

// removeStale removes the table's rows that a complete checkpoint has not superseded, if check permits it.
func (u *upsert) removeStale(ctx context.Context, check resync.Check) error {
	var total, stale int64
	for _, f := range u.old {
		rows, err := u.c.recordsOf(ctx, &f.add)
		if err == nil {
			err = u.loadVector(ctx, f)
		}
		if err != nil {
			return err
		}
		live := roaring64.New()
		live.AddRange(0, uint64(rows))
		if f.deleted != nil {
			live.AndNot(f.deleted)
		}
		total, stale, f.gone = total+count(live), stale+count(live)-count(f.gone), live
	}
	return check(total, stale)
}

// loadVector reads the deletion vector of a file, if it has one.
func (u *upsert) loadVector(ctx context.Context, f *upsertFile) (err error) {
	if f.deleted == nil {
		f.deleted, err = u.log.readVector(ctx, f.DeletionVector)
	}
	return err
}

// fileActions returns the actions that add and remove files.
func (u *upsert) fileActions(ctx context.Context) (actions []action, _ error) {
	// Without change files, readers take the rows of added files for inserts.
	feed := u.s.metaData.enabled(feedProperty) && slices.ContainsFunc(u.old, func(f *upsertFile) bool { return count(f.gone) > 0 })
	for _, f := range slices.Concat(u.old, u.fresh) {
		some, err := u.actionsOf(ctx, f)
		if err == nil && feed && (f.generation >= 0 || count(f.gone) > 0) {
			var changes []add
			changes, err = u.rewrite(ctx, changeFolder, []rowSource{{&f.add, f.changeOf}})
			for i := range changes {
				some = append(some, action{CDC: &changes[i]})
			}
		}
		if err != nil {
			return nil, u.describe(f.Path, err)
		}
		actions = append(actions, some...)
	}
	return actions, u.vectors.flush(ctx, &u.rewriter)
}

// changeOf returns the type of change that a row contributes to the change data feed, or "".
func (f *upsertFile) changeOf(row int64) string {
	switch old := f.generation < 0; {
	case old != contains(f.gone, row):
		return ""
	case old && contains(f.updated, row):
		return "update_preimage"
	case old:
		return deleted
	case contains(f.updated, row):
		return "update_postimage"
	}
	return inserted
}

func (u *upsert) actionsOf(ctx context.Context, f *upsertFile) (actions []action, _ error) {
	old := f.generation < 0
	switch {
	case count(f.gone) == 0 && old:
		return nil, nil
	case count(f.gone) == 0:
		return []action{{Add: &f.add}}, nil
	case old:
		actions = append(actions, removal(&f.add, true))
	default:
		path, err := u.log.resolve(f.Path)
		if err != nil {
			return nil, err
		}
		u.unused = append(u.unused, path)
	}
	all := f.gone
	if f.deleted != nil {
		all = roaring64.Or(all, f.deleted)
	}
	rows, err := u.c.recordsOf(ctx, &f.add)
	switch {
	case err != nil || count(all) == rows:
		return actions, err
	case old && u.s.takesVectors() && 3*count(all) < rows && count(all) <= lake.MaxVectorRows:
		next := f.add
		next.DataChange = true
		next.Stats = looseStats(f.Stats, rows)
		next.DeletionVector, err = u.vectors.add(ctx, &u.rewriter, all)
		return append(actions, action{Add: &next}), err
	}
	copies, err := u.rewrite(ctx, folderOf(f.Path), []rowSource{without(&f.add, all)})
	for i := range copies {
		copies[i].DataChange = true
		actions = append(actions, action{Add: &copies[i]})
	}
	return actions, err
}

// removal returns the action that removes a file. Readers of the change data feed need its partition values and its size.
func removal(f *add, dataChange bool) action {
	r := &remove{logicalFile: f.logicalFile, DeletionTimestamp: time.Now().UnixMilli(), ExtendedFileMetadata: new(true),
		PartitionValues: f.PartitionValues, Size: new(f.Size)}
	r.DataChange = dataChange
	return action{Remove: r}
}

// describe adds the file to an error.
func (u *upsert) describe(uri string, err error) error {
	if isMissing(err) && !slices.ContainsFunc(u.old, func(f *upsertFile) bool { return f.Path == uri }) {
		return u.c.lost(uri)
	}
	return fmt.Errorf("delta: applying changes to %s: the file %s: %w", u.log.at, uri, err)
}
