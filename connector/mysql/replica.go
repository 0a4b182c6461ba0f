package mysql

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/internal/claim"
	"github.com/weirflow/weir/connector/internal/dbrow"
	"github.com/weirflow/weir/connector/internal/replica"
	"github.com/weirflow/weir/graph"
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
		Accepts: replicaAccepts,
		Writer:  replica.NewStageWriter,
		Committer: func(j *replica.Job, job *operator.CommitterContext) (operator.Committer, error) {
			return replica.NewDatabaseCommitter(j, job, func(ctx context.Context) (replica.Database, error) {
				return s.openReplica(ctx, job.Log)
			}), nil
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

// replicaDatabase implements [replica.Database]. Its session has autocommit off.
type replicaDatabase struct {
	*server
	c      *session
	log    *slog.Logger
	about  about
	packet int // max_allowed_packet
	sql    []byte
}

func (s *server) openReplica(ctx context.Context, log *slog.Logger) (replica.Database, error) {
	c, err := s.connect(ctx)
	if err != nil {
		return nil, err
	}
	d := &replicaDatabase{server: s, c: c, log: log}
	if err := d.prepare(ctx); err != nil {
		return nil, errors.Join(s.failure("connecting", err), c.Close())
	}
	return d, nil
}

func (d *replicaDatabase) prepare(ctx context.Context) (err error) {
	if d.about, err = d.c.about(ctx); err != nil {
		return err
	}
	packet, err := d.c.one(ctx, "SELECT @@max_allowed_packet")
	if err == nil {
		d.packet, err = strconv.Atoi(packet)
	}
	if err != nil {
		return err
	}
	if err = d.c.do(ctx, "SELECT 1 FROM weir_epochs LIMIT 0"); hasCode(err, 1146) {
		err = d.c.do(ctx, "CREATE TABLE IF NOT EXISTS weir_epochs"+epochColumns+" ENGINE = InnoDB")
	}
	if err != nil {
		return err
	}
	// If the job disappears, the server releases its locks within a minute.
	return d.c.do(ctx, "SET SESSION TRANSACTION ISOLATION LEVEL REPEATABLE READ", "SET SESSION autocommit = 0, SESSION foreign_key_checks = 0, "+
		"SESSION wait_timeout = 60, SESSION innodb_lock_wait_timeout = 20, "+
		"SESSION sql_mode = CONCAT(@@sql_mode, ',NO_AUTO_VALUE_ON_ZERO,ALLOW_INVALID_DATES')")
}

func (d *replicaDatabase) Close() { _ = d.c.Close() } // It cannot fail.

func (d *replicaDatabase) ask(ctx context.Context, doing, sql string) ([][]string, error) {
	defer dbrow.ReportSlow(ctx, dbrow.SlowCommit, func(_ context.Context, elapsed time.Duration) {
		d.log.Warn(fmt.Sprintf("mysql: still %s after %v; SHOW PROCESSLIST shows whether the job waits for a lock", doing, elapsed))
	})()
	rows, err := d.c.ask(ctx, sql)
	switch {
	case err == nil:
		return rows, nil
	case hasCode(err, 1242): // See upsertClause.
		return nil, userFailure("%s: a row conflicts with another one in a unique index other than the primary key, because rows are not "+
			"written in the order of the source: drop that index", doing)
	case hasCode(err, 1406):
		return nil, userFailure("%s: %w; the text columns of a primary key can have %d characters together", doing, err, keyCharacters)
	case hasCode(err, 1054, 1146):
		return nil, userFailure("%s: %w", doing, err)
	}
	return nil, d.failure(doing, err)
}

func (d *replicaDatabase) do(ctx context.Context, doing string, statements ...string) error {
	for _, sql := range statements {
		if _, err := d.ask(ctx, doing, sql); err != nil {
			return err
		}
	}
	return nil
}

func (d *replicaDatabase) Commit(ctx context.Context) error {
	d.sql = nil
	return d.do(ctx, "committing", "COMMIT")
}

func (d *replicaDatabase) Marker(ctx context.Context, o claim.Origin) (m claim.Mark, exists bool, _ error) {
	rows, err := d.ask(ctx, "locking the commit marker", "SELECT mark FROM weir_epochs WHERE name = "+textOf(o.String())+" FOR UPDATE")
	if err != nil || len(rows) == 0 {
		return m, false, err
	}
	if _, err := fmt.Sscanf(rows[0][0], "%d %d %q", &m.Attempt, &m.Epoch, &m.Run); err != nil {
		return claim.Mark{}, false, nil //nolint:nilerr // It is not the marker of a replication.
	}
	return m, true, nil
}

func (d *replicaDatabase) SetMarker(ctx context.Context, o claim.Origin, m claim.Mark) error {
	return d.do(ctx, "writing the commit marker", fmt.Sprintf("INSERT INTO weir_epochs (name, mark) VALUES (%s, %s) "+
		"ON DUPLICATE KEY UPDATE mark = VALUES(mark)", textOf(o.String()), textOf(fmt.Sprintf("%d %d %q", m.Attempt, m.Epoch, m.Run))))
}

func (d *replicaDatabase) qualify(n replica.Name) name {
	if n.Schema == "" {
		n.Schema = d.database
	}
	return nameOf(n)
}

func (d *replicaDatabase) Locate(ctx context.Context, n replica.Name) (server string, _ replica.Name, _ error) {
	rows, err := d.ask(ctx, "identifying the server", "SELECT "+serverIdentity)
	if err != nil {
		return "", n, err
	}
	n.Schema = d.qualify(n).database
	return rows[0][0], n, nil
}

func (d *replicaDatabase) where(n replica.Name) string {
	return " WHERE TABLE_SCHEMA = " + textOf(d.qualify(n).database) + " AND TABLE_NAME = " + textOf(n.Table)
}

func (d *replicaDatabase) Describe(ctx context.Context, n replica.Name) (*replica.Existing, error) {
	doing := "inspecting table " + nameOf(n).String()
	rows, err := d.ask(ctx, doing, "SELECT COLUMN_NAME, CONCAT_WS(' ', COLUMN_TYPE, COLLATION_NAME), COLUMN_KEY, COLUMN_COMMENT, "+
		"GENERATION_EXPRESSION <> '' FROM information_schema.COLUMNS"+d.where(n)+" ORDER BY ORDINAL_POSITION")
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
	rows, err = d.ask(ctx, doing, "SELECT ENGINE FROM information_schema.TABLES"+d.where(n)+
		" AND ENGINE IN (SELECT ENGINE FROM information_schema.ENGINES WHERE TRANSACTIONS = 'NO')")
	if err == nil && len(rows) > 0 {
		err = userFailure("table %v uses the engine %s, which has no transactions: run ALTER TABLE %[1]v ENGINE = InnoDB", nameOf(n), rows[0][0])
	}
	return e, err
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
	doing := "creating table " + nameOf(t.Target).String()
	if n.Schema != "" {
		rows, err := d.ask(ctx, doing, "SELECT 1 FROM information_schema.SCHEMATA WHERE SCHEMA_NAME = "+textOf(n.Schema))
		if err == nil && len(rows) == 0 {
			err = d.do(ctx, doing, "CREATE DATABASE "+quoted(n.Schema))
		}
		if err != nil {
			return err
		}
	}
	return d.do(ctx, doing, fmt.Sprintf("CREATE TABLE %v (%s) ENGINE = InnoDB CHARACTER SET utf8mb4 COLLATE %s",
		d.qualify(n), strings.Join(parts, ", "), collation))
}

// Alter records the token in the table's comment, in the same statement. It does so only if it must, because MySQL rebuilds a
// table whose comment changes together with its columns.
func (d *replicaDatabase) Alter(ctx context.Context, n replica.Name, t *replica.Table, a replica.Alteration, token string) error {
	doing := "altering table " + nameOf(n).String()
	comment := "Weir: altered by checkpoint " + token
	rows, err := d.ask(ctx, doing, "SELECT TABLE_COMMENT FROM information_schema.TABLES"+d.where(n))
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
		if err := d.do(ctx, doing, fmt.Sprintf("UPDATE %v SET %s = NULL", d.qualify(n), quoted(c.Name))); err != nil {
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
	return d.do(ctx, doing, fmt.Sprintf("ALTER TABLE %v %s", d.qualify(n), strings.Join(clauses, ", ")))
}

func (d *replicaDatabase) Drop(ctx context.Context, n replica.Name) error {
	return d.do(ctx, "dropping table "+nameOf(n).String(), "DROP TABLE IF EXISTS "+d.qualify(n).String())
}

func (d *replicaDatabase) Rename(ctx context.Context, from, to replica.Name) error {
	return d.do(ctx, "publishing table "+nameOf(to).String(), fmt.Sprintf("RENAME TABLE %v TO %v", d.qualify(from), d.qualify(to)))
}

func (d *replicaDatabase) HasRows(ctx context.Context, n replica.Name, _ *replica.Table) (bool, error) {
	rows, err := d.ask(ctx, "reading table "+nameOf(n).String(), "SELECT 1 FROM "+d.qualify(n).String()+" LIMIT 1")
	return len(rows) > 0, err
}

// Clear does not truncate, which would commit the transaction.
func (d *replicaDatabase) Clear(ctx context.Context, n replica.Name) error {
	return d.do(ctx, "emptying table "+nameOf(n).String(), "DELETE FROM "+d.qualify(n).String())
}

// describedCollation matches the collation in a type that Describe returns.
var describedCollation = regexp.MustCompile(` \w+_\w+$`)

func (d *replicaDatabase) DropKey(ctx context.Context, n replica.Name, e *replica.Existing) error {
	clauses := []string{"DROP PRIMARY KEY"}
	for _, name := range e.Key {
		of := describedCollation.ReplaceAllString(e.Types[slices.Index(e.Columns, name)], " COLLATE$0")
		clauses = append(clauses, "MODIFY COLUMN "+quoted(name)+" "+of+" NULL"+columnComment)
	}
	return d.do(ctx, "dropping the key of table "+nameOf(n).String(), fmt.Sprintf("ALTER TABLE %v %s", d.qualify(n), strings.Join(clauses, ", ")))
}

func (d *replicaDatabase) AddKey(ctx context.Context, n replica.Name, t *replica.Table) error {
	var clauses []string
	for _, i := range t.Key {
		clauses = append(clauses, "MODIFY COLUMN "+d.definition(t, t.Columns[i], true))
	}
	return d.do(ctx, "adding the key of table "+nameOf(n).String(),
		fmt.Sprintf("ALTER TABLE %v %s, ADD PRIMARY KEY (%s)", d.qualify(n), strings.Join(clauses, ", "), quotedAll(t.Names(t.Key))))
}

// eachName formats the quoted name of each column.
func eachName(columns []string, format, separator string) string {
	texts := make([]string, len(columns))
	for i, name := range columns {
		texts[i] = fmt.Sprintf(format, quoted(name))
	}
	return strings.Join(texts, separator)
}

func (d *replicaDatabase) Save(ctx context.Context, c *replica.Carry) error {
	equal := "s.%s = it.%[1]s"
	if c.AsText {
		equal = "CAST(s.%s AS BINARY) = CAST(it.%[1]s AS BINARY)"
	}
	return d.do(ctx, "saving the added columns of table "+nameOf(c.Target).String(),
		fmt.Sprintf("CREATE TABLE IF NOT EXISTS %v AS SELECT %s, %s FROM %v AS s JOIN %v AS it ON %s", d.qualify(c.Name), eachName(c.By, "s.%s", ", "),
			eachName(c.Own, "it.%s", ", "), d.qualify(c.Staging), d.qualify(c.Target), eachName(c.Match, equal, " AND ")))
}

func (d *replicaDatabase) Restore(ctx context.Context, c *replica.Carry) error {
	return d.do(ctx, "restoring the added columns of table "+nameOf(c.Target).String(), fmt.Sprintf("UPDATE %v AS it JOIN %v AS s ON %s SET %s",
		d.qualify(c.Target), d.qualify(c.Name), eachName(c.By, "s.%s = it.%[1]s", " AND "), eachName(c.Own, "it.%s = s.%[1]s", ", ")))
}
