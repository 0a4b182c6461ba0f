package parse

// Statement is one of [*Query], [*CreateTable], [*CreateView], [*CreateCatalog], [*Insert], [*Change], [*Drop], [*Copy],
// [*Replicate], [*Describe], [*Summarize], [*ShowTables] and [*Explain].
type Statement interface {
	At() Place
	print(*printer)
}

// Query is a query with its CTEs, ORDER BY, LIMIT and OFFSET.
type Query struct {
	Place
	With      []With
	Recursive bool
	Body      Body
	OrderBy   []Order
	Limit     Expr // nil if absent
	Offset    Expr
	WithTies  bool
	// EmitOnClose is EMIT ON WINDOW CLOSE, which only the outermost query of a materialized view may have.
	EmitOnClose bool
	// Locking exists only in a query that is a statement of a database.
	Locking *Locking
}

// Locking is FOR UPDATE, FOR SHARE or one of their variants.
type Locking struct {
	Place
	Of     []string // nil for all tables
	NoWait bool
}

// With is a common table expression (CTE).
type With struct {
	Place
	Name    string
	Columns []string
	Query   *Query
}

// Body is one of [*Select], [*Combined], [*Values] and [*Query], the last of which is in parentheses.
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
	From     []From // several form a cross join
	Where    Expr
	GroupBy  []Group
	GroupAll bool // GROUP BY ALL
	Having   Expr
	Qualify  Expr
	Windows  []NamedWindow
	TTL      []TTLHint
}

// NamedWindow is WINDOW name AS (…).
type NamedWindow struct {
	Name string
	*Window
}

// Item is an item of a SELECT list. Its name is empty if it has no alias.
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

// Continues reports whether c and its left operand are the same kind of UNION.
func (c *Combined) Continues() bool {
	left, ok := c.Left.(*Combined)
	return ok && c.Kind == "union" && left.Kind == c.Kind && left.All == c.All
}

// Values is VALUES (…), (…).
type Values struct {
	Place
	Rows [][]Expr
}

// Order is an item of ORDER BY.
type Order struct {
	Expr
	Descending bool
	Nulls      string // "first", "last", or "" for the direction's default
}

// From is one of [*Table], [*Derived], [*Function], [*Pivot], [*MatchRecognize] and [*Join].
type From interface {
	At() Place
	print(*printer)
}

// Alias is the name of a table within a query, and those of its columns.
type Alias struct {
	Name    string
	Columns []string
}

// Table refers to a table by its name or by the path of its files.
type Table struct {
	Place
	Name []string
	Path string
	AsOf Expr // FOR SYSTEM_TIME AS OF
	Alias
	// Of are the columns that a CREATE TABLE declares for the files.
	Of []ColumnDefinition
	// Declared is true if files without a schema are read with the types of Of. It is false in plans that cast inferred types.
	Declared bool
	// Options are those of the files, or of an OPTIONS hint. The first option of a call such as read_csv is the format.
	Options []Option
}

// Derived is a subquery in the FROM clause.
type Derived struct {
	Place
	Query   *Query
	Lateral bool
	Alias
}

// Function is a table function, such as TUMBLE.
type Function struct {
	Place
	Name string
	Args []Arg
	// Numbered is WITH ORDINALITY.
	Numbered bool
	// Grouped marks the function that the binder makes of a window in GROUP BY.
	Grouped bool
	Alias
}

// Arg is an argument of a table function. One of Expr, Table and Columns is set.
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
	Nearest     bool // ASOF JOIN
	Left, Right From
	On          Expr
	Using       []string
}

// Insert is INSERT INTO … query.
type Insert struct {
	Place
	Table   []string
	Columns []string
	Query   *Query
	// Path is the directory that is written, if the INSERT stands for a COPY.
	Path string
}

// Change is UPDATE … SET … WHERE … or DELETE FROM … WHERE ….
type Change struct {
	Place
	Table []string
	Set   []Item // the new values, by the names of their columns; nil for DELETE
	Where Expr
}

// Drop is DROP TABLE, DROP VIEW or DROP CATALOG.
type Drop struct {
	Place
	View     bool
	Catalog  bool
	IfExists bool
	Name     []string
}

// Describe is DESCRIBE name, path or query. Either Table or Query is set.
type Describe struct {
	Place
	Table *Table
	Query *Query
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
	// Name is in lower case, with one space between words: "double precision", "timestamp with time zone".
	Name   string
	Args   []int
	Fields []Field // the fields of a row, the element of an array, or the key and value of a map
}

// IsPadded reports whether the type is char(n), whose trailing spaces are insignificant.
func (t *Type) IsPadded() bool {
	return t.Name == "char" || t.Name == "character" || t.Name == "bpchar"
}

// Field is a field of a row type.
type Field struct {
	Name string
	Type *Type
}
