package mysql

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/weirflow/weir/connector/internal/replica"
	"github.com/weirflow/weir/connector/mysql/internal/ddl"
	"github.com/weirflow/weir/internal/base/lazyregexp"
	"github.com/weirflow/weir/table"
)

// foundTable is the server's present definition of a table.
type foundTable struct {
	name          replica.Name
	kind, engine  string
	transactional bool
	rows, size    int64 // estimates
	// columns has those of all that are not virtual, with the types of a replication.
	all, columns []foundColumn
	primary      []string
	key          []string // in lower case; see readKeys

	// These are set by [source.track]. problem is the reason why the table's changes cannot be captured.
	tracked *ddl.Table
	problem error
}

type foundColumn struct {
	replica.Column
	dataType, charset, collation string
	virtual                      bool
}

const baseTable, versionedTable = "BASE TABLE", "SYSTEM VERSIONED"

func (f *foundTable) column(lower string) *foundColumn {
	if i := slices.IndexFunc(f.columns, func(c foundColumn) bool { return strings.ToLower(c.Name) == lower }); i >= 0 {
		return &f.columns[i]
	}
	return nil
}

// inCatalog returns the clause that selects a table in information_schema, or all of a database if the table's name is empty.
func (n name) inCatalog() string {
	in := " WHERE TABLE_SCHEMA = " + textOf(n.database)
	if n.table != "" {
		in += " AND TABLE_NAME = " + textOf(n.table)
	}
	return in
}

// listTables returns tables without their columns and keys.
func listTables(ctx context.Context, c *session, in string) (tables []*foundTable, _ error) {
	rows, err := c.ask(ctx, "SELECT TABLE_SCHEMA, TABLE_NAME, TABLE_TYPE, ENGINE, TABLE_ROWS, DATA_LENGTH, "+
		"(SELECT TRANSACTIONS FROM information_schema.ENGINES AS e WHERE e.ENGINE = t.ENGINE) FROM information_schema.TABLES AS t"+in)
	for _, r := range rows {
		f := &foundTable{name: replica.Name{Schema: r[0], Table: r[1]}, kind: r[2], engine: r[3], transactional: r[6] == "YES"}
		f.rows, _ = strconv.ParseInt(r[4], 10, 64) // A view has no estimates.
		f.size, _ = strconv.ParseInt(r[5], 10, 64)
		tables = append(tables, f)
	}
	return tables, err
}

var errMissing = errors.New("does not exist, or the user has no privileges on it; create it first, correct the name, or GRANT SELECT on it")

func missingTable(n name) error { return userFailure("table %v %w", n, errMissing) }

// findTable returns one table with its columns and keys.
func findTable(ctx context.Context, c *session, n name) (*foundTable, error) {
	listed, err := listTables(ctx, c, n.inCatalog())
	if len(listed) == 0 {
		return nil, cmp.Or(err, missingTable(n))
	}
	f := listed[0]
	in := nameOf(f.name).inCatalog()
	tables := map[string]*foundTable{f.name.Table: f}
	return f, cmp.Or(readColumns(ctx, c, in, tables), readKeys(ctx, c, in, tables))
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
		column := foundColumn{replica.Column{Name: r[1], Type: typeOf(r[2], r[3], r[4], r[5]), Native: r[3]}, r[2], r[6], r[7], strings.Contains(r[8], "VIRTUAL")}
		f.all = append(f.all, column)
		switch {
		case column.virtual:
			continue
		case r[3] == "bit(64)":
			column.Type = table.Type{Kind: table.Decimal, Digits: 20}
		case strings.Contains(r[3], "?"): // The catalog shows some characters of labels so.
			column.Native = ""
		case r[6] != "":
			column.Native += " CHARACTER SET " + r[6] + " COLLATE " + r[7]
		}
		f.columns = append(f.columns, column)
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
			if f != nil && first[1] == "PRIMARY" {
				f.primary = append(f.primary, rows[0][2])
			}
			usable = usable && rows[0][3] == "1" && f != nil && f.column(column) != nil
		}
		if usable && f.key == nil {
			f.key = key
		}
	}
	return err
}

