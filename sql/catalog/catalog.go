// Package catalog holds the definitions of a session's tables and views.
//
// Three kinds of relations share one namespace:
//
//   - A view is a named query.
//   - A connector table is defined by CREATE TABLE … WITH (…). Queries read it through a view that casts the stored
//     columns to their declared types and adds the computed ones: see [FileView] and [ConnectorView].
//   - A memory table has no connector. The catalog stores it for the session, and does not look into it.
//
// A view is stored as it was written, and is bound again for each use. It therefore follows later changes to the
// relations that it refers to, and does not prevent them from being dropped.
//
// The package does no I/O. A [Catalog] may be read by several goroutines, but not while one modifies it.
package catalog

import (
	"iter"
	"maps"
	"slices"
	"strings"

	"github.com/weirflow/weir/sql/parse"
)

// Catalog maps names to relations. M is the type of a memory table. The zero value is empty.
type Catalog[M any] struct {
	relations map[string]relation[M]
	attached  map[string]*parse.CreateCatalog
}

// relation has a view, a table with its view, or a memory table.
type relation[M any] struct {
	view   *parse.CreateView
	table  *parse.CreateTable
	memory *M
}

// Name returns the name under which a catalog has the relation with a qualified name.
func Name(parts []string) string { return strings.Join(parts, ".") }

func (c *Catalog[M]) put(name string, r relation[M]) {
	if c.relations == nil {
		c.relations = map[string]relation[M]{}
	}
	c.relations[name] = r
}

// CreateView runs CREATE VIEW. With OR REPLACE, the view replaces a relation of any kind. external reports that a table
// outside the catalog has the same name.
func (c *Catalog[M]) CreateView(v *parse.CreateView, external bool) error {
	return c.create(relation[M]{view: v}, v.Replace, v.IfNotExists, external)
}

// CreateTable runs CREATE TABLE for a connector table that is read through a view. external is as for
// [Catalog.CreateView].
func (c *Catalog[M]) CreateTable(t *parse.CreateTable, view *parse.CreateView, external bool) error {
	return c.create(relation[M]{view: view, table: t}, false, t.IfNotExists, external)
}

func (c *Catalog[M]) create(r relation[M], replace, ifNotExists, external bool) error {
	name := Name(r.view.Name)
	switch _, exists := c.relations[name]; {
	case !exists && !external:
	case ifNotExists:
		return nil
	case !replace:
		return parse.Errorf(r.view.Place, name, "is already the name of a table or view").
			Instead("use CREATE OR REPLACE VIEW, or another name")
	}
	c.put(name, r)
	return nil
}

// CreateMemoryTable runs CREATE TABLE for a memory table. It calls build, which may read the catalog, only if the name
// is free. The catalog is unchanged if build fails.
func (c *Catalog[M]) CreateMemoryTable(t *parse.CreateTable, build func() (*M, error)) error {
	name := Name(t.Name)
	if _, exists := c.relations[name]; exists {
		if t.IfNotExists {
			return nil
		}
		return parse.Errorf(t.Place, name, "already exists as a table or view").
			Instead("run DROP TABLE %s first, or choose another name", name)
	}
	m, err := build()
	if err == nil {
		c.PutMemoryTable(name, m)
	}
	return err
}

// PutMemoryTable adds a memory table, which replaces any relation with its name.
func (c *Catalog[M]) PutMemoryTable(name string, m *M) { c.put(name, relation[M]{memory: m}) }

// Drop runs DROP TABLE, DROP VIEW or DROP CATALOG.
func (c *Catalog[M]) Drop(s *parse.Drop) error {
	if s.Catalog {
		return c.detach(s)
	}
	name := Name(s.Name)
	if r, exists := c.relations[name]; exists && s.View == (r.table == nil && r.memory == nil) {
		delete(c.relations, name)
		return nil
	}
	if s.IfExists {
		return nil
	}
	kind := "table"
	if s.View {
		kind = "view"
	}
	return parse.Errorf(s.Place, name, "is not a known %s", kind).Instead("see SHOW TABLES")
}

// Names returns the sorted names of all relations.
func (c *Catalog[M]) Names() []string { return slices.Sorted(maps.Keys(c.relations)) }

// View returns the view with a name or that of the connector table with that name, or nil.
func (c *Catalog[M]) View(name string) *parse.CreateView { return c.relations[name].view }

// Table returns the definition of the connector table with a name, or nil.
func (c *Catalog[M]) Table(name string) *parse.CreateTable { return c.relations[name].table }

// ScannedTable returns the definition of the connector table whose [ConnectorView] reads a name, or nil.
func (c *Catalog[M]) ScannedTable(name []string) *parse.CreateTable {
	if len(name) < 2 || name[0] != connectorSchema {
		return nil
	}
	return c.Table(Name(name[1:]))
}

// Unscanned returns the name of the table whose [ConnectorView] reads a name, or else the name itself.
func Unscanned(name []string) []string {
	if len(name) > 1 && name[0] == connectorSchema {
		return name[1:]
	}
	return name
}

// MemoryTable returns the memory table with a name, or nil.
func (c *Catalog[M]) MemoryTable(name string) *M { return c.relations[name].memory }

// MemoryTables returns all memory tables with their names, in no particular order.
func (c *Catalog[M]) MemoryTables() iter.Seq2[string, *M] {
	return func(yield func(string, *M) bool) {
		for name, r := range c.relations {
			if r.memory != nil && !yield(name, r.memory) {
				return
			}
		}
	}
}

// Definitions returns the statements that define the external catalogs, and then the views and the connector tables, in the
// order of their names.
func (c *Catalog[M]) Definitions() (all []parse.Statement) {
	for _, name := range slices.Sorted(maps.Keys(c.attached)) {
		all = append(all, c.attached[name])
	}
	for _, name := range c.Names() {
		if r := c.relations[name]; r.table != nil {
			all = append(all, r.table)
		} else if r.view != nil {
			all = append(all, r.view)
		}
	}
	return all
}

// WithViews returns a copy of the catalog in which the connector tables are read through other views. A table for which
// viewOf returns nil keeps its view.
func (c *Catalog[M]) WithViews(viewOf func(*parse.CreateTable) *parse.CreateView) Catalog[M] {
	relations := maps.Clone(c.relations)
	for name, r := range relations {
		if r.table == nil {
			continue
		}
		if r.view = viewOf(r.table); r.view != nil {
			relations[name] = r
		}
	}
	return Catalog[M]{relations, c.attached}
}
