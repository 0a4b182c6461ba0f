package database

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/weirflow/weir/database/internal/metadata"
)

// A dropped database is closed, but its storage and the holds of its sources remain until it is purged. Restoring it is a restart.

// parkDatabase returns the edit that drops a database so that it can be restored. d is nil if it has never been opened.
func (s *Server) parkDatabase(id metadata.ID, d *localCopy) edit {
	drop := &metadata.Drop{At: s.first.wallClock(time.Now()), Statement: s.first.newID()}
	if d != nil && d.isLoaded() {
		drop.Position = d.peek().epoch
		drop.Unique = d.reader.withJobs().unique
	}
	return update(id, func(_ *metadata.Catalog, o *metadata.Object) error {
		o.Dropped = drop
		return nil
	})
}

// undropDatabase restores a database, under another name unless that is "".
func (s *Server) undropDatabase(ctx context.Context, dropped *metadata.Object, name string) error {
	o := *dropped
	o.Dropped = nil
	o.Name = cmp.Or(name, o.Name)
	if o.Name == DefaultName || s.first.catalog().Conflict(&o) != nil {
		return Errorf("42P04", "database %q already exists", o.Name).WithHint("add AS and another name")
	}
	missing := dropped.Dropped.Position > 0
	for _, err := range s.storage.List(ctx, (&localCopy{id: o.ID}).prefix()) {
		if err != nil {
			return err
		}
		missing = false
	}
	if missing {
		return Errorf("55000", "the storage has no files of database %q", dropped.Name).WithHint("restore a backup from before it was dropped")
	}
	first := s.first.primary()
	if first == nil {
		return errDemoted
	}
	err := first.edit(ctx, false, func(c *metadata.Catalog) error {
		if c.Entry(o.ID) != dropped {
			return errConcurrentDefinition
		}
		return create(&o)(c)
	})
	if err != nil {
		return err
	}
	d, err := s.attach(o.Name) // This starts its jobs.
	if err == nil {
		d.connections.Add(-1)
	}
	return err
}

// deletePurgedDatabases deletes the storage of the databases that [purging] has marked in the catalog, and then their entries.
func (d *database) deletePurgedDatabases(ctx context.Context) error {
	for _, o := range d.catalog().Dropped() {
		if o.Kind != metadata.Database || o.Dropped.At != 0 {
			continue
		}
		closed := &database{localCopy: &localCopy{server: d.server, id: o.ID}, unique: o.Dropped.Unique}
		err := errors.Join(d.server.deleteKeys(ctx, closed.prefix(), nil), closed.deleteJobs(ctx, func(string) bool { return false }))
		if err == nil {
			err = d.edit(ctx, false, dropCascade(o.ID))
		}
		if err != nil {
			return fmt.Errorf("deleting the dropped database %s: %w", o.Name, err)
		}
		d.server.holds.review()
	}
	return nil
}
