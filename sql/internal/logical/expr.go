package logical

import (
	"fmt"
	"strings"

	"github.com/weirflow/weir/sql/internal/parse"
	"github.com/weirflow/weir/table"
)

// Expr is a typed expression over the columns of a node: one of [*Column], [*Const], [*Call] and [*Case].
type Expr interface {
	Type() table.Type
	// String is the same for equal expressions over one node, and for no others.
	String() string
}

// Column is one of the node's columns.
type Column struct {
	parse.Place
	Index    int
	Name     string
	DataType table.Type
	Optional bool
}

// Const has the same value for all rows: the one of its vector, which may be NULL. A text that was not given a type yet is a Const
// of no kind, as is a bare NULL.
type Const struct {
	parse.Place
	Value    table.Vector
	DataType table.Type
	// Untyped says that it had no type, and became a text only because nothing wanted another one.
	Untyped bool
}

// Call is a function or an operator, by its sign: "+", "=", "and", "is null", "cast".
type Call struct {
	parse.Place
	Name     string
	Args     []Expr
	DataType table.Type
	// UDF is set where it is a function of the program.
	UDF *Function
	// Build is the number of the [HashBuild] that a [RuntimeFilter] or a [SubqueryValue] reads, and otherwise 0.
	Build int
}

// Case is the result behind the first condition that is true, or else Else.
type Case struct {
	parse.Place
	When     []When
	Else     Expr
	DataType table.Type
}

// When is a branch of a [Case].
type When struct{ If, Then Expr }

// Type is the column's.
func (c *Column) Type() table.Type { return c.DataType }

// Type is the value's.
func (c *Const) Type() table.Type { return c.DataType }

// Type is the result's.
func (c *Call) Type() table.Type { return c.DataType }

// Type is that of all results.
func (c *Case) Type() table.Type { return c.DataType }

// String is the name with the place.
func (c *Column) String() string { return fmt.Sprintf("%s#%d", c.Name, c.Index) }

// Null reports whether it is NULL.
func (c *Const) Null() bool { return c.Value.Null(0) }

func (c *Const) String() string {
	switch {
	case c.Null():
		return "null"
	case c.DataType.Kind == 0:
		return "'" + strings.ReplaceAll(c.Value.Texts[0], "'", "''") + "'"
	}
	s := c.Value.Text(c.DataType, 0)
	if c.DataType.Kind == table.Bool || c.DataType.Kind == table.Int32 || c.DataType.Kind == table.Decimal && strings.Contains(s, ".") {
		return s
	}
	return c.DataType.String() + " '" + strings.ReplaceAll(s, "'", "''") + "'"
}

func (c *Call) String() string {
	args := make([]string, len(c.Args))
	for i, a := range c.Args {
		args[i] = a.String()
	}
	switch {
	case c.Build != 0:
		return fmt.Sprintf("%s(stage %d: %s)", c.Name, c.Build, strings.Join(args, ", "))
	case c.Name == "cast":
		return args[0] + "::" + c.DataType.String()
	case len(args) == 2 && infix(c.Name):
		return "(" + args[0] + " " + c.Name + " " + args[1] + ")"
	}
	return c.Name + "(" + strings.Join(args, ", ") + ")"
}

func infix(name string) bool {
	return name == "and" || name == "or" || strings.HasPrefix(name, "is ") || !('a' <= name[0] && name[0] <= 'z')
}

func (c *Case) String() string {
	var b strings.Builder
	b.WriteString("case")
	for _, w := range c.When {
		fmt.Fprintf(&b, " when %s then %s", w.If, w.Then)
	}
	if c.Else != nil {
		fmt.Fprintf(&b, " else %s", c.Else)
	}
	b.WriteString(" end")
	return b.String()
}
