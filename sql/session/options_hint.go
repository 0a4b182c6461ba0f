package session

import (
	"cmp"
	"context"
	"slices"

	"github.com/weirflow/weir/sql/bind"
	"github.com/weirflow/weir/sql/catalog"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/parse"
)

// hintedCatalog is a session in which one table has the options of a hint.
type hintedCatalog struct {
	*Session
	table *parse.CreateTable
	view  *parse.CreateView
}

// WithOptions implements [bind.HintedCatalog].
func (n *Session) WithOptions(from *parse.Table) (_ bind.Catalog, err error) {
	if n.Database != nil { // A hint can name other files and servers.
		if err := n.Database.CheckPath(from.Place, catalog.Name(from.Name)); err != nil {
			return nil, err
		}
	}
	t := cmp.Or(n.catalog.Table(n.declaredName(from.Name)), n.catalog.ScannedTable(from.Name))
	if t == nil {
		return nil, parse.Errorf(from.Place, logical.WrittenName(from.Name...), "has an OPTIONS hint, but is not a table with a connector").Instead("remove the hint")
	}
	c := &hintedCatalog{Session: n, table: catalog.WithOptions(t, from.Options)}
	if c.table, err = n.withPlanningOptions(c.table); err != nil {
		return nil, err
	}
	c.view, err = n.tableView(c.table)
	return c, err
}

// View implements [bind.Catalog].
func (c *hintedCatalog) View(name []string) *parse.CreateView {
	if c.declaredName(name) == catalog.Name(c.table.Name) {
		return c.view
	}
	return c.Session.View(name)
}

// Table implements [bind.Catalog].
func (c *hintedCatalog) Table(ctx context.Context, name []string) (logical.Table, error) {
	if t := c.catalog.ScannedTable(name); t != nil && slices.Equal(t.Name, c.table.Name) {
		return c.connect(ctx, c.table)
	}
	return c.Session.Table(ctx, name)
}
