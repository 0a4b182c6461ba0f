package bind

import (
	"strings"

	"github.com/weirflow/weir/sql/internal/logical"
	"github.com/weirflow/weir/sql/internal/parse"
	"github.com/weirflow/weir/table"
)

// PaddedTable is a table that may have char(n) columns. Their type is text, and their values have no trailing spaces.
type PaddedTable interface {
	// PaddedColumns returns the indexes of these columns.
	PaddedColumns() []int
}

// isPadded reports whether an expression is a reference to a char(n) column of a table.
func (s *scope) isPadded(e logical.Expr) bool {
	if outer, ok := e.(*correlated); ok {
		for s != nil && s.level != outer.level {
			s = s.parent
		}
		e = outer.Expr
	}
	c, ok := e.(*logical.Column)
	return ok && s != nil && c.Index >= 0 && c.Index < len(s.names) && s.names[c.Index].padded && s.names[c.Index].Name == c.Name
}

// operator binds x op y like the function of that name, but knows which columns are padded.
func (s *scope) operator(at parse.Place, op string, x, y logical.Expr) (logical.Expr, error) {
	switch op {
	case "=", "<>", "<", "<=", ">", ">=", "is distinct from", "is not distinct from":
		x, y = s.comparedWith(x, y), s.comparedWith(y, x)
	}
	return operator(at, op, x, y)
}

// comparedWith returns x as it is compared with another expression: a literal loses its trailing spaces if that is a char(n) column.
func (s *scope) comparedWith(x, other logical.Expr) logical.Expr {
	c, ok := x.(*logical.Const)
	if !ok || c.DataType.Kind != 0 || c.Null() || !s.isPadded(other) {
		return x
	}
	trimmed := &logical.Const{Place: c.Place, Value: table.NewVector(table.InTexts, 1)}
	trimmed.Value.Texts[0] = strings.TrimRight(c.Value.Texts[0], " ")
	return trimmed
}
