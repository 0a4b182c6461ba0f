// Package ddl classifies the statements in the binlog of MySQL and MariaDB by their effect on captured tables.
//
// The binlog has row events for DML only. DDL can also delete rows and change values, and is logged as its text alone.
// Whether MODIFY v DECIMAL(10,2) changes a value depends on the previous type, which neither the statement nor the
// server's current catalog reveals. A [Tracker] therefore maintains the definitions of the captured columns as of the
// reader's position, and the source stores them with that position.
//
// The classification fails safe: a statement or clause that names a captured table yields a [Finding] unless it is
// known to preserve the table's rows. The package parses only as much as that decision needs, and relies on the server
// to have accepted the statement. Full SQL parsers for Go reject MariaDB's syntax.
//
// The package performs no I/O. A Tracker belongs to one goroutine.
package ddl

import (
	"slices"
	"strings"
)

// Name is the qualified name of a table.
type Name struct{ Database, Table string }

// String returns the name as it is written in SQL.
func (n Name) String() string {
	quote := func(s string) string { return "`" + strings.ReplaceAll(s, "`", "``") + "`" }
	return quote(n.Database) + "." + quote(n.Table)
}

// Server holds the properties of a server that affect the meaning of statements.
type Server struct {
	MariaDB bool
	// FoldCase is true if table and database names are case-insensitive (lower_case_table_names).
	FoldCase bool
	// ImplicitNotNull is true if TIMESTAMP columns are NOT NULL by default (explicit_defaults_for_timestamp is off).
	ImplicitNotNull bool
}

func (s Server) equal(a, b string) bool { return a == b || s.FoldCase && strings.EqualFold(a, b) }
func (s Server) same(a, b Name) bool {
	return s.equal(a.Database, b.Database) && s.equal(a.Table, b.Table)
}

// Captured holds the columns that a job reads, by their lower-case names.
type Captured map[string]Use

// Use describes how a job reads a column.
type Use struct {
	// AsText is true if the job reads the text form or the bytes of the values.
	AsText bool
}

// Table is a captured table. Its JSON form is stored in checkpoints.
type Table struct {
	Name       Name        `json:"-"`
	Captured   Captured    `json:"-"`
	Definition *Definition `json:"definition"`
	// AllColumns makes Captured follow the columns that statements add, drop and rename; see [Result.Columns].
	AllColumns bool `json:"-"`
	// Shadows holds the copies that online schema change tools are preparing, by name.
	Shadows map[string]*Definition `json:"shadows,omitempty"`
	// Order has the lower-case names of the columns in whose order the source loads the table in chunks.
	Order []string `json:"order,omitempty"`
	// Collations has the collations that its text columns had in the first chunk.
	Collations map[string]string `json:"collations,omitempty"`
}

// Effect is what a statement may have done to a table without logging rows.
type Effect uint8

// The effects. Their values are stored in checkpoints.
const (
	// CutOver means that an online schema change replaced the table with a copy. It changes no rows by itself.
	CutOver Effect = iota + 1
	// CascadeAdded means that a foreign key will change rows from now on.
	CascadeAdded
	// RowsReplaced means that rows were removed, or replaced by those of another table.
	RowsReplaced
	// ValuesChanged means that values may have changed. It is also the effect of an unknown statement.
	ValuesChanged
	// ColumnDropped means that a captured column was dropped.
	ColumnDropped
	// ColumnRenamed means that a column was renamed from or to the name of a captured column.
	ColumnRenamed
	// StatementFormat means that DML was logged as a statement.
	StatementFormat
)

// Finding is an effect of a statement on a captured table.
type Finding struct {
	Table  Name   `json:"-"`
	Effect Effect `json:"effect"`
	// Reason is a clause in which "it" is the statement.
	Reason string `json:"reason"`
	// Column is set if the effect is limited to the values of one column.
	Column string `json:"-"`
	// Truncated indicates TRUNCATE. Replaced indicates that the name now refers to another table, or to none.
	Truncated, Replaced bool `json:"-"`
}

// ColumnChange is the addition, removal or renaming of a column. From and To are lower-case names, of which one may be empty.
type ColumnChange struct {
	Table    Name
	From, To string
	// Filled indicates that an added column may be other than NULL in the existing rows.
	Filled bool
}

// Kind is the role of a statement in the binlog.
type Kind uint8

