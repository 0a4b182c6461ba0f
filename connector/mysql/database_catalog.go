package mysql

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/weirflow/weir/connector/internal/replica"
	"github.com/weirflow/weir/connector/mysql/internal/ddl"
	"github.com/weirflow/weir/internal/base/lazyregexp"
)

// databaseCatalog is the server's present definitions of the tables that a replication wants.
type databaseCatalog struct {
	tables map[replica.Name]*foundTable
	// It reflects all statements before the position before, and none that follow the position after.
	before, after   place
	dialect, server string
}

func compareNames(a, b replica.Name) int {
	return cmp.Or(cmp.Compare(a.Schema, b.Schema), cmp.Compare(a.Table, b.Table))
}

func (c *databaseCatalog) sorted() []*foundTable {
	return slices.SortedFunc(maps.Values(c.tables), func(a, b *foundTable) int { return compareNames(a.name, b.name) })
}

func nameOf(n replica.Name) name { return name{n.Schema, n.Table} }

// serverIdentity is an expression that identifies a server.
const serverIdentity = "CONCAT_WS('/', @@hostname, @@port, @@server_id, @@datadir)"

func (a *about) flavour() string {
	if a.mariadb {
		return "mariadb"
	}
	return "mysql"
}

func (s *source) readDatabase(ctx context.Context, c *session, t *replica.Tracker) (now *databaseCatalog, err error) {
	now = &databaseCatalog{tables: map[replica.Name]*foundTable{}, dialect: s.about.flavour()}
	if now.before, err = c.position(ctx, &s.about); err != nil {
		return nil, err
	}
	if now.server, err = c.one(ctx, "SELECT "+serverIdentity); err != nil {
		return nil, err
	}
	rows, err := c.ask(ctx, "SELECT DISTINCT SCHEMA_NAME FROM information_schema.SCHEMATA "+
		"WHERE SCHEMA_NAME NOT IN ('mysql', 'sys', 'information_schema', 'performance_schema')")
	for i := 0; i < len(rows) && err == nil; i++ {
		if t.SelectsSchema(rows[i][0]) {
			err = errCatalogChanged
			for try := 0; try < catalogTries && errors.Is(err, errCatalogChanged); try++ {
				err = s.readSchema(ctx, c, t, rows[i][0], now)
			}
		}
	}
	if err == nil {
		now.after, err = c.startPosition(ctx, &s.about)
	}
	return now, err
}

var errCatalogChanged = errors.New("the tables were altered each time that their definitions were read")

const catalogTries = 20

// readSchema adds the tables of one database. MariaDB would open the tables of all for a query of several.
func (s *source) readSchema(ctx context.Context, c *session, t *replica.Tracker, database string, now *databaseCatalog) error {
	in := name{database: database}.inCatalog()
	listed, err := listTables(ctx, c, in)
	tables := map[string]*foundTable{}
	for _, f := range listed {
		if !t.Wants(f.name) || f.kind != baseTable && f.kind != versionedTable {
			continue
		}
		migrated := s.migratedTable(f.name.Table, listed)
		if migrated == "" || !t.Omits(f.name, "its name is that of a copy in an online schema change of table "+migrated) {
			tables[f.name.Table] = f
		}
	}
	if len(tables) == 0 {
		return err
	}
	if err := errors.Join(s.logs(ctx, c, database), readColumns(ctx, c, in, tables), readKeys(ctx, c, in, tables)); err != nil {
		return err
	}
	var tracked []*ddl.Table
	for name, f := range tables {
		captured := ddl.Captured{}
		for _, column := range f.columns {
			captured[strings.ToLower(column.Name)] = ddl.Use{}
		}
		switch err := s.track(ctx, c, f, captured); {
		case err == nil:
			f.tracked.AllColumns = true
			tracked = append(tracked, f.tracked)
		case hasCode(err, 1146): // The binlog has the statement that dropped it.
			delete(tables, name)
		case hasCode(err, 1142, 1143):
			f.problem = fmt.Errorf("the user may not read it: grant SELECT on %v", nameOf(f.name))
		default:
			return err
		}
	}
	if err := cmp.Or(s.readShadows(ctx, c, tracked...), checkUnaltered(ctx, c, in, tables)); err != nil {
		return err
	}
	for _, f := range tables {
		now.tables[f.name] = f
	}
	return nil
}

// checkUnaltered returns errCatalogChanged if the columns have changed since they were read. Otherwise a column could get its type
// from one version of its table, and the verdict that this type is a widening from another.
func checkUnaltered(ctx context.Context, c *session, in string, tables map[string]*foundTable) error {
	again := map[string]*foundTable{}
	for name := range tables {
		again[name] = &foundTable{}
	}
	if err := readColumns(ctx, c, in, again); err != nil {
		return err
	}
	for name, f := range tables {
		if !slices.EqualFunc(f.columns, again[name].columns, func(a, b foundColumn) bool { return a.Name == b.Name && a.Native == b.Native }) {
			return errCatalogChanged
		}
	}
	return nil
}

// transientName matches the names that gh-ost and pt-online-schema-change give to the tables of a migration.
var transientName = lazyregexp.New(`^(_.*?)(_gho|_ghc|(_\d{14})?_del|_new|_old)$`)

// migratedTable returns the listed table to whose migration a name belongs, or "".
func (s *source) migratedTable(name string, listed []*foundTable) string {
	if m := transientName.FindStringSubmatch(name); m != nil {
		for _, f := range listed {
			if s.about.dialect().IsShadow(m[1]+"_gho", f.name.Table) {
				return f.name.Table
			}
		}
	}
	return ""
}
