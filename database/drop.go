package database

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/weirflow/weir/database/internal/metadata"
	"github.com/weirflow/weir/sql/parse"
)

// dropCascade returns the edit that removes an object with all that depends on it.
func dropCascade(id metadata.ID) edit {
	return func(c *metadata.Catalog) error {
		for _, o := range c.AllDependents(id) {
			c.Delete(o.ID)
		}
		c.Delete(id)
		return nil
	}
}

func (r *resolver) drop(ctx context.Context, s *parse.DropObjects) error {
	var ids []metadata.ID
	for _, name := range s.Names {
		if s.Kind == "database" && (name[0] == DefaultName || name[0] == r.d.name) {
			return Errorf("55006", "cannot drop the database %s, or the one that is open", DefaultName)
		}
		o, err := r.find(s.Place, name, kindsOf(s.Kind)...)
		if s.Kind == "table" && err != nil { // CREATE TABLE makes a source of a CDC table.
			if source := r.lookup(name); source != nil && sharingOptions[source.Option("connector")] != "" && source.Kind == metadata.Source {
				o = source
				err = nil
			}
		}
		switch {
		case isMissing(err) && s.IfExists:
			r.conn.notify("NOTICE", "00000", "%s %q does not exist, skipping", s.Kind, strings.Join(name, "."))
		case err != nil && s.Kind == "job":
			return errorAt(s.Place, "42704", "job %q does not exist in this database", strings.Join(name, ".")).
				Instead("SHOW JOBS lists the jobs; to end a job of the cluster, run weir job stop")
		case err != nil:
			return err
		case o.ID == metadata.Public:
			return Errorf("2BP01", "cannot drop the schema public").WithHint("drop the objects in it")
		case o.Kind == metadata.Database:
			if err := r.conn.checkAutocommit("DROP DATABASE"); err != nil {
				return err
			} else if err := r.d.server.dropDatabase(ctx, o, s.Purge); err != nil {
				return err
			}
		default:
			ids = append(ids, o.ID)
		}
	}
	if ids == nil {
		return nil
	}
	before := r.catalog
	park := r.park(ids)
	err := r.edit(func(c *metadata.Catalog) error {
		for _, id := range ids {
			if err := checkUnused(c, id, ids); err != nil && !s.Cascade {
				return err
			}
		}
		if !s.Purge && r.d.keepsDropped(c) {
			return park(c)
		}
		for _, id := range ids {
			_ = dropCascade(id)(c) // It cannot fail.
		}
		return nil
	})
	if err == nil {
		r.reportDropped(before, ids)
	}
	return err
}

// checkUnused returns an error if objects other than its indexes and those in dropped depend on an object.
func checkUnused(c *metadata.Catalog, id metadata.ID, dropped []metadata.ID) error {
	var details []string
	for _, dependent := range c.Dependents(id) {
		if (dependent.Kind != metadata.Index || dependent.Schema == id) && !slices.Contains(dropped, dependent.ID) {
			details = append(details, fmt.Sprintf("%s depends on %s", c.Describe(dependent), c.Describe(c.Get(id))))
		}
	}
	if details == nil {
		return nil
	}
	err := Errorf("2BP01", "cannot drop %s because other objects depend on it", c.Describe(c.Get(id))).
		WithHint("use DROP … CASCADE to drop the dependent objects too")
	err.Detail = strings.Join(details, "\n")
	return err
}

// reportDropped tells the client what else a DROP has removed, and what it leaves behind.
func (r *resolver) reportDropped(before *metadata.Catalog, named []metadata.ID) {
	for _, o := range before.Objects() {
		if r.catalog.Get(o.ID) != nil {
			continue
		} else if !slices.Contains(named, o.ID) && o.Kind != metadata.Index && !o.Implicit {
			r.conn.notify("NOTICE", "00000", "drop cascades to %s", before.Describe(o))
		}
		if source := asSource(before, o); hasSlot(source) && len(membersOf(r.catalog, o.Job)) == 0 {
			r.conn.txn.notices = append(r.conn.txn.notices, r.d.slotNotice(source))
		}
	}
}
