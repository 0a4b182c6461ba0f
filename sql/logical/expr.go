package logical

import (
	"fmt"
	"strings"

	"github.com/weirflow/weir/internal/base/pgtime"
	"github.com/weirflow/weir/sql/function"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/table"
)

// Expr is a typed expression over the columns of a node: one of [*Column], [*Const], [*Call] and [*Case].
type Expr interface {
	Type() table.Type
	// String is equal for two expressions over one node if and only if the expressions are equal.
	String() string
}

// Column refers to a column of the node's input.
type Column struct {
	parse.Place
	Index    int
	Name     string
	DataType table.Type
	Optional bool
}

// Const is a constant. Its vector has one value, which may be NULL. A string literal or a NULL that has not been given
// a type has a type without a kind.
type Const struct {
	parse.Place
	Value    table.Vector
	DataType table.Type
	// Untyped reports that the literal became text only because its context required no other type.
	Untyped bool
	// Varchar reports that the literal was cast to varchar, which unlike text is converted to char(n) for a comparison.
	Varchar bool
	// Declared, if set, is the type to which a NULL was cast explicitly. A parameter in its place has that type.
	Declared *table.Type
	// Local marks a timestamptz that was written without a time zone, and so is in that of the session.
	Local bool
	// DateOrder is the order in which a string literal is read as a date. A date or a time keeps it only if it was not
	// written in ISO 8601.
	DateOrder pgtime.Order
}

// Call is a call of a function or an operator, such as "+", "and", "is null" or "cast".
type Call struct {
	parse.Place
	Name     string
	Args     []Expr
	DataType table.Type
	// UDF is set for a user-defined function.
	UDF *Function
	// Build is the number of the [HashBuild] that a [RuntimeFilter] or a [SubqueryValue] reads, and otherwise 0.
	Build int
}

// Case is the result of the first branch whose condition is true, or else Else.
type Case struct {
	parse.Place
	When     []When
	Else     Expr
	DataType table.Type
}

// When is a branch of a [Case].
type When struct{ If, Then Expr }

// Type implements [Expr].
func (c *Column) Type() table.Type { return c.DataType }

// Type implements [Expr].
func (c *Const) Type() table.Type { return c.DataType }

// Type implements [Expr].
func (c *Call) Type() table.Type { return c.DataType }

// Type implements [Expr].
func (c *Case) Type() table.Type { return c.DataType }

// String returns the column's name and position.
func (c *Column) String() string { return fmt.Sprintf("%s#%d", DisplayName(c.Name), c.Index) }

// FieldSeparator separates the name of a row from that of its field, in the name of a column that holds the field.
const FieldSeparator = "\x00"

// DisplayName returns the name of a column as SQL refers to it.
func DisplayName(name string) string { return strings.ReplaceAll(name, FieldSeparator, ".") }

// Null reports whether the constant is NULL.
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
	return TypeName(c.DataType) + " '" + strings.ReplaceAll(s, "'", "''") + "'"
}

func (c *Call) String() string {
	args := make([]string, len(c.Args))
	for i, a := range c.Args {
		args[i] = a.String()
	}
	switch {
	case c.Build != 0:
		return fmt.Sprintf("%s(stage %d: %s)", c.Name, c.Build, strings.Join(args, ", "))
	case c.Name == "cast", c.Name == function.DefaultTimeCast && len(args) == 1:
		return args[0] + "::" + TypeName(c.DataType)
	case function.IsTimeCast(c.Name), strings.HasSuffix(c.Name, "cast in zone") && c.DataType.Kind == table.Array: // The arguments do not decide the type.
		args = append(args, TypeName(c.DataType))
	case c.UDF == nil && function.IsNestedOperator(c.Name):
		return c.Described().FormatNested(args)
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
