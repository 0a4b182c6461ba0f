package optimize

import (
	"slices"

	"github.com/weirflow/weir/sql/logical"
)

// addRangeJoins moves inequalities from the filter above a bounded inner join into its residual predicate. The join then
// finds the matches of a row in a sorted index, instead of producing all pairs that have the same key.
//
// A single inequality is moved only if the join has no key, because it leaves half of the pairs on average.
func addRangeJoins(n logical.Node) logical.Node {
	return rewriteJoinConditions(n, func(j *logical.Join, conditions []logical.Expr) []logical.Expr {
		if j.Kind != logical.Inner || j.Residual != nil {
			return conditions
		}
		var moved, rest []logical.Expr
		inequalities := 0
		for i, e := range conditions {
			q, ok := j.InequalityOf(e)
			switch {
			case !ok:
				rest = append(rest, e)
				continue
			case onlyCompares(q.Left) && onlyCompares(q.Right):
			case slices.ContainsFunc(rest, func(e logical.Expr) bool { return logical.Volatile(e) || len(logical.BuildsOf(e)) > 0 }):
				rest = append(rest, e)
				continue
			default: // The earlier conditions may guard it against an error.
				moved, rest = slices.Clone(conditions[:i]), nil
			}
			moved = append(moved, e)
			inequalities++
		}
		if inequalities == 0 || inequalities == 1 && !isCrossJoin(j.LeftKeys) {
			return conditions
		}
		j.Residual = logical.And(moved)
		return rest
	})
}
