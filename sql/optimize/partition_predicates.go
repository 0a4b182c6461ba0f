package optimize

import (
	"slices"

	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/parse"
)

// pushPartitionPredicates moves predicates on partition keys, including runtime filters, below window functions. They
// remove whole partitions, and so change no other row. A window with several references keeps its input, to stay shared.
func pushPartitionPredicates(n logical.Node) logical.Node {
	occurrences := map[parse.Place]int{}
	logical.Walk(n, func(n logical.Node) {
		if at, keys := partitionOf(n); len(keys) > 0 {
			occurrences[at]++
		}
	})
	var rewrite func(f *logical.Filter) logical.Node
	rewrite = func(f *logical.Filter) logical.Node {
		at, keys := partitionOf(f.Input)
		if len(keys) == 0 || occurrences[at] > 1 || LastStage(f.Input) > 0 { // Planned joins take no further predicates.
			return f
		}
		below, above := partition(logical.Conjuncts(f.Predicate), func(e logical.Expr) bool {
			return onlyCompares(e) && !slices.ContainsFunc(logical.ColumnsOf(e), func(c int) bool { return !slices.Contains(keys, c) })
		})
		if len(below) == 0 {
			return f
		}
		return logical.WithFilter(logical.MapInputs(f.Input, func(in logical.Node) logical.Node {
			return rewriteNodes(push(in, below), rewrite)
		}), above)
	}
	return rewriteNodes(n, rewrite)
}

// partitionOf returns the position and the partition keys of a node that evaluates window functions.
func partitionOf(n logical.Node) (parse.Place, []int) {
	switch n := n.(type) {
	case *logical.Rank:
		return n.Place, n.Partition
	case *logical.Over:
		return n.Place, n.Partition
	}
	return parse.Place{}, nil
}
