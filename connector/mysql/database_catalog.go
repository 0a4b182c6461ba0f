package mysql

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	gomysql "github.com/go-mysql-org/go-mysql/mysql"

	"github.com/weirflow/weir/connector/internal/replica"
	"github.com/weirflow/weir/connector/mysql/internal/ddl"
	"github.com/weirflow/weir/table"
)

// databaseCatalog is the server's present definitions of the tables that a replication wants.
type databaseCatalog struct {
	tables map[replica.Name]*foundTable
	// It reflects all statements before the position before, and none that follow the position after.
	before, after   place
	dialect, server string
}

type foundTable struct {
	name    replica.Name
	problem error
	rows    int64
	columns []foundColumn
	key     []string // in lower case
	tracked *ddl.Table
	// virtual names the columns that are not replicated.
	virtual []string
}

type foundColumn struct {
	replica.Column
	dataType, charset string
}

func (f *foundTable) column(lower string) *foundColumn {
	if i := slices.IndexFunc(f.columns, func(c foundColumn) bool { return strings.ToLower(c.Name) == lower }); i >= 0 {
		return &f.columns[i]
	}
	return nil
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

func (s databaseSource) readDatabase(ctx context.Context, c *session, t *replica.Tracker) (now *databaseCatalog, err error) {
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
		now.after, err = c.position(ctx, &s.about)
	}
	return now, err
}

var errCatalogChanged = errors.New("the tables were altered each time that their definitions were read")

const catalogTries = 20

