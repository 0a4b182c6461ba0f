package bind

import (
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/parse"
)

// maxExprNodes exceeds the size of any expression that the longest SQL text can spell out.
const maxExprNodes = 2_000_000

// withinSize checks an expression that repeats an operand, as BETWEEN does. Nesting doubles its size at each level.
func withinSize(e logical.Expr, err error) (logical.Expr, error) {
	if err != nil {
		return nil, err
	}
	if budget := maxExprNodes; !fitsBudget(e, &budget) {
		return nil, parse.Errorf(logical.PlaceOf(e), "",
			"the expression has more than %d parts, counting an operand once for each comparison", maxExprNodes).
			Instead("compute the inner expression as a column of a subquery").WithState(parse.StatementTooComplex)
	}
	return e, nil
}

// fitsBudget subtracts the nodes of e from the budget. It stops and returns false when the budget is used up.
func fitsBudget(e logical.Expr, budget *int) bool {
	*budget--
	switch e := e.(type) {
	case *logical.Call:
		for _, a := range e.Args {
			if !fitsBudget(a, budget) {
				return false
			}
		}
	case *logical.Case:
		for _, w := range e.When {
			if !fitsBudget(w.If, budget) || !fitsBudget(w.Then, budget) {
				return false
			}
		}
		return e.Else == nil || fitsBudget(e.Else, budget)
	}
	return *budget >= 0
}
