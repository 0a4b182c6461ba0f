package mysql

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/internal/claim"
	"github.com/weirflow/weir/connector/internal/dbrow"
	"github.com/weirflow/weir/connector/internal/replica"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/internal/base/lazyregexp"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/table"
)

// Replica is a database as the target of a replication; see package replicate. It receives the rows of each checkpoint in one
// transaction. A table outside the source's default schema is named schema_table.
func Replica(url string) connector.DatabaseTarget {
	s, err := parseURL(url)
	if err != nil {
		return &replica.Target{Err: userFailure("%w", err)}
	}
	return &replica.Target{Info: operator.SinkInfo{Kind: "mysql", Attrs: []graph.Attr{{Key: "database", Value: s.address + "/" + s.database}}},
		Names: [2]string{"{table}", "{schema}_{table}"}, Partial: true, Type: storedType, Widens: replica.Widens, Check: checkReplica,
		Accepts:   replicaAccepts,
		Writer:    replica.NewStageWriter,
		Committer: replica.NewDatabaseCommitter,
		Database: func(job *operator.CommitterContext) replica.Database {
			return &replicaDatabase{connection: &connection{server: s, epochs: name{s.database, "weir_epochs"}, log: job.Log, replicates: true,
				step: func(string) error { return nil }}}
		}}
}

func writeDatabase(d *connector.Definition) (connector.DatabaseTarget, error) {
	url, err := dbrow.URLOf(d)
	return Replica(url), err
}

func fromMySQL(dialect string) bool { return dialect == "mysql" || dialect == "mariadb" }

// maxNameLength is the number of characters that a name may have.
const maxNameLength = 64

func storedType(dialect string, c replica.Column) table.Type {
	// MySQL's JSON would round numbers.
	if k := c.Type.Kind; !fromMySQL(dialect) && (k == table.Array || k == table.Interval || k == table.JSON ||
		k == table.Decimal && c.Type.Scale > maxScale) {
		return table.Text.Of()
	}
	return c.Type
}

func checkReplica(t *replica.Table) error {
	columns := t.Names(t.All())
	for i, name := range append(columns, t.Target.Table) {
		switch {
		case utf8.RuneCountInString(name) > maxNameLength || strings.HasSuffix(name, " ") || strings.ContainsFunc(name, func(r rune) bool { return r > 0xffff }):
			return fmt.Errorf("MySQL does not allow the name %q", name)
		case i < len(columns) && slices.ContainsFunc(columns[:i], func(other string) bool { return strings.EqualFold(name, other) }):
			return fmt.Errorf("the name of its column %q differs from another only in case, which MySQL ignores", name)
		}
	}
	return nil
}

// replicaDatabase implements [replica.Database].
type replicaDatabase struct {
	*connection
	about about
	rows  []row
	sql   []byte // has the values of rows
}

func (d *replicaDatabase) Commit(ctx context.Context) error {
	d.rows = nil
	d.sql = nil
	return d.connection.Commit(ctx)
}

func (d *replicaDatabase) Exec(ctx context.Context, statements ...string) error {
	return d.do(ctx, statements...)
}

func (d *replicaDatabase) Failure(doing string, err error) error {
	switch {
	case hasCode(err, 1406):
		return userFailure("%s: %w; the text columns of a primary key can have %d characters together", doing, err, keyCharacters)
	case hasCode(err, 1054, 1146), errors.Is(err, errLargeRow):
		return userFailure("%s: %w", doing, err)
	}
	return d.failure(doing, err)
}

// Violated names no table, because MySQL defers no constraint.
func (*replicaDatabase) Violated(error) replica.Name { return replica.Name{} }

func (*replicaDatabase) Compare(c replica.Column, operator, value string) string {
	return quoted(c.Name) + operator + string(appendValue(nil, c.Type.Kind, replica.Value{State: replica.Present, Text: []byte(value)}))
}

func (d *replicaDatabase) Markers(ctx context.Context, job string) (map[string]claim.Mark, error) {
	prefix := claim.Origin{Job: job}.String()
	rows, err := d.ask(ctx, "SELECT name, mark FROM "+d.epochs.String()+" WHERE name LIKE "+textOf(prefix+"%"))
	all := map[string]claim.Mark{}
	for _, r := range rows {
		all[strings.TrimPrefix(r[0], prefix)], _, _ = d.parseMark(claim.Origin{}, r[1]) // It cannot fail for a replication.
	}
	return all, err
}

func (d *replicaDatabase) Begin(ctx context.Context, tables string) error {
	inspected := d.packet > 0
	err := d.connection.Begin(ctx, tables)
	if err == nil && !inspected {
		d.about, err = d.session.about(ctx)
	}
	return err
}

func (d *replicaDatabase) qualify(n replica.Name) name { return d.qualified(nameOf(n)) }

