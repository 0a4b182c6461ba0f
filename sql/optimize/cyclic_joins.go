package optimize

import (
	"slices"

	"github.com/weirflow/weir/sql/logical"
)

// extendJoinKeys makes hash keys of the equalities above a join that multiplies rows. Such equalities close a cycle in the
// join graph, of which the join order uses only a spanning tree.
func extendJoinKeys(n logical.Node, o *Options) (logical.Node, error) {
	if LastStage(n) == 0 {
		return n, nil
	}
	s := stagesOf(n, o)
	return rewriteJoinConditions(n, func(j *logical.Join, conditions []logical.Expr) []logical.Expr {
		build := s.ownBuild(j)
		if build == nil {
			return conditions
		}
		if keys, known := s.of(build).distinct(j.RightKeys); known && 2*keys > s.of(build).unfiltered {
			return conditions
		}
		key := slices.Clone(build.Key)
		_, rest := partition(conditions, func(e logical.Expr) bool {
			c, ok := equalityOfColumns(e)
			if !ok {
				return false
			}
			left, right, _, ok := j.Operands(c)
			if ok {
				j.LeftKeys = append(slices.Clip(j.LeftKeys), left)
				j.RightKeys = append(slices.Clip(j.RightKeys), right)
				key = append(key, right.(*logical.Column).Index)
			}
			return ok
		})
		if len(rest) < len(conditions) && s.filters[build.Number] { // The runtime filters need the shorter key.
			build.KeysOnly = true
			j.Right = s.add(&logical.HashBuild{Input: build, Key: key})
		} else {
			build.Key = key
		}
		return rest
	}), nil
}

// equalityOfColumns returns a predicate as a call if it equates two columns of one simple type.
func equalityOfColumns(e logical.Expr) (*logical.Call, bool) {
	c, ok := e.(*logical.Call)
	if !ok || c.Name != "=" {
		return nil, false
	}
	_, left := c.Args[0].(*logical.Column)
	_, right := c.Args[1].(*logical.Column)
	return c, left && right && identicalIfEqual(c.Args[0], c.Args[1])
}

// reduceAcrossCycles passes the predicates of a small input along the equalities that are not in the tree, as runtime filters.
func (g *joinGraph) reduceAcrossCycles(root *joinInput) {
	for _, e := range g.pending {
		c, ok := equalityOfColumns(e)
		if !ok {
			continue
		}
		for side := range 2 {
			from := g.inputs[slices.IndexFunc(g.inputs, func(in *joinInput) bool { return in.has(c.Args[side]) })]
			to := g.inputs[slices.IndexFunc(g.inputs, func(in *joinInput) bool { return in.has(c.Args[1-side]) })]
			if root.size.rows < max(manyRows, minReduction*from.size.unfiltered) || 2*from.size.selectivity() > to.size.selectivity() ||
				!isFilteredScan(from.Node) || g.bytes(from.Node) > g.broadcastBytes {
				continue
			}
			key := logical.ColumnsOf(logical.Shift(c.Args[side], -from.From))
			keys := buildSide{build: g.addBuild(&logical.HashBuild{Input: pruned(from.Node), Key: key, KeysOnly: true})}
			from.Node = keys.build
			to.Node = push(to.Node, []logical.Expr{keys.runtimeFilter([]logical.Expr{logical.Shift(c.Args[1-side], -to.From)})})
		}
	}
}
