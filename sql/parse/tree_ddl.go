package parse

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
	Like        *TableLike
	// AppendOnly exists only in a database.
	AppendOnly bool
}

// TableLike is LIKE table (…).
type TableLike struct {
	Place
	Table []string
	// Rules are pairs such as "excluding", "options".
	Rules [][2]string
}

// ColumnDefinition is a physical, computed or metadata column.
type ColumnDefinition struct {
	Place
	Name    string
	Written string // the name in its original case; empty if it is all lower case or quoted
	Type    *Type  // nil for a computed column
	NotNull bool
	As      Expr
	From    string // the key of METADATA FROM, which defaults to the column's name
	Virtual bool
	// The rest exists only in the tables of a database. Always is GENERATED ALWAYS.
	Default          Expr
	Identity, Always bool
	// Like, if set, stands for the columns of another relation.
	Like *TableLike
}

// Physical reports whether the column is stored in the table's rows.
func (c ColumnDefinition) Physical() bool { return c.As == nil && c.From == "" }

// Writable reports whether an INSERT provides the column.
func (c ColumnDefinition) Writable() bool { return c.As == nil && !c.Virtual }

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

// CreateCatalog is CREATE CATALOG name WITH (…).
type CreateCatalog struct {
	Place
	IfNotExists bool
	Name        string
	Options     []Option
}

// CreateView is CREATE VIEW … AS ….
type CreateView struct {
	Place
	Replace, Temporary, IfNotExists bool
	Name                            []string
	Columns                         []string
	Query                           *Query
}