func (d *replicaDatabase) Quote(n replica.Name) string { return d.qualify(n).String() }

func (d *replicaDatabase) Locate(ctx context.Context, n replica.Name) (server string, _ replica.Name, err error) {
	server, err = d.one(ctx, "SELECT "+serverIdentity)
	n.Schema = d.qualify(n).database
	return server, n, err
}

func (d *replicaDatabase) Describe(ctx context.Context, n replica.Name) (*replica.Existing, error) {
	rows, err := d.ask(ctx, "SELECT COLUMN_NAME, CONCAT_WS(' ', COLUMN_TYPE, COLLATION_NAME), COLUMN_KEY, COLUMN_COMMENT, "+
		"GENERATION_EXPRESSION <> '' FROM information_schema.COLUMNS WHERE "+d.qualify(n).listed()+" ORDER BY ORDINAL_POSITION")
	if err != nil || len(rows) == 0 {
		return nil, err
	}
	e := &replica.Existing{}
	for _, r := range rows {
		e.Columns, e.Types = append(e.Columns, r[0]), append(e.Types, r[1])
		if r[3] == replica.ColumnComment {
			e.Replicated = append(e.Replicated, r[0])
		}
		if r[4] == "1" {
			e.Generated = append(e.Generated, r[0])
		}
		if r[2] == "PRI" {
			e.Key = append(e.Key, r[0])
		}
	}
	return e, d.checkEngine(ctx, d.qualify(n))
}

var declarations = map[table.Kind]string{table.Bool: "boolean", table.Int16: "smallint", table.Int32: "int", table.Int64: "bigint",
	table.Float32: "float", table.Float64: "double", table.Decimal: "decimal(65,30)", table.Text: "longtext", table.Bytes: "longblob",
	table.UUID: "char(36)", table.Date: "date", table.TimeOfDay: "time(6)", table.Interval: "time(6)", table.Timestamp: "datetime(6)",
	table.Instant: "datetime(6)", table.JSON: "json"}

// keyCharacters is the length of an InnoDB index in characters of four bytes, less some room for columns of other types.
const keyCharacters = 736

// definition returns the definition of a column. keyed indicates that the table has its key.
func (d *replicaDatabase) definition(t *replica.Table, c replica.Column, keyed bool) string {
	key := slices.ContainsFunc(t.Key, func(i int) bool { return t.Columns[i].ID == c.ID })
	of := declarations[c.Type.Kind]
	size := keyCharacters / max(len(t.Key), 1)
	switch k := c.Type.Kind; {
	case t.Dialect == d.about.flavour() && c.Native != "" && !(key && (strings.Contains(c.Native, "text") || strings.Contains(c.Native, "blob"))):
		of = c.Native
	case k == table.Decimal && c.Type.Digits > 0:
		of = fmt.Sprintf("decimal(%d,%d)", c.Type.Digits, c.Type.Scale)
	case key && k == table.Bytes:
		of = fmt.Sprintf("varbinary(%d)", 4*size)
	case key && (k == table.Text || k == table.JSON):
		of = fmt.Sprintf("varchar(%d)", size)
	}
	if key && keyed {
		return quoted(c.Name) + " " + of + " NOT NULL" + withoutAutomaticTime(of) + columnComment
	}
	return quoted(c.Name) + " " + of + " NULL" + columnComment
}

const columnComment = " COMMENT '" + replica.ColumnComment + "'"

// withoutAutomaticTime returns the clause that keeps older servers from updating a TIMESTAMP column by themselves.
func withoutAutomaticTime(of string) string {
	if strings.HasPrefix(of, "timestamp") {
		return " DEFAULT 0"
	}
	return ""
}

func (d *replicaDatabase) Create(ctx context.Context, n replica.Name, t *replica.Table) error {
	var parts []string
	for _, c := range t.Columns {
		parts = append(parts, d.definition(t, c, true))
	}
	if len(t.Key) > 0 {
		parts = append(parts, "PRIMARY KEY ("+quotedAll(t.Names(t.Key))+")")
	}
	collation := exactCollation(d.about.mariadb) // Keys that differ in case or in trailing spaces must stay distinct.
	if n.Schema != "" {
		rows, err := d.ask(ctx, "SELECT 1 FROM information_schema.SCHEMATA WHERE SCHEMA_NAME = "+textOf(n.Schema))
		if err == nil && len(rows) == 0 {
			err = d.do(ctx, "CREATE DATABASE "+quoted(n.Schema))
		}
		if err != nil {
			return err
		}
	}
	return d.do(ctx, fmt.Sprintf("CREATE TABLE %v (%s) ENGINE = InnoDB CHARACTER SET utf8mb4 COLLATE %s",
		d.qualify(n), strings.Join(parts, ", "), collation))
}

