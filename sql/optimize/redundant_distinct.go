package optimize

import (
	"slices"

	"github.com/weirflow/weir/sql/logical"
)

// removeRedundantDistinct removes a DISTINCT whose input has no duplicates, or whose consumer ignores them, as in a chain
// of UNIONs.
func removeRedundantDistinct(n logical.Node) logical.Node {
	return unmarkSharedResults(rewriteNodes(markSharedResults(n), func(a *logical.Aggregate) logical.Node {
		if isDistinct(a) && isUnique(a.Input, exprsOf(a.Keys)) {
			return &logical.Project{Input: a.Input, Items: a.Keys}
		}
		if ignoresDuplicates(a) {
			a.Input = withDuplicates(a.Input)
		}
		return a
	}))
}

func isDistinct(a *logical.Aggregate) bool { return len(a.Keys) > 0 && len(a.Aggregates) == 0 }

// ignoresDuplicates reports whether an aggregation computes nothing for each row, and depends only on the set of its rows.
func ignoresDuplicates(a *logical.Aggregate) bool {
	return selectsColumns(&logical.Project{Items: a.Keys}) && !slices.ContainsFunc(a.Aggregates, func(call *logical.AggregateCall) bool {
		_, plain := call.Arg.(*logical.Column)
		return !plain || call.UDF != nil || call.Filter != nil || !call.Distinct && call.Name != "min" && call.Name != "max"
	})
}

// withDuplicates returns a node with the same set of rows as n.
func withDuplicates(n logical.Node) logical.Node {
	switch n := n.(type) {
	case *logical.Union:
		return logical.MapInputs(n, withDuplicates)
	case *logical.Project:
		if selectsColumns(n) {
			return logical.MapInputs(n, withDuplicates)
		}
	case *logical.Aggregate:
		if isDistinct(n) {
			return &logical.Project{Input: n.Input, Items: n.Keys}
		}
	}
	return n
}