// The kinds of statements.
const (
	// Other is DDL or an administrative statement.
	Other Kind = iota
	// Savepoint sets or releases a savepoint.
	Savepoint
	// Write is DML in statement format.
	Write
	// Rollback ends a transaction that also changed a non-transactional table.
	Rollback
	// RollbackToSavepoint undoes a part of such a transaction.
	RollbackToSavepoint
	// XAStart begins an XA transaction in MySQL. MariaDB sets a flag in the GTID event instead.
	XAStart
	// XAEnd follows the changes of an XA transaction.
	XAEnd
	// XACommit commits an XA transaction that was prepared earlier.
	XACommit
	// XARollback discards an XA transaction that was prepared earlier.
	XARollback
)

// Statement is a statement in the binlog, converted to UTF-8.
type Statement struct {
	Text string
	// Database is the session's default database.
	Database string
	Mode     Mode
}

// Result is the classification of a statement.
type Result struct {
	Kind     Kind
	Findings []Finding
	// Columns has the changes of the tables for which AllColumns is set.
	Columns []ColumnChange
	// Renamed has the renamed columns of any table, even one that is not tracked.
	Renamed []ColumnChange
	// XID identifies the transaction of an XA statement.
	XID string
	// Invoked holds the lower-case names of the tables that a Write changes and of the functions that it calls.
	Invoked []string
	// Scope includes all tables that the statement can affect. It is nil if they are unknown, as for GRANT or DROP DATABASE.
	Scope []Name
}

// Tracker follows the definitions of captured tables through the statements of a binlog.
type Tracker struct {
	Server
	Tables []*Table
}

// execution is the application of one statement to a Tracker.
type execution struct {
	parser
	Result
	Tables []*Table
}

func (e *execution) report(t *Table, effect Effect, reason string) {
	e.Findings = append(e.Findings, Finding{Table: t.Name, Effect: effect, Reason: reason})
}

func (e *execution) reportReplaced(t *Table, reason string) {
	e.Findings = append(e.Findings, Finding{Table: t.Name, Effect: RowsReplaced, Reason: reason, Replaced: true})
}

// Apply classifies a statement, and updates the definitions to those after it.
func (t *Tracker) Apply(s Statement) Result {
	e := execution{parser: parser{t.Server, s.Mode, s.Database}, Tables: t.Tables}
	all, complete := tokenize(s.Text, s.Mode, t.MariaDB)
	p := all
	for p.accept("SET", "STATEMENT") {
		if settings := p.until("FOR"); slices.ContainsFunc(settings, func(t token) bool { return strings.EqualFold(t.text, "sql_mode") }) {
			e.mode &^= Strict
		}
		p.next()
	}
	if known := e.statement(p); !known || !complete && e.Kind != Write {
		names := all.names(s.Database)
		for _, table := range t.Tables {
			if slices.ContainsFunc(names, func(n Name) bool { return t.same(n, table.Name) }) {
				e.report(table, ValuesChanged, "its effect on the rows is unknown")
			}
		}
	}
	if complete && p.acceptAny("CREATE", "ALTER", "DROP", "RENAME") && p.accept("TABLE") {
		e.Scope = p.names(s.Database)
	}
	t.recogniseTool(s, all)
	return e.Result
}

// harmlessObjects are the keywords after CREATE, ALTER, DROP or RENAME with which a statement changes no table's rows.
var harmlessObjects = strings.Fields(`TEMPORARY VIEW TRIGGER PROCEDURE FUNCTION AGGREGATE PACKAGE EVENT DEFINER ALGORITHM SQL USER ROLE
	SERVER TABLESPACE UNDO LOGFILE RESOURCE INSTANCE SPATIAL FULLTEXT VECTOR DATABASE SCHEMA`)

