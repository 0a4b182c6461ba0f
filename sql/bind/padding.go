package bind

import (
	"slices"
	"strings"

	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/table"
)

// PaddedTable is a table that may have char(n) columns. Their type is text, and their values have no trailing spaces.
type PaddedTable interface {
	// PaddedColumns returns the indexes of these columns.
	PaddedColumns() []int
}

// isPadded reports whether an expression is a char(n) column of a table, or selects among values of which the first is one.
func (s *scope) isPadded(e logical.Expr) bool {
	switch e := e.(type) {
	case *logical.Column:
		return e.Index >= 0 && e.Index < len(s.names) && s.names[e.Index].padded && s.names[e.Index].Name == e.Name
	case *correlated:
		for s != nil && s.level != e.level {
			s = s.parent
		}
		return s != nil && s.isPadded(e.Expr)
	case *logical.Call:
		return slices.Contains([]string{"coalesce", "nullif", "greatest", "least"}, e.Name) && s.isPadded(e.Args[0])
	}
	return false
}

// operator binds x op y like the function of that name, but knows which columns are padded.
func (s *scope) operator(at parse.Place, op string, x, y logical.Expr) (logical.Expr, error) {
	switch op {
	case "=", "<>", "<", "<=", ">", ">=", "is distinct from", "is not distinct from":
		x, y = s.comparedWith(x, y), s.comparedWith(y, x)
	}
	return s.p.resolveOperator(at, op, x, y)
}

// comparedWith returns x as it is compared with another expression: a literal loses its trailing spaces if that is padded.
func (s *scope) comparedWith(x, other logical.Expr) logical.Expr {
	c, ok := x.(*logical.Const)
	if !ok || c.DataType.Kind != 0 && !c.Varchar || c.Null() || !s.isPadded(other) {
		return x
	}
	return withText(c, strings.TrimRight(c.Value.Texts[0], " "))
}

// elementsComparedWith is like comparedWith for an array literal or parameter. It leaves an invalid one to its cast.
func (s *scope) elementsComparedWith(array, other logical.Expr) logical.Expr {
	c, ok := array.(*logical.Const)
	if !ok || c.DataType.Kind != 0 && !c.DataType.Equal(table.ArrayOf(table.Text.Of())) || c.Null() || !s.isPadded(other) {
		return array
	}
	elements, err := table.Elements(c.Value.Texts[0])
	if err != nil {
		return array
	}
	for i := range elements {
		elements[i].Text = strings.TrimRight(elements[i].Text, " ")
	}
	return withText(c, table.ArrayText(elements))
}

func withText(c *logical.Const, text string) *logical.Const {
	changed := *c
	changed.Value = table.Vector{Texts: []string{text}}
	return &changed
}

// castToString completes the cast of x to text or varchar, which are one type but for comparisons with a padded column.
func (s *scope) castToString(e *parse.Cast, x logical.Expr) logical.Expr {
	if s.isPadded(x) {
		return &logical.Call{Place: e.Place, Name: "cast", Args: []logical.Expr{x}, DataType: x.Type()}
	} else if c, ok := x.(*logical.Const); ok {
		cast := *c
		cast.Varchar = e.Type.Name == "varchar" || e.Type.Name == "character varying"
		return &cast
	}
	return x
}