// readSchema adds the tables of one database. MariaDB would open the tables of all for a query of several.
func (s databaseSource) readSchema(ctx context.Context, c *session, t *replica.Tracker, database string, now *databaseCatalog) error {
	in := " WHERE TABLE_SCHEMA = " + textOf(database)
	listed, err := c.ask(ctx, "SELECT TABLE_NAME, TABLE_TYPE, TABLE_ROWS, ENGINE, "+
		"(SELECT TRANSACTIONS FROM information_schema.ENGINES AS e WHERE e.ENGINE = t.ENGINE) FROM information_schema.TABLES AS t"+in)
	if err != nil {
		return err
	}
	tables := map[string]*foundTable{}
	var transient []string
	for _, r := range listed {
		f := &foundTable{name: replica.Name{Schema: database, Table: r[0]}}
		f.rows, _ = strconv.ParseInt(r[2], 10, 64) // It may be NULL.
		migrated := s.migratedTable(r[0], listed)
		if migrated != "" {
			transient = append(transient, r[0])
		}
		switch {
		case !t.Wants(f.name) || r[1] != "BASE TABLE" && r[1] != "SYSTEM VERSIONED":
			continue
		case migrated != "" && t.Omits(f.name, "its name is that of a copy in an online schema change of table "+migrated):
			continue
		case r[1] != "BASE TABLE":
			f.problem = errors.New("it is system-versioned, so the binlog records its deletions as updates")
		case r[4] != "YES":
			f.problem = fmt.Errorf("its engine %s has no transactions: run ALTER TABLE %v ENGINE = InnoDB", r[3], nameOf(f.name))
		}
		tables[r[0]] = f
	}
	if len(tables) == 0 {
		return nil
	}
	logged := *s.source
	logged.tables = []*sourceTable{{name: name{database: database}}}
	if err := errors.Join(logged.logs(ctx, c), readColumns(ctx, c, in, tables), readKeys(ctx, c, in, tables)); err != nil {
		return err
	}
	for name, f := range tables {
		switch err := s.track(ctx, c, f, transient); {
		case hasCode(err, 1146): // The binlog has the statement that dropped it.
			delete(tables, name)
		case hasCode(err, 1142, 1143):
			f.problem = fmt.Errorf("the user may not read it: grant SELECT on %v", nameOf(f.name))
		case err != nil:
			return err
		}
	}
	if err := checkUnaltered(ctx, c, in, tables); err != nil {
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

func hasCode(err error, codes ...uint16) bool {
	my, ok := errors.AsType[*gomysql.MyError](err)
	return ok && slices.Contains(codes, my.Code)
}

// transientName matches the names that gh-ost and pt-online-schema-change give to the tables of a migration.
var transientName = regexp.MustCompile(`^(_.*?)(_gho|_ghc|(_\d{14})?_del|_new|_old)$`)

// migratedTable returns the listed table to whose migration a name belongs, or "".
func (s databaseSource) migratedTable(name string, listed [][]string) string {
	if m := transientName.FindStringSubmatch(name); m != nil {
		for _, r := range listed {
			if s.about.dialect().IsShadow(m[1]+"_gho", r[0]) {
				return r[0]
			}
		}
	}
	return ""
}

func readColumns(ctx context.Context, c *session, in string, tables map[string]*foundTable) error {
	rows, err := c.ask(ctx, "SELECT TABLE_NAME, COLUMN_NAME, DATA_TYPE, COLUMN_TYPE, NUMERIC_PRECISION, NUMERIC_SCALE, "+
		"CHARACTER_SET_NAME, COLLATION_NAME, EXTRA FROM information_schema.COLUMNS"+in+" ORDER BY ORDINAL_POSITION")
	if err != nil {
		return err
	}
	for _, r := range rows {
		f := tables[r[0]]
		if f == nil {
			continue
		}
		if strings.Contains(r[8], "VIRTUAL") {
			f.virtual = append(f.virtual, r[1])
			continue
		}
		column := foundColumn{replica.Column{Name: r[1], Type: typeOf(r[2], r[3], r[4], r[5]), Native: r[3]}, r[2], r[6]}
		switch {
		case r[3] == "bit(64)":
			column.Type = table.Type{Kind: table.Decimal, Digits: 20}
		case strings.Contains(r[3], "?"): // The catalog shows some characters of labels so.
			column.Native = ""
		case r[6] != "":
			column.Native += " CHARACTER SET " + r[6] + " COLLATE " + r[7]
		}
		f.columns = append(f.columns, column)
		if r[6] != "" {
			if _, err := c.charset(ctx, r[6]); err != nil {
				return err
			}
		}
	}
	return nil
}

// readKeys chooses the primary key of each table, or else a unique index of whole columns that are NOT NULL.
func readKeys(ctx context.Context, c *session, in string, tables map[string]*foundTable) error {
	rows, err := c.ask(ctx, "SELECT TABLE_NAME, INDEX_NAME, COLUMN_NAME, INDEX_NAME = 'PRIMARY' OR NULLABLE <> 'YES' AND SUB_PART IS NULL "+
		"AND INDEX_TYPE = 'BTREE' FROM information_schema.STATISTICS"+in+" AND NON_UNIQUE = 0 "+
		"ORDER BY CAST(TABLE_NAME AS BINARY), INDEX_NAME <> 'PRIMARY', INDEX_NAME, SEQ_IN_INDEX")
	for len(rows) > 0 {
		first, usable := rows[0], true
		f, key := tables[first[0]], []string(nil)
		for ; len(rows) > 0 && rows[0][0] == first[0] && rows[0][1] == first[1]; rows = rows[1:] {
			column := strings.ToLower(rows[0][2])
			key = append(key, column)
			usable = usable && rows[0][3] == "1" && f != nil && f.column(column) != nil
		}
		if usable && f.key == nil {
			f.key = key
		}
	}
	return err
}

// track parses the definition of a table, and those of its shadow tables among the transient ones.
func (s databaseSource) track(ctx context.Context, c *session, f *foundTable, transient []string) error {
	n, dialect := nameOf(f.name), s.about.dialect()
	f.tracked = &ddl.Table{Name: n.qualified(), Captured: ddl.Captured{}, AllColumns: true}
	for _, column := range f.columns {
		f.tracked.Captured[strings.ToLower(column.Name)] = ddl.Use{}
	}
	var created string
	parse := func(n name) (*ddl.Definition, error) {
		rows, err := c.ask(ctx, "SHOW CREATE TABLE "+n.String())
		if err != nil || len(rows) == 0 || len(rows[0]) < 2 {
			return nil, cmp.Or(err, errShort)
		}
		created = rows[0][1]
		return dialect.ParseDefinition(created, f.tracked.Captured), nil
	}
	var err error
	if f.tracked.Definition, err = parse(n); err != nil {
		return err
	}
	if key := f.tracked.Definition.Cascade; key != "" && !s.skipCascades && f.problem == nil {
		f.problem = fmt.Errorf("its foreign key %s deletes or updates its rows (ON DELETE or ON UPDATE), which the binlog does not record: "+
			"set %s to accept that these changes are missed; or, once the application makes them itself, %s",
			quoted(key), s.option(skipCascadesOption), withoutCascades(n, created))
	}
	for _, other := range transient {
		if !dialect.IsShadow(other, n.table) {
			continue
		}
		shadow := name{n.database, other}
		if d, err := parse(shadow); err == nil {
			dialect.AddShadow(f.tracked, shadow.qualified(), d)
		} else if !hasCode(err, 1146, 1142) { // A cut-over to an unknown table causes a reload.
			return err
		}
	}
	return nil
}