// statement applies a statement, and reports whether it is known.
func (e *execution) statement(p tokens) bool {
	all := p
	switch verb := p.next(); {
	case verb.is("XA"):
		e.Kind = map[string]Kind{"start": XAStart, "begin": XAStart, "end": XAEnd, "commit": XACommit, "rollback": XARollback}[p.lower()]
		e.XID = strings.ReplaceAll(p.canonical(), " ", "")
	case verb.is("SAVEPOINT", "RELEASE"):
		e.Kind = Savepoint
	case verb.is("ROLLBACK"):
		e.Kind = Rollback
		if p.has("TO") {
			e.Kind = RollbackToSavepoint
		}
	case verb.is("INSERT", "REPLACE"):
		e.write(insertTarget(p), all)
	case verb.is("UPDATE"):
		e.write(p.until("SET"), all)
	case verb.is("DELETE"):
		e.write(p.until("WHERE"), all)
	case verb.is("LOAD", "WITH"):
		e.write(p, all)
	case verb.is("SELECT", "DO", "CALL"): // the call of a stored function that writes
		e.write(nil, all)
	case verb.is("TRUNCATE"):
		p.accept("TABLE")
		name := p.table(e.database)
		for _, t := range e.Tables {
			if e.same(name, t.Name) {
				e.Findings = append(e.Findings, Finding{Table: t.Name, Effect: RowsReplaced, Reason: "it removed the table's rows", Truncated: true})
			} else if d := e.shadowOf(t, name); d != nil {
				d.Empty = true
			}
		}
	case verb.is("CREATE"):
		return e.create(p)
	case verb.is("DROP"):
		return e.drop(p)
	case verb.is("ALTER"):
		modifiers := p
		for p.acceptAny("ONLINE", "OFFLINE", "IGNORE") {
			continue
		}
		if !p.accept("TABLE") {
			return p.peek().is(harmlessObjects...)
		}
		e.alterTable(p, modifiers[:len(modifiers)-len(p)].has("IGNORE"))
	case verb.is("RENAME"):
		if !p.acceptAny("TABLE", "TABLES") {
			return p.peek().is(harmlessObjects...)
		}
		e.renameTable(p)
	case verb.is("ANALYZE"): // MariaDB's ANALYZE UPDATE runs the update.
		return p.peek().is("TABLE", "TABLES")
	case verb.is("SET"):
		return p.peek().is("PASSWORD", "DEFAULT")
	default:
		return verb.is("OPTIMIZE", "REPAIR", "FLUSH", "GRANT", "REVOKE", "BEGIN", "COMMIT")
	}
	return true
}

// replace handles a table that was dropped, or whose rows were replaced.
func (e *execution) replace(name Name, reason string) {
	for _, t := range e.Tables {
		if e.same(name, t.Name) {
			e.reportReplaced(t, reason)
		}
		delete(t.Shadows, e.shadowKey(t, name))
	}
}

func (e *execution) create(p tokens) bool {
	replace := p.accept("OR", "REPLACE")
	p.acceptAny("ONLINE", "OFFLINE")
	switch {
	case p.accept("TABLE"):
		e.createTable(p)
	case replace && p.acceptAny("DATABASE", "SCHEMA"):
		e.dropDatabase(p.next().text)
	case p.peek().is("UNIQUE", "INDEX"):
		index := p.until("ON")
		p.next()
		name := p.table(e.database)
		e.eachDefinition(name, func(d *Definition) { d.addConstraint(slices.Concat(index, p)) })
	default:
		return p.peek().is(harmlessObjects...)
	}
	return true
}

func (e *execution) createTable(p tokens) {
	conditional := p.acceptCondition()
	name := p.table(e.database)
	if rest := p; rest.accept("(", "LIKE") {
		p = p.group()
	}
	for _, t := range e.Tables {
		captured := e.same(name, t.Name)
		if !captured && e.shadowKey(t, name) == "" || conditional && (captured || e.shadowOf(t, name) != nil) {
			continue
		}
		d := &Definition{}
		if like := p; !like.accept("LIKE") {
			d = e.definition(p, t.Captured)
		} else if captured || e.same(like.table(e.database), t.Name) { // A table that is recreated is assumed to be as before.
			d = t.Definition.clone()
		}
		if !captured {
			d.Empty = true
			e.AddShadow(t, name, d)
			continue
		}
		e.reportReplaced(t, "it replaced the table")
		t.Definition = d
		if d.Cascade != "" {
			e.report(t, CascadeAdded, "it created the table with a foreign key that deletes or updates its rows")
		}
	}
}

func (e *execution) drop(p tokens) bool {
	switch {
	case p.acceptAny("TABLE", "TABLES"):
		p.acceptCondition()
		for _, item := range p.list() {
			e.replace(item.table(e.database), "it dropped the table")
		}
	case p.acceptAny("DATABASE", "SCHEMA"):
		p.acceptCondition()
		e.dropDatabase(p.next().text)
	case p.accept("INDEX"):
		p.acceptCondition()
		index := p.lower()
		p.accept("ON")
		e.eachDefinition(p.table(e.database), func(d *Definition) { delete(d.Unique, index) })
	default:
		return p.peek().is(harmlessObjects...)
	}
	return true
}

func (e *execution) dropDatabase(database string) {
	for _, t := range e.Tables {
		if e.equal(database, t.Name.Database) {
			e.reportReplaced(t, "it dropped the table's database")
			t.Shadows = nil
		}
	}
}

// eachDefinition calls fn with the tracked definitions of a table, whether it is captured or a shadow table.
func (e *execution) eachDefinition(name Name, fn func(*Definition)) {
	for _, t := range e.Tables {
		if e.same(name, t.Name) {
			fn(t.Definition)
		} else if d := e.shadowOf(t, name); d != nil {
			fn(d)
		}
	}
}