// showCreate returns the definition of a table. Unlike information_schema, it reveals foreign keys to a MariaDB user who has only the
// SELECT privilege.
func showCreate(ctx context.Context, c *session, n name) (string, error) {
	rows, err := c.ask(ctx, "SHOW CREATE TABLE "+n.String())
	if len(rows) == 0 || len(rows[0]) < 2 {
		return "", fmt.Errorf("reading the definition of table %v: %w", n, cmp.Or(err, errShort))
	}
	return rows[0][1], nil
}

// track checks that the binlog has all changes of a table, parses the definitions of its captured columns, and loads their character sets.
func (s *source) track(ctx context.Context, c *session, f *foundTable, captured ddl.Captured) error {
	n := nameOf(f.name)
	created, err := showCreate(ctx, c, n)
	if err != nil {
		return err
	}
	f.tracked = &ddl.Table{Name: n.qualified(), Captured: captured, Definition: s.about.dialect().ParseDefinition(created, captured)}
	switch key := f.tracked.Definition.Cascade; {
	case f.kind == versionedTable:
		f.problem = errors.New("it is system-versioned, so the binlog records its deletions as updates")
	case !f.transactional:
		f.problem = fmt.Errorf("its engine %s has no transactions: run ALTER TABLE %v ENGINE = InnoDB", f.engine, n)
	case key != "" && !s.skipCascades: // The storage engine makes those changes below the layer that writes the binlog.
		f.problem = fmt.Errorf("its rows are deleted or updated by its foreign key %s (ON DELETE or ON UPDATE), which the binlog does not record: "+
			"set %s to accept that these changes are missed; or, once the application makes them itself, %s",
			quoted(key), s.option(skipCascadesOption), withoutCascades(n, created))
	}
	for _, column := range f.columns {
		if _, read := captured[strings.ToLower(column.Name)]; read && column.charset != "" && err == nil {
			_, err = c.charset(ctx, column.charset)
		}
	}
	return err
}

// foreignKeyLine matches a foreign key with actions in the result of SHOW CREATE TABLE.
var foreignKeyLine = lazyregexp.New(`(?m)^ +(CONSTRAINT (.+?) FOREIGN KEY .+\)) ON [A-Z ]*(?:CASCADE|SET )[A-Z ]*,?$`)

// withoutCascades returns the advice to give the foreign keys of a table the action RESTRICT. One statement cannot reuse their names.
func withoutCascades(n name, created string) string {
	var drop, add []string
	for _, m := range foreignKeyLine.FindAllStringSubmatch(created, -1) {
		drop = append(drop, "DROP FOREIGN KEY "+m[2])
		add = append(add, "ADD "+m[1])
	}
	if drop == nil {
		return "change the key's action to RESTRICT"
	}
	return fmt.Sprintf("run ALTER TABLE %v %s; ALTER TABLE %[1]v %[3]s", n, strings.Join(drop, ", "), strings.Join(add, ", "))
}

// readShadows adds the definitions of the copies that online schema changes are preparing.
func (s *source) readShadows(ctx context.Context, c *session, tables ...*ddl.Table) (err error) {
	dialect := s.about.dialect()
	candidates := map[string][][]string{}
	for _, t := range tables {
		shadow := name{database: t.Name.Database}
		if _, listed := candidates[shadow.database]; !listed {
			query := "SELECT TABLE_NAME FROM information_schema.TABLES" + shadow.inCatalog() + " AND TABLE_NAME LIKE '!_%' ESCAPE '!'"
			if candidates[shadow.database], err = c.ask(ctx, query); err != nil {
				return err
			}
		}
		for _, r := range candidates[shadow.database] {
			shadow.table = r[0]
			if !dialect.IsShadow(shadow.table, t.Name.Table) {
				continue
			}
			if created, err := showCreate(ctx, c, shadow); err == nil {
				dialect.AddShadow(t, shadow.qualified(), dialect.ParseDefinition(created, t.Captured))
			} else if !hasCode(err, 1146, 1142) { // A cut-over to an unknown copy counts as a replacement of the table.
				return err
			}
		}
	}
	return nil
}
