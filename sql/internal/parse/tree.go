package parse

// Statement is one of [*Query], [*CreateTable], [*CreateView], [*Insert], [*Change], [*Drop], [*Describe], [*ShowTables] and [*Explain].
type Statement interface {
	At() Place
	print(*printer)
}

// Query gives rows.
type Query struct {
	Place
	With    []With
	Body    Body
	OrderBy []Order
	Limit   Expr // nil: all
	Offset  Expr
}

// With names a query for the one behind it.
type With struct {
	Place
	Name    string
	Columns []string
	Query   *Query
}

// Body is one of [*Select], [*Combined], [*Values] and [*Query], which stands between brackets.
type Body interface {
	At() Place
	print(*printer)
}

// Select is SELECT … FROM … WHERE … GROUP BY … HAVING ….
type Select struct {
	Place
	Distinct bool
	On       []Expr // DISTINCT ON
	Items    []Item
	From     []From // several are joined with each other
	Where    Expr
	GroupBy  []Group
	Having   Expr
	Windows  []NamedWindow
}

// NamedWindow is WINDOW name AS (…).
type NamedWindow struct {
	Name string
	*Window
}

// Item is an expression of a SELECT. Its name is "" where there is none.
type Item struct {
	Expr
	Name string
}

// Group is one part of a GROUP BY: an expression or, for GROUPING SETS, ROLLUP and CUBE, lists of them.
type Group struct {
	Place
	Kind string // "", "grouping sets", "rollup", "cube"
	Sets [][]Expr
}

// Combined is a UNION, INTERSECT or EXCEPT.
type Combined struct {
	Place
	Kind        string // in lower case
	All         bool
	Left, Right Body
}

// Values is VALUES (…), (…).
type Values struct {
	Place
	Rows [][]Expr
}

// Order is a part of an ORDER BY.
type Order struct {
	Expr
	Descending bool
	Nulls      string // "first", "last", or "" as the direction has it
}

// From is one of [*Table], [*Derived], [*Function] and [*Join].
type From interface {
	At() Place
	print(*printer)
}

// Alias is the name of a table within a query, and those of its columns.
type Alias struct {
	Name    string
	Columns []string
}

// Table is one that has a name, or the path of its files.
type Table struct {
	Place
	Name []string
	Path string
	AsOf Expr // FOR SYSTEM_TIME AS OF
	Alias
	// Of are the columns that a CREATE TABLE over the files says they have.
	Of []ColumnDefinition
	// Declared is true if JSON files are decoded with the types of Of. It is false in stored plans that cast inferred types.
	Declared bool
}

// Derived is a query in place of a table.
type Derived struct {
	Place
	Query   *Query
	Lateral bool
	Alias
}

// Function is one that gives rows, such as TUMBLE.
type Function struct {
	Place
	Name string
	Args []Arg
	// Numbered is WITH ORDINALITY.
	Numbered bool
	Alias
}

// Arg is an argument of such a function. One of Expr, Table and Columns is set.
type Arg struct {
	Name    string // before =>
	Expr    Expr
	Table   From     // TABLE name, or TABLE (query)
	Columns []string // DESCRIPTOR (names)
}

// Join joins two tables.
type Join struct {
	Place
	Kind        string // "inner", "left", "right", "full", "cross"
	Natural     bool
	Left, Right From
	On          Expr
	Using       []string
}

// CreateTable is CREATE TABLE … (…) WITH (…), or AS a query.
type CreateTable struct {
	Place
	IfNotExists bool
	Temporary   bool
	Name        []string
	Columns     []ColumnDefinition
	Key         []string
	Watermark   *Watermark
	Options     []Option
	Query       *Query
}

// ColumnDefinition is a column of a table, or one that is computed of others.
type ColumnDefinition struct {
	Place
	Name    string
	Written string // the name with its capital letters; "" where it has none, or stands between double quotes
	Type    *Type  // nil where it is computed
	NotNull bool
	As      Expr
	From    string // METADATA FROM, or the name of the column where it is METADATA alone
	Virtual bool
}

// Watermark is WATERMARK FOR column AS expression.
type Watermark struct {
	Place
	Column string
	As     Expr
}

// Option is 'key' = 'value'.
type Option struct {
	Place
	Key, Value string
}

// CreateView is CREATE VIEW … AS ….
type CreateView struct {
	Place
	Replace, Temporary, IfNotExists bool
	Name                            []string
	Columns                         []string
	Query                           *Query
}

// Insert is INSERT INTO … query.
type Insert struct {
	Place
	Table   []string
	Columns []string
	Query   *Query
}

// Change is UPDATE … SET … WHERE … or DELETE FROM … WHERE ….
type Change struct {
	Place
	Table []string
	Set   []Item // the new values, by the names of their columns; nil for DELETE
	Where Expr
}

// Drop is DROP TABLE or DROP VIEW.
type Drop struct {
	Place
	View     bool
	IfExists bool
	Name     []string
}

// Describe is DESCRIBE name or path.
type Describe struct {
	Place
	Table *Table
}

// ShowTables is SHOW TABLES.
type ShowTables struct{ Place }

// Explain is EXPLAIN [ANALYZE] statement.
type Explain struct {
	Place
	Analyze   bool
	Statement Statement
}

// Type is a type as it is written.
type Type struct {
	Place
	// Name is in lower case, with one blank between its words: "double precision", "timestamp with time zone".
	Name   string
	Args   []int
	Fields []Field // of a row, or an array's element, or a map's key and value
}

// Field is a part of a row type.
type Field struct {
	Name string
	Type *Type
}
