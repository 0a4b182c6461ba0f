package optimize

import (
	"slices"

	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/table"
)

// joinFunction evaluates an uncorrelated table function once and joins its rows, if a filter equates them with the rows
// for each of which it would be evaluated.
func joinFunction(f *logical.Filter) logical.Node {
	input := f.Input
	predicate := f.Predicate
	if p, ok := input.(*logical.Project); ok && selectsColumns(p) {
		input = p.Input
		predicate = logical.Substitute(predicate, p.Items)
	}
	set, ok := input.(*logical.ProjectSet)
	if !ok || logical.AtMostOneRow(set.Input) || slices.ContainsFunc(set.Functions, dependsOnRow) {
		return f
	}
	once := *set
	once.Input = &logical.Values{Rows: [][]logical.Expr{{}}}
	j := &logical.Join{Place: set.Place, Left: set.Input, Right: &once}
	rest := addEqualityKeys(j, logical.Conjuncts(predicate))
	if len(j.LeftKeys) == 0 {
		return f
	}
	joined := push(j, rest)
	if p, ok := f.Input.(*logical.Project); ok {
		return &logical.Project{Input: joined, Items: p.Items}
	}
	return joined
}

func dependsOnRow(f *logical.TableFunction) bool {
	return len(logical.ColumnsUsed(f.Args...)) > 0 || slices.ContainsFunc(f.Args, callsUDF)
}

// addEqualityKeys makes keys of the equalities between the inputs of a join, and returns the other conditions.
func addEqualityKeys(j *logical.Join, conditions []logical.Expr) (rest []logical.Expr) {
	for i, e := range conditions {
		if c, ok := e.(*logical.Call); ok && c.Name == "=" {
			// A key is evaluated for all rows, so an operand that may fail must not have been guarded by another condition.
			left, right, _, ok := j.Operands(c)
			if ok && (i == 0 || isSafeKey(left) && isSafeKey(right)) {
				j.LeftKeys = append(j.LeftKeys, left)
				j.RightKeys = append(j.RightKeys, right)
				continue
			}
		}
		rest = append(rest, e)
	}
	return rest
}

// isSafeKey reports whether an operand cannot fail. It may be an integer that the comparison has widened.
func isSafeKey(e logical.Expr) bool {
	if c, ok := e.(*logical.Call); ok && c.Name == "cast" && c.DataType.Kind == table.Int64 && isInteger(c.Args[0].Type()) {
		e = c.Args[0]
	}
	return onlyCompares(e)
}
