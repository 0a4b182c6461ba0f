package bind

import (
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/table"
)

// guard is a condition under which CASE, AND or OR evaluates an operand. A correlated subquery in that operand is computed
// only for the rows that meet its guards, because it may fail for the others.
type guard struct {
	outer *guard
	x     logical.Expr
	// op compares x with value.
	op    string
	value bool
}

// assume adds a guard until restore is called: that x is value or, with not, that it is not.
func (s *scope) assume(x logical.Expr, not, value bool) (restore func()) {
	outer, op := s.guard, "is not distinct from"
	if not {
		op = "is distinct from"
	}
	s.guard = &guard{outer, x, op, value}
	return func() { s.guard = outer }
}

// condition returns the conjunction of the guards, which evaluates the outer ones first. It is nil if there are none, and
// omits those that cannot be evaluated before the subquery, with all inside them.
func (g *guard) condition() (all logical.Expr) {
	for ; g != nil; g = g.outer {
		at := logical.PlaceOf(g.x)
		switch met := logical.BoolCall(at, g.op, g.x, boolean(at, g.value)); {
		case g.x.Type().Kind != table.Bool, logical.Volatile(g.x), containsExpr[*correlated](g.x), checkEvaluatedBefore(at, "", g.x) != nil:
			all = nil
		case all == nil:
			all = met
		default:
			all = &logical.Case{Place: at, When: []logical.When{{If: met, Then: all}}, DataType: table.Bool.Of()}
		}
	}
	return all
}
