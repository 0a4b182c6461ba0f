package logical

import (
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/table"
)

// TemporalFilter returns the rows for which "Unless OR Value Op Bound" is true at the current time. Its result changes
// as time passes, so it is unbounded even if its input is bounded.
type TemporalFilter struct {
	parse.Place
	Input Node
	// Value is a deterministic timestamp or date expression over the input.
	Value Expr
	// Op is ">" or ">=" for a filter that retracts rows, and "<" or "<=" for one that delays them.
	Op string
	// Bound is a non-decreasing function of now(), without columns, of the same type as Value.
	Bound Expr
	// Unless selects the rows that pass regardless of the time. It may be nil.
	Unless Expr
}

// Columns returns the columns of the input.
func (n *TemporalFilter) Columns() []table.Column { return n.Input.Columns() }

// Children returns the input.
func (n *TemporalFilter) Children() []*Node { return []*Node{&n.Input} }

// Expires reports whether rows pass at first and are retracted later, rather than being delayed.
func (n *TemporalFilter) Expires() bool { return n.Op == ">" || n.Op == ">=" }

// Predicate returns the condition as one expression.
func (n *TemporalFilter) Predicate() Expr {
	comparison := BoolCall(n.Place, n.Op, n.Value, n.Bound)
	if n.Unless == nil {
		return comparison
	}
	return BoolCall(n.Place, "or", n.Unless, comparison)
}

// Describe returns the node's line in a plan.
func (n *TemporalFilter) Describe() string { return "TemporalFilter [" + n.Predicate().String() + "]" }

// Over returns a copy of the filter over another input. translate rewrites an expression for that input.
func (n *TemporalFilter) Over(input Node, translate func(Expr) Expr) *TemporalFilter {
	out := *n
	out.Input, out.Value = input, translate(n.Value)
	if n.Unless != nil {
		out.Unless = translate(n.Unless)
	}
	return &out
}

// IsNow reports whether an expression is a call of now(), to which the binder reduces all current-time functions.
func IsNow(e Expr) bool {
	c, ok := e.(*Call)
	return ok && c.Name == "now"
}

// ReplaceNow returns an expression in which each call of now() is replaced by the result of with.
func ReplaceNow(e Expr, with func(at parse.Place) Expr) Expr {
	return Transform(e, func(e Expr) (Expr, bool) {
		if IsNow(e) {
			return with(PlaceOf(e)), true
		}
		return e, false
	})
}
