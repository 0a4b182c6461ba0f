package parse

// Command is a statement for a database: one of the types in this file, a [*Query], or one of [*CreateTable],
// [*CreateView], [*CreateCatalog], [*Copy], [*Describe] and [*Summarize].
type Command interface{ At() Place }

// ObjectKind is the kind of an object as statements name it, in lower case: "table", "materialized view", ….
type ObjectKind string

type (
	// Transaction is BEGIN, COMMIT, ROLLBACK, SAVEPOINT, RELEASE, ROLLBACK TO, SET TRANSACTION or SET SESSION
	// CHARACTERISTICS.
	Transaction struct {
		Place
		Action    string // "begin", "commit", "rollback", "savepoint", "release", "rollback to", "set" or "set default"
		Savepoint string
		// Isolation is such as "read committed", and Access is "read only" or "read write". Each is "" if it is absent.
		Isolation, Access string
		// AsOf is the time of FOR SYSTEM_TIME AS OF, or nil.
		AsOf Expr
	}
	// SetParameter is SET or RESET. An empty name stands for ALL.
	SetParameter struct {
		Place
		Name           string
		Values         []string // nil restores the default
		Local, IsReset bool
	}
	// Show is SHOW name, in lower case with spaces between the words.
	Show struct {
		Place
		Name string
	}
	// ShowCreate is SHOW CREATE kind name.
	ShowCreate struct {
		Place
		Name []string
		Kind ObjectKind
	}
	// Utility is a statement without a syntax of its own, such as FLUSH or DISCARD ALL.
	Utility struct {
		Place
		Verb, Argument string
	}
	// Prepare is PREPARE name AS statement.
	Prepare struct {
		Place
		Name  string
		Types []*Type
		Text  string
	}
	// Execute is EXECUTE name (arguments).
	Execute struct {
		Place
		Name string
		Args []Expr
	}
	// Declare is DECLARE name CURSOR FOR a [*Query] or a [*Subscribe].
	Declare struct {
		Place
		Name         string
		Hold, Binary bool
		For          Command
	}
	// Fetch is FETCH or MOVE. Count is -1 for ALL.
	Fetch struct {
		Place
		Name    string
		Count   int64
		Move    bool
		Options []Option
	}
	// Subscribe is SUBSCRIBE TO name [AFTER checkpoint] [WITH (…)].
	Subscribe struct {
		Place
		Name    []string
		After   Expr
		Options []Option
	}
	// CopyStream is COPY … FROM STDIN or COPY … TO STDOUT. Either Table or Query is set.
	CopyStream struct {
		Place
		Table   []string
		Columns []string
		Query   Command
		In      bool
		Options []Option
	}
	// Modify is INSERT, UPDATE or DELETE.
	Modify struct {
		Place
		Verb   string // in lower case
		Target *Table
		// Columns, and Rows or Query, are those of INSERT. A nil element of a row is DEFAULT.
		Columns  []string
		Rows     [][]Expr
		Query    *Query
		Conflict *Conflict
		// Overriding is OVERRIDING SYSTEM VALUE.
		Overriding bool
		// Set is that of UPDATE. A nil expression is DEFAULT.
		Set       []Item
		From      []From // FROM of UPDATE, USING of DELETE
		Where     Expr
		With      []With
		Returning []Item
	}
	// Conflict is ON CONFLICT. Set is nil for DO NOTHING.
	Conflict struct {
		Place
		Columns []string
		Set     []Item
		Where   Expr
	}
	// Truncate is TRUNCATE names.
	Truncate struct {
		Place
		Tables [][]string
		// Restart is RESTART IDENTITY.
		Restart bool
	}
	// CreateNamed is CREATE DATABASE, CREATE SCHEMA or CREATE SECRET.
	CreateNamed struct {
		Place
		Kind                 ObjectKind
		Name                 string
		IfNotExists, Replace bool
		Value                string // of a secret
	}
	// CreateSource is CREATE SOURCE.
	CreateSource struct{ *CreateTable }
	// CreateMaterializedView is CREATE [OR REPLACE] MATERIALIZED VIEW.
	CreateMaterializedView struct {
		*CreateView
		Options []Option
	}
	// CreateIndex is CREATE INDEX. Name may be empty.
	CreateIndex struct {
		Place
		Name        string
		IfNotExists bool
		Table       []string
		Columns     []string
		Options     []Option
	}
	// CreateSink is CREATE SINK. Either Into or Options is set.
	CreateSink struct {
		Place
		Name        []string
		IfNotExists bool
		Query       *Query
		Into        []string
		Options     []Option
	}
	// CreateJob is [CREATE [OR REPLACE] JOB name AS] REPLICATE. Name is empty for the short form.
	CreateJob struct {
		Place
		Name                 string
		IfNotExists, Replace bool
		Replicate            *Replicate
	}
	// DropObjects is DROP kind names.
	DropObjects struct {
		Place
		Kind              ObjectKind
		Names             [][]string
		IfExists, Cascade bool
		Purge             bool
	}
	// Undrop is UNDROP kind name [AS new_name].
	Undrop struct {
		Place
		Kind ObjectKind
		Name []string
		As   string
	}
	// Purge is PURGE kind name, or PURGE DROPPED if Name is nil.
	Purge struct {
		Place
		Kind ObjectKind
		Name []string
	}
	// Alter is ALTER kind name, with one action.
	Alter struct {
		Place
		Kind     ObjectKind
		Name     []string
		IfExists bool
		// Action is "rename", "set schema", "add column", "add primary key", "set default", "restart", "set", "reset" or "owner".
		Action      string
		To          string
		Column      *ColumnDefinition
		IfNotExists bool // of the column
		Options     []Option
		Key         []string
		// ColumnName and Value, which may be nil, are those of ALTER COLUMN.
		ColumnName string
		Value      Expr
	}
	// Comment is COMMENT ON.
	Comment struct {
		Place
		Kind ObjectKind // also "column"
		Name []string
		Text string
	}
	// Refresh is REFRESH MATERIALIZED VIEW, SOURCE or SINK. Full is REFRESH … FULL.
	Refresh struct {
		Place
		Kind ObjectKind
		Name []string
		Full bool
	}
	// Verify is VERIFY MATERIALIZED VIEW.
	Verify struct {
		Place
		Name []string
	}
	// Preview is PREVIEW CREATE OR REPLACE MATERIALIZED VIEW.
	Preview struct {
		Place
		View *CreateMaterializedView
	}
	// ExplainCommand is EXPLAIN.
	ExplainCommand struct {
		Place
		Analyze bool
		Command Command
	}
)
