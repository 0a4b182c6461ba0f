package optimize

import "github.com/weirflow/weir/sql/logical"

// swapOuterJoins exchanges the inputs of a left or full join whose right input is far larger, so that the hash table has
// the smaller one. The join is then partitioned, because a broadcast join cannot emit the unmatched rows of its hash table.
func swapOuterJoins(n logical.Node, o *Options) (logical.Node, error) {
	if !hasJoin(n) {
		return n, nil
	}
	s := stagesOf(n, o)
	return rewriteNodes(n, func(j *logical.Join) logical.Node {
		if !j.PadsWithNull(1) || j.Residual != nil || isCrossJoin(j.LeftKeys) || s.of(j.Right).rows < max(minReducedBuild, minReduction*s.of(j.Left).rows) {
			return j
		}
		if build, ok := j.Right.(*logical.HashBuild); ok {
			if s.occurrences[build.Number] > 1 || s.filters[build.Number] {
				return j
			}
			j.Right = build.Input
		}
		if j.Kind == logical.Left {
			return swapped(j, logical.Right)
		}
		return swapped(j, logical.Full)
	}), nil
}
