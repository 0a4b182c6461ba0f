package optimize

import "github.com/weirflow/weir/sql/logical"

// addNullSafeKeys makes hash keys of the IS NOT DISTINCT FROM conditions of the joins of a bounded query, which would
// otherwise compare all pairs of rows.
func addNullSafeKeys(n logical.Node) logical.Node {
	return rewriteJoinConditions(n, func(j *logical.Join, conditions []logical.Expr) (rest []logical.Expr) {
		for _, e := range conditions {
			c, ok := e.(*logical.Call)
			if !ok || c.Name != "is not distinct from" {
				rest = append(rest, e)
				continue
			}
			// A key is evaluated for all rows, so an operand that may fail must not have been guarded by another condition.
			left, right, _, ok := j.Operands(c)
			if !ok || len(rest) > 0 && (!onlyCompares(left) || !onlyCompares(right)) {
				rest = append(rest, e)
				continue
			}
			if len(j.LeftKeys) == 1 && equalConstants(j.LeftKeys[0], j.RightKeys[0]) {
				j.LeftKeys, j.RightKeys = nil, nil
			}
			j.AddNullSafeKey(left, right)
		}
		return rest
	})
}
