package database

import (
	"context"
	"slices"

	"github.com/weirflow/weir/database/internal/metadata"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/table"
)

// The primary key decides how rows are stored, so adding one copies the rows to a new storage id within the transaction:
//
//   - The exclusive lock keeps other writers out. One whose snapshot is older fails, because its rows have the old layout (see
//     [transaction.checkStorage]).
//   - The copy is not a change of the table, so it is not published. It may include other changes of the transaction, so the change
//     log is truncated, and subscriptions end with an error.
//   - No job may read the table, because its plan and its position would become invalid.

// setKey gives a table a primary key.
func setKey(at parse.Place, o *metadata.Object, names []string) error {
	o.Columns = slices.Clone(o.Columns)
	o.Key = nil
	o.Unique = true
	for _, name := range names {
		i := o.Column(name)
		if i < 0 || slices.Contains(o.Key, i) {
			return errorAt(at, "42703", "column %q named in the primary key does not exist, or appears twice", name)
		}
		o.Key = append(o.Key, i)
		o.Columns[i].NotNull = true
	}
	return nil
}

func (r *resolver) addPrimaryKey(ctx context.Context, s *parse.Alter, o *metadata.Object) error {
	switch err := r.checkIndexOptions(s.Options); {
	case err != nil:
		return err
	case o.Unique:
		return errorAt(s.Place, "42P16", "multiple primary keys for table %q are not allowed", o.Name)
	case o.AppendOnly:
		return errorAt(s.Place, "0A000", "a primary key cannot be added to the append-only table %q", o.Name).Instead("declare it in CREATE TABLE")
	}
	return r.rewrite(ctx, s, o)
}

// rewrite copies the rows of a table, as the transaction sees them, to a new storage id that has a primary key.
func (r *resolver) rewrite(ctx context.Context, s *parse.Alter, o *metadata.Object) error {
	t, before, storage := r.conn.txn, *r, r.d.newID()
	err := r.edit(update(o.ID, func(c *metadata.Catalog, changed *metadata.Object) error {
		if changed.Storage != o.Storage || len(changed.Columns) != len(o.Columns) {
			return errConcurrentDefinition
		}
		for _, dependent := range c.AllDependents(o.ID) {
			if dependent.Kind != metadata.View {
				return errorAt(s.Place, "0A000", "a primary key cannot be added to %s while %s depends on it", c.Describe(o), c.Describe(dependent)).
					Instead("drop the %s, add the key, and create it again", dependent.Kind)
			}
		}
		changed.Storage = storage
		return setKey(s.Place, changed, s.Key)
	}))
	if err != nil {
		return err
	}
	w, err := r.newWriter(ctx, r.catalog.Get(o.ID), &parse.Modify{})
	if err != nil {
		return err
	}
	err = before.each(ctx, before.querySession(), parse.SelectAll(&parse.Table{Place: s.Place, Name: s.Name}), func(c *table.Chunk) error {
		return w.add(ctx, c, 1)
	})
	delete(t.writes, o.ID)
	delete(t.storages, o.ID)
	t.rewritten = append(t.rewritten, o.ID)
	return w.finish(ctx, err)
}

// restartLog deletes the change log of a relation, so that no position before the epoch can be resumed.
func (e *epoch) restartLog(id metadata.ID) {
	e.deleted = append(e.deleted, [2][]byte{keyOf(logKeys, id), keyOf(logKeys, id+1)})
	delete(e.logs, id)
	e.updateStats(id, func(s *stats) { s.Floor, s.Changed, s.ChangedAt, s.Oldest = e.number, e.number, e.now.UnixMicro(), 0 })
}
