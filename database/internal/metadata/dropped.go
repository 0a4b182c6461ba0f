package metadata

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"iter"
	"maps"
	"slices"
	"sync"
)

// A dropped object stays in the catalog until it is purged, so that its rows and the checkpoints of its job remain. It has no name, and
// only the methods in this file return it. All that a dropped object depends on is in the catalog, either dropped or not.

// Drop has what is needed to restore a dropped object.
type Drop struct {
	// At is the time of the drop, in microseconds since 1970. It is 0 for a database whose storage is being deleted.
	At int64 `json:"at,omitempty"`
	// Statement is equal for the objects that were dropped together, and greater for a later statement.
	Statement ID `json:"statement,omitempty"`
	// Definition is the CREATE statement, without passwords.
	Definition string `json:"definition,omitempty"`
	// Position is the checkpoint after which the job may need the changes of its inputs. For a database it is its last one.
	Position uint64 `json:"position,omitempty"`
	// Outdated indicates that the state of the job no longer applies to its inputs.
	Outdated bool `json:"outdated,omitempty"`
	// Needs describes the objects that it depends on, because nothing keeps them from changing while it is dropped.
	Needs []Need `json:"needs,omitempty"`
	// Unique is the field of that name in the header of a database.
	Unique string `json:"unique,omitempty"`
}

// Need is a digest of what one object relies on in another, including some of its first columns.
type Need struct {
	ID      ID     `json:"id"`
	Columns int    `json:"columns,omitempty"`
	Digest  string `json:"digest"`
}

// Entry returns the object with an id even if it is dropped, or nil.
func (c *Catalog) Entry(id ID) *Object { return cmp.Or(c.objects[id], c.dropped.Get(id)) }

// ChangedSince returns the ids whose [Catalog.Entry] differs in another catalog, in order.
func (c *Catalog) ChangedSince(before *Catalog) []ID {
	if c == before {
		return nil
	}
	ids := before.appendUnshared(c.appendUnshared(nil, before), c)
	slices.Sort(ids)
	return slices.Compact(ids)
}

func (c *Catalog) appendUnshared(ids []ID, other *Catalog) []ID {
	for id, o := range c.objects {
		if other.objects[id] != o {
			ids = append(ids, id)
		}
	}
	return c.dropped.appendUnshared(ids, &other.dropped)
}

// Dropped returns the dropped objects in the order of their ids.
func (c *Catalog) Dropped() (all []*Object) {
	for _, o := range c.dropped.All() {
		all = append(all, o)
	}
	return all
}

// Retained is like [Catalog.Entry], but returns an external table with its parked version. So the result describes the stored rows.
func (c *Catalog) Retained(id ID) *Object {
	o := c.Entry(id)
	if o == nil || o.Parked == nil {
		return o
	}
	ingested := *o
	ingested.Version = *o.Parked
	ingested.Parked = nil
	return &ingested
}

// IsParked reports whether an object, or the ingestion of an external table, is kept only so that it can be restored.
func (c *Catalog) IsParked(id ID) bool {
	o := c.Entry(id)
	return o != nil && (o.Dropped != nil || o.Parked != nil)
}

// Parked returns the objects for which [Catalog.IsParked] holds, as [Catalog.Retained] does, in any order.
func (c *Catalog) Parked() (all []*Object) {
	for id := range c.dropped.All() {
		all = append(all, c.Retained(id))
	}
	for id, o := range c.objects {
		if o.Parked != nil {
			all = append(all, c.Retained(id))
		}
	}
	return all
}

// NeedsOf describes the objects that a definition names. A job also relies on those behind its plain views.
func (c *Catalog) NeedsOf(o *Object) (needs []Need) {
	for ids := slices.Clone(o.Depends); len(ids) > 0; ids = ids[1:] {
		other := c.Retained(ids[0])
		if other == nil || slices.ContainsFunc(needs, func(n Need) bool { return n.ID == other.ID }) {
			continue
		}
		needs = append(needs, Need{other.ID, len(other.Columns), digest(o, other, len(other.Columns))})
		if other.Kind == View && o.Kind != View {
			ids = append(ids, other.Depends...)
		}
	}
	return needs
}