// Alter records the token in the table's comment, in the same statement. It does so only if it must, because MySQL rebuilds a
// table whose comment changes together with its columns.
func (d *replicaDatabase) Alter(ctx context.Context, n replica.Name, t *replica.Table, a replica.Alteration, token string) error {
	comment := "Weir: altered by checkpoint " + token
	rows, err := d.ask(ctx, "SELECT TABLE_COMMENT FROM information_schema.TABLES WHERE "+d.qualify(n).listed())
	if err != nil || len(rows) > 0 && rows[0][0] == comment {
		return err
	}
	var clauses []string
	for _, name := range a.Drop {
		clauses = append(clauses, "DROP COLUMN "+quoted(name))
	}
	for _, m := range a.Modify {
		from := m.From
		from.Name = m.To.Name
		if d.definition(t, from, true) != d.definition(t, m.To, true) {
			clauses = append(clauses, "CHANGE COLUMN "+quoted(m.From.Name)+" "+d.definition(t, m.To, true))
		} else if m.Renames() {
			clauses = append(clauses, "RENAME COLUMN "+quoted(m.From.Name)+" TO "+quoted(m.To.Name))
		}
	}
	for _, c := range a.Add {
		clauses = append(clauses, "ADD COLUMN "+d.definition(t, c, false))
	}
	for _, c := range a.Reset {
		if err := d.do(ctx, fmt.Sprintf("UPDATE %v SET %s = NULL", d.qualify(n), quoted(c.Name))); err != nil {
			return err
		}
		clauses = append(clauses, "MODIFY COLUMN "+d.definition(t, c, false))
	}
	if len(clauses) == 0 {
		return nil
	}
	if a.ReusesName {
		clauses = append(clauses, "COMMENT = "+textOf(comment))
	}
	return d.do(ctx, fmt.Sprintf("ALTER TABLE %v %s", d.qualify(n), strings.Join(clauses, ", ")))
}

func (d *replicaDatabase) Rename(ctx context.Context, from, to replica.Name) error {
	return d.do(ctx, fmt.Sprintf("RENAME TABLE %v TO %v", d.qualify(from), d.qualify(to)))
}

func (d *replicaDatabase) HasRows(ctx context.Context, n replica.Name, _ *replica.Table) (bool, error) {
	rows, err := d.ask(ctx, "SELECT 1 FROM "+d.qualify(n).String()+" LIMIT 1")
	return len(rows) > 0, err
}

// describedCollation matches the collation in a type that Describe returns.
var describedCollation = lazyregexp.New(` \w+_\w+$`)

func (d *replicaDatabase) DropKey(ctx context.Context, n replica.Name, e *replica.Existing) error {
	clauses := []string{"DROP PRIMARY KEY"}
	for _, name := range e.Key {
		of := describedCollation.ReplaceAllString(e.Types[slices.Index(e.Columns, name)], " COLLATE$0")
		clauses = append(clauses, "MODIFY COLUMN "+quoted(name)+" "+of+" NULL"+columnComment)
	}
	return d.do(ctx, fmt.Sprintf("ALTER TABLE %v %s", d.qualify(n), strings.Join(clauses, ", ")))
}

func (d *replicaDatabase) AddKey(ctx context.Context, n replica.Name, t *replica.Table) error {
	var clauses []string
	for _, i := range t.Key {
		clauses = append(clauses, "MODIFY COLUMN "+d.definition(t, t.Columns[i], true))
	}
	return d.do(ctx, fmt.Sprintf("ALTER TABLE %v %s, ADD PRIMARY KEY (%s)", d.qualify(n), strings.Join(clauses, ", "), quotedAll(t.Names(t.Key))))
}

func (d *replicaDatabase) Save(ctx context.Context, c *replica.Carry) error {
	equal := "s.%s = it.%[1]s"
	if c.AsText {
		equal = "CAST(s.%s AS BINARY) = CAST(it.%[1]s AS BINARY)"
	}
	return d.do(ctx, fmt.Sprintf("CREATE TABLE IF NOT EXISTS %v AS SELECT %s, %s FROM %v AS s JOIN %v AS it ON %s", d.qualify(c.Name), eachName(c.By, "s.%s", ", "),
		eachName(c.Own, "it.%s", ", "), d.qualify(c.Staging), d.qualify(c.Target), eachName(c.Match, equal, " AND ")))
}

func (d *replicaDatabase) Restore(ctx context.Context, c *replica.Carry) error {
	return d.do(ctx, fmt.Sprintf("UPDATE %v AS it JOIN %v AS s ON %s SET %s",
		d.qualify(c.Target), d.qualify(c.Name), eachName(c.By, "s.%s = it.%[1]s", " AND "), eachName(c.Own, "it.%s = s.%[1]s", ", ")))
}
