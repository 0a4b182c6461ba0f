package optimize

import (
	"fmt"
	"strings"

	"github.com/weirflow/weir/internal/base/lazyregexp"
	"github.com/weirflow/weir/sql/logical"
)

// sharedResult wraps an aggregation that occurs several times with the same predicates, such as that of a CTE. The
// physical plan evaluates it once, unless runtime filters make the occurrences differ. No predicate is pushed through
// this node. It exists only while joins are ordered.
type sharedResult struct{ logical.Node }

// Children returns the aggregation.
func (n *sharedResult) Children() []*logical.Node { return []*logical.Node{&n.Node} }

var columnIndex = lazyregexp.New(`#\d+`)

func markSharedResults(n logical.Node) logical.Node {
	byPlace := map[string][]*logical.Node{}
	occurrences := map[string][]*logical.Node{}
	var visit func(n *logical.Node)
	visit = func(n *logical.Node) {
		for _, in := range (*n).Children() {
			visit(in)
		}
		if a, ok := (*n).(*logical.Aggregate); ok && len(a.Keys) > 0 {
			byPlace[a.Place.String()] = append(byPlace[a.Place.String()], n)
		}
	}
	visit(&n)
	for place, all := range byPlace {
		for i := 0; i < len(all) && len(all) > 1; i++ {
			signature := place + filterSignature(*all[i])
			occurrences[signature] = append(occurrences[signature], all[i])
		}
	}
	for _, all := range occurrences {
		for i := 0; i < len(all) && len(all) > 1; i++ {
			*all[i] = &sharedResult{*all[i]}
		}
	}
	return n
}

// filterSignature describes the shape and the filters of a plan, regardless of the columns that were pruned.
func filterSignature(n logical.Node) string {
	var text strings.Builder
	logical.Walk(n, func(n logical.Node) {
		switch n := n.(type) {
		case *logical.Project:
		case *logical.Filter:
			fmt.Fprintln(&text, columnIndex.ReplaceAllString(n.Predicate.String(), ""))
		default:
			fmt.Fprintf(&text, "%T\n", n)
		}
	})
	return text.String()
}

func unmarkSharedResults(n logical.Node) logical.Node {
	for _, in := range n.Children() {
		*in = unmarkSharedResults(*in)
	}
	if s, ok := n.(*sharedResult); ok {
		return s.Node
	}
	return n
}

// belowFilters returns the first node that is neither a filter nor a projection.
func belowFilters(n logical.Node) logical.Node {
	switch n := n.(type) {
	case *logical.Filter:
		return belowFilters(n.Input)
	case *logical.Project:
		return belowFilters(n.Input)
	}
	return n
}

func isSharedResult(n logical.Node) bool {
	_, ok := belowFilters(n).(*sharedResult)
	return ok
}

func isAggregation(n logical.Node) bool {
	_, ok := belowFilters(n).(*logical.Aggregate)
	return ok || isSharedResult(n)
}