// Satisfies reports whether an object still is as a dropped one needs it.
func (c *Catalog) Satisfies(o *Object, n Need) bool {
	other := c.Retained(n.ID)
	return other != nil && len(other.Columns) >= n.Columns && digest(o, other, n.Columns) == n.Digest
}

func digest(o, other *Object, columns int) string {
	var text []byte
	for _, c := range other.Columns[:columns] {
		text = fmt.Appendln(text, c.Name, c.Type.Declaration(), c.Dropped)
	}
	switch {
	case other.Schema == 0: // Options refer to secrets and catalogs by their names.
		text = fmt.Appendln(text, other.Name)
	case o.Kind != MaterializedView && o.Kind != Sink:
	case other.Kind == View:
		text = fmt.Appendln(text, other.Query)
	case other.Kind == Table:
		text = fmt.Appendln(text, other.Unique && other.ReusesKeys)
	case other.Kind == External, o.Kind == Sink && o.AppendOnly: // The replacement of a view may have retracted rows.
		text = fmt.Appendln(text, other.Storage)
	case o.Kind == Sink && o.Unique:
		text = fmt.Appendln(text, other.Unique, other.Key)
	}
	return fmt.Sprintf("%.8x", sha256.Sum256(text))
}

// RemoveUnused ends the ingestion of the external tables that no job reads, and deletes the implicit ones that nothing names. It only
// parks those that a dropped object uses. It also deletes the dropped objects that depend on a deleted one.
// before is the catalog from which c was cloned.
func (c *Catalog) RemoveUnused(before *Catalog) {
	affected := c.removeOrphans(before)
	read, named := uses(maps.All(c.objects))
	usesOfDropped := sync.OnceValues(func() (_, _ map[ID]bool) { return uses(c.dropped.All()) })
	onceRead := func(id ID) bool {
		ids, _ := usesOfDropped()
		return ids[id]
	}
	onceNamed := func(id ID) bool {
		_, ids := usesOfDropped()
		return ids[id]
	}
	for _, o := range append(c.Objects(), affected...) {
		if o.Kind != External {
			continue
		} else if o.Implicit && !named[o.ID] && !onceNamed(o.ID) {
			c.Delete(o.ID)
			continue
		}
		next := *o
		if o.Storage != 0 && !read[o.ID] {
			next.Parked = &o.Version
			next.Version = Version{Columns: o.Columns, Definition: o.Definition, Depends: o.Depends}
		}
		if next.Storage != 0 || next.Parked != nil && !onceRead(o.ID) {
			next.Parked = nil
		}
		if o.Implicit && !named[o.ID] && o.Dropped == nil {
			next.Dropped = &Drop{Needs: c.NeedsOf(o)}
		}
		if next.Storage != o.Storage || next.Parked != o.Parked || next.Dropped != o.Dropped {
			c.Put(&next)
		}
	}
}

// removeOrphans returns the remaining dropped objects that the changes since a catalog may affect. Most statements neither delete nor
// restore an entry, and so affect only those that they have dropped.
func (c *Catalog) removeOrphans(before *Catalog) (affected []*Object) {
	missing := func(id ID) bool { return id != 0 && c.Entry(id) == nil }
	isOrphan := func(o *Object) bool { return missing(o.Schema) || slices.ContainsFunc(o.Depends, missing) }
	scan := false
	for _, id := range c.ChangedSince(before) {
		scan = scan || missing(id) || before.dropped.Get(id) != nil
		if o := c.dropped.Get(id); o != nil {
			scan = scan || isOrphan(o)
			affected = append(affected, o)
		}
	}
	for scan {
		scan = false
		affected = c.Dropped()
		for _, o := range affected {
			if isOrphan(o) {
				c.Delete(o.ID)
				scan = true
			}
		}
	}
	return affected
}

// uses returns what the jobs of some objects read, and what their definitions name.
func uses(objects iter.Seq2[ID, *Object]) (read, named map[ID]bool) {
	read = map[ID]bool{}
	named = map[ID]bool{}
	for _, o := range objects {
		for _, v := range o.Versions() {
			for _, id := range v.Inputs {
				read[id] = true
			}
			for _, id := range v.Depends {
				named[id] = true
			}
		}
	}
	return read, named
}
