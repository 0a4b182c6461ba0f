package optimize

import (
	"slices"

	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/table"
)

// shareSums derives the sums and averages of x, x + c, x - c, c - x and x * c from one sum and one count of x, if that
// leaves fewer aggregates. It also merges equal aggregates. Floating-point numbers are left alone, because they round.
func shareSums(a *logical.Aggregate) logical.Node {
	if len(a.Aggregates) < 2 {
		return a
	}
	shared := profitableSums(a.Aggregates)
	out := *a
	out.Aggregates = nil
	results := references(&out)
	for _, call := range a.Aggregates {
		if sum := shared[call]; sum != nil {
			results = append(results, sum.derive(&out))
		} else {
			results = append(results, addCall(&out, call))
		}
	}
	if len(out.Aggregates) >= len(a.Aggregates) {
		return a
	}
	return projectAs(&out, results, a.Columns())
}

// linearSum is a sum, an average or a count whose argument is a linear function of an exact number.
type linearSum struct {
	*logical.AggregateCall
	x logical.Expr
	// operation has a constant, and x as the operand with the index side. It is nil if the argument is x.
	operation *logical.Call
	side      int
}

// profitableSums returns the calls that are cheaper to derive than to compute.
func profitableSums(calls []*logical.AggregateCall) map[*logical.AggregateCall]*linearSum {
	var families [][]*linearSum
	for _, call := range calls {
		s := linearSumOf(call)
		if s == nil {
			continue
		}
		i := slices.IndexFunc(families, func(f []*linearSum) bool { return sameExpr(f[0].x, s.x) && sameExpr(f[0].Filter, s.Filter) })
		if i < 0 {
			families = append(families, []*linearSum{s})
		} else {
			families[i] = append(families[i], s)
		}
	}
	shared := map[*logical.AggregateCall]*linearSum{}
	for _, family := range families {
		var trial logical.Aggregate
		for _, s := range family {
			s.derive(&trial)
		}
		if len(trial.Aggregates) < len(family) {
			for _, s := range family {
				shared[s.AggregateCall] = s
			}
		}
	}
	return shared
}

// linearSumOf returns nil if a call is not a linear sum.
func linearSumOf(call *logical.AggregateCall) *linearSum {
	exact := func(t table.Type) bool { return isInteger(t) || t.Kind == table.Decimal }
	if call.Arg == nil || call.Distinct || call.UDF != nil || !exact(call.Arg.Type()) || !exact(call.DataType) ||
		call.Name != "sum" && call.Name != "avg" && call.Name != "count" {
		return nil
	}
	s := &linearSum{AggregateCall: call, x: withoutWidening(call.Arg)}
	c, ok := s.x.(*logical.Call)
	if !ok || call.Name == "count" || c.UDF != nil || len(c.Args) != 2 || c.Name != "+" && c.Name != "-" && c.Name != "*" {
		return s
	}
	if whole, fraction := digitsOf(c); c.DataType.Kind == table.Decimal && whole+fraction > maxSummedDigits {
		return s // The sum might be rounded.
	}
	for side, operand := range c.Args {
		if constant, ok := c.Args[1-side].(*logical.Const); ok && !constant.Null() && exact(constant.DataType) && exact(operand.Type()) {
			return &linearSum{AggregateCall: call, x: withoutWidening(operand), operation: c, side: side}
		}
	}
	return s
}

// part returns an aggregate of x in an aggregation.
func (s *linearSum) part(in *logical.Aggregate, name string, t table.Type) logical.Expr {
	return addCall(in, &logical.AggregateCall{Place: s.Place, Name: name, Arg: s.x, Filter: s.Filter, DataType: t})
}

// derive adds to an aggregation what the call needs, and returns the call's result.
func (s *linearSum) derive(in *logical.Aggregate) logical.Expr {
	if s.Name == "count" {
		return s.part(in, "count", s.DataType)
	}
	result := s.part(in, "sum", table.Decimal.Of())
	if s.operation != nil {
		operands := slices.Clone(s.operation.Args)
		operands[s.side] = result
		if s.operation.Name != "*" {
			operands[1-s.side] = numericCall(s.Place, "*", operands[1-s.side], s.part(in, "count", table.Int64.Of()))
		}
		result = numericCall(s.Place, s.operation.Name, operands[0], operands[1])
	}
	if s.Name == "avg" {
		result = numericCall(s.Place, "/", result, s.part(in, "count", table.Int64.Of()))
	}
	return s.checked(in, castToKind(s.Place, result, s.DataType))
}

// checked makes a result fail if the operation overflows for some row. The operation is monotonic, so it then overflows
// for the minimum or the maximum of x.
func (s *linearSum) checked(in *logical.Aggregate, result logical.Expr) logical.Expr {
	if s.operation == nil {
		return result
	}
	if whole, _ := digitsOf(s.operation); whole <= maxSummedDigits {
		return result
	}
	checks := &logical.Case{Place: s.Place, Else: result, DataType: s.DataType}
	for _, name := range []string{"min", "max"} {
		c := *s.operation
		c.Args = slices.Clone(c.Args)
		c.Args[s.side] = castToKind(c.Place, s.part(in, name, s.x.Type()), c.Args[s.side].Type())
		checks.When = append(checks.When, logical.When{If: logical.BoolCall(c.Place, "is null", &c), Then: logical.NullOf(s.DataType)})
	}
	return checks
}
