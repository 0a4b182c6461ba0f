package session

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/weirflow/weir/sql/catalog"
	"github.com/weirflow/weir/sql/parse"
)

// CREATE CATALOG names a lake's catalog or directory, or a database. It is a set of table options: the table c.a.b has those
// of the catalog c, and a.b as its name there.

// catalogConnectors find a table by its name. Those of directoryConnectors also find it in a directory.
var (
	catalogConnectors   = []string{"delta", "hive", "hudi", "iceberg", "jdbc", "mysql", "mysql-cdc", "postgres", "postgres-cdc"}
	directoryConnectors = []string{"delta", "hudi", "iceberg"}
)

func (n *Session) createCatalog(c *parse.CreateCatalog) error {
	planned, err := n.withPlanningOptions(&parse.CreateTable{Options: c.Options})
	if err != nil {
		return err
	}
	own := *c
	own.Options = slices.Clone(planned.Options)
	for i, o := range own.Options {
		switch o.Key {
		case "type": // as in Flink
			own.Options[i].Key = "connector"
		case "table", "table-name":
			return parse.Errorf(o.Place, o.Key, "is not an option of a catalog").Instead("remove it, and write %s.table in queries", c.Name)
		}
	}
	options := optionMap(own.Options)
	switch connector := options["connector"]; {
	case !slices.Contains(catalogConnectors, connector):
		return parse.Errorf(c.Place, c.Name, "needs a connector that has named tables").
			Instead("set connector to one of %s", strings.Join(catalogConnectors, ", "))
	case slices.Contains(directoryConnectors, connector) && (options["path"] == "") == (cmp.Or(options["catalog"], options["uri"], options["hive-conf-dir"]) == ""):
		return parse.Errorf(c.Place, c.Name, "needs exactly one location").
			Instead("set either uri to the URL of the catalog, or path to the directory that contains the tables")
	}
	return n.catalog.Attach(&own)
}

// withCatalogOptions completes the definition of a table whose name begins with that of a catalog. Its own options take
// precedence. Any other definition is returned as it is.
func (n *Session) withCatalogOptions(t *parse.CreateTable) (*parse.CreateTable, error) {
	c := n.catalog.CatalogOf(t.Name)
	if c == nil {
		return t, nil
	}
	if t.Query != nil && t.Options == nil { // A script is split into jobs before its catalogs are known.
		return nil, parse.Errorf(t.Place, catalog.Name(t.Name), "is in a catalog, but has no WITH clause").
			Instead("add WITH (connector = '%s') before AS", optionMap(c.Options)["connector"])
	}
	inherited := slices.Clone(c.Options)
	parts := t.Name[1:]
	if at := slices.IndexFunc(inherited, func(o parse.Option) bool { return o.Key == "path" }); at < 0 {
		inherited = append(inherited, parse.Option{Place: t.Place, Key: "table", Value: catalog.Name(parts)})
	} else {
		if slices.ContainsFunc(parts, func(p string) bool { return p == "." || p == ".." || strings.ContainsAny(p, `/\?$`) }) {
			return nil, parse.Errorf(t.Place, catalog.Name(t.Name), "is not the name of a directory in the catalog").
				Instead("define the table with CREATE TABLE … WITH (path = '…')")
		}
		root, parameters, hasParameters := strings.Cut(inherited[at].Value, "?")
		inherited[at].Value = strings.TrimRight(root, "/") + "/" + strings.Join(parts, "/")
		if hasParameters {
			inherited[at].Value += "?" + parameters
		}
	}
	completed := *t
	completed.Options = append(slices.DeleteFunc(inherited, func(o parse.Option) bool { return hasOption(t.Options, o.Key) }), t.Options...)
	return &completed, nil
}

// discoverInCatalog defines a table of a catalog, without a column list, until the end of the statement.
func (n *Session) discoverInCatalog(ctx context.Context, at parse.Place, name []string) error {
	t, err := n.withCatalogOptions(&parse.CreateTable{Place: at, Name: name})
	if err == nil {
		err = n.createTable(ctx, t)
	}
	if err == nil {
		n.discovered = append(n.discovered, t)
	}
	return err
}
