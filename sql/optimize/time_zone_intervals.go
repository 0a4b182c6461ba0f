package optimize

import (
	"github.com/weirflow/weir/sql/function"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/table"
)

// shift applies the zone to a timestamptz plus or minus an interval.
func (z *sessionZone) shift(c logical.Call) logical.Expr {
	switch {
	case z.revision0 && hasSpan(c.Args[1], func(s table.Span) bool { return s.Months != 0 }):
		return z.locally(c)
	case z.revision0 || isElapsedTime(c.Args[1]):
		return &c
	case c.Name == "+":
		c.Name = function.AddInZone
	default:
		c.Name = function.SubtractInZone
	}
	return z.withZone(c)
}

func hasDate(s table.Span) bool { return s.Months != 0 || s.Days != 0 }

// isElapsedTime reports whether an interval is a constant without months and days.
func isElapsedTime(e logical.Expr) bool {
	c, ok := fold(e).(*logical.Const)
	return ok && (c.Null() || !hasDate(c.Value.Intervals[0]))
}

// hasSpan reports whether an expression is an interval that is computed from a constant that passes a test.
func hasSpan(e logical.Expr, test func(table.Span) bool) (has bool) {
	logical.Visit(e, func(e logical.Expr) {
		c, ok := e.(*logical.Const)
		has = has || ok && c.DataType.Kind == table.Interval && !c.Null() && test(c.Value.Intervals[0])
	})
	return has && e.Type().Kind == table.Interval
}

// withFixedBounds extends the predicate of a streaming node, which may be nil. An interval join needs fixed distances
// between two columns, and local days vary in length. Each comparison over days therefore gets a slightly weaker one
// over elapsed time, which it implies.
func (z *sessionZone) withFixedBounds(n logical.Node, predicate logical.Expr) logical.Expr {
	if predicate == nil || !logical.HasUnboundedInput(n) {
		return predicate
	}
	for _, e := range logical.Conjuncts(predicate) {
		c, ok := e.(*logical.Call)
		if !ok || c.Name != "<" && c.Name != "<=" && c.Name != ">" && c.Name != ">=" {
			continue
		}
		left, leftShifts := withFixedDays(c.Args[0])
		right, rightShifts := withFixedDays(c.Args[1])
		_, _, leftOK := logical.ColumnOffset(left)
		_, _, rightOK := logical.ColumnOffset(right)
		if !leftOK || !rightOK || leftShifts+rightShifts == 0 {
			continue
		}
		slack := table.Span{Micros: (leftShifts + rightShifts) * function.OffsetSpread(z.location)}
		if c.Name[0] == '>' {
			slack.Micros = -slack.Micros
		}
		right = &logical.Call{Place: c.Place, Name: "+", DataType: right.Type(), Args: []logical.Expr{right,
			&logical.Const{Value: table.Vector{Intervals: []table.Span{slack}}, DataType: table.Interval.Of()}}}
		predicate = logical.BoolCall(c.Place, "and", predicate, logical.BoolCall(c.Place, c.Name, left, right))
	}
	return predicate
}

// withFixedDays returns a chain of additions and subtractions with days of 24 hours, and how many of them had local days.
func withFixedDays(e logical.Expr) (_ logical.Expr, shifts int64) {
	c, ok := e.(*logical.Call)
	if !ok {
		return e, 0
	}
	fixed := logical.WithoutZone(c)
	if fixed.Name != "+" && fixed.Name != "-" {
		return e, 0
	}
	base, shifts := withFixedDays(c.Args[0])
	if fixed != c {
		shifts++
	}
	return &logical.Call{Place: c.Place, Name: fixed.Name, Args: []logical.Expr{base, fold(c.Args[1])}, DataType: c.DataType}, shifts
}
