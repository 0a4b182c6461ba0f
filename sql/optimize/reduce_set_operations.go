package optimize

import (
	"cmp"
	"slices"

	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/parse"
)

// minReduction is the factor by which an input must be smaller than another for its keys to be worth collecting first.
const minReduction = 8

// reduceSetOperations gives the larger input of INTERSECT, or a larger right input of EXCEPT, a runtime filter from the
// smaller one. These operations group the union of their inputs, and keep only groups with a row of a certain input.
func reduceSetOperations(n logical.Node, o *Options) (logical.Node, error) {
	candidates := slices.DeleteFunc(nodesOf[*logical.Filter](n), func(f *logical.Filter) bool { return groupedUnion(f.Input) == nil })
	if len(candidates) == 0 {
		return n, nil
	}
	occurrences := map[parse.Place]int{}
	for _, f := range candidates {
		occurrences[f.Input.(*logical.Aggregate).Place]++
	}
	s := stagesOf(n, o)
	for _, f := range slices.Backward(candidates) {
		a := f.Input.(*logical.Aggregate)
		u := groupedUnion(a)
		small, large := &u.Inputs[0], &u.Inputs[1]
		if s.of(*small).rows > s.of(*large).rows {
			small, large = large, small
		}
		if occurrences[a.Place] > 1 || !needsOtherRows(f, a, *large) || s.of(*large).rows < max(manyRows, minReduction*s.of(*small).rows) ||
			s.bytes(*small) > float64(cmp.Or(o.BroadcastBytes, DefaultBroadcastBytes)) {
			continue
		}
		var match logical.Join
		for _, k := range a.Keys {
			match.AddNullSafeKey(k.Expr, k.Expr)
		}
		filter := []logical.Expr{s.collectKeys(small, match.LeftKeys).runtimeFilter(match.RightKeys)}
		if isFilteredScan(*large) {
			*large = push(*large, filter)
		} else {
			*large = logical.WithFilter(*large, filter)
		}
	}
	return n, nil
}

// groupedUnion returns the input of a node that groups a union of two branches by simple columns, and otherwise nil.
func groupedUnion(n logical.Node) *logical.Union {
	a, ok := n.(*logical.Aggregate)
	if !ok || len(a.Keys) == 0 || !selectsColumns(&logical.Project{Items: a.Keys}) ||
		slices.ContainsFunc(a.Keys, func(k logical.Item) bool { return !equalMeansIdentical(k.Type()) }) {
		return nil
	}
	if u, ok := a.Input.(*logical.Union); ok && len(u.Inputs) == 2 {
		return u
	}
	return nil
}

// isFilteredScan reports whether a plan only filters and projects a table, without user-defined functions.
func isFilteredScan(n logical.Node) bool {
	_, is := belowFilters(n).(*logical.Scan)
	if is {
		eachExpr(n, func(e logical.Expr) { is = is && !callsUDF(e) })
	}
	return is
}

// needsOtherRows reports whether a filter rejects the groups whose rows all come from one branch of a union.
func needsOtherRows(f *logical.Filter, a *logical.Aggregate, branch logical.Node) bool {
	p, ok := branch.(*logical.Project)
	if !ok {
		return false
	}
	results := logical.Identity(a.Columns())
	for i, call := range a.Aggregates {
		if call.Name == "count" && call.UDF == nil && call.Filter != nil && isBoolean(fold(logical.Substitute(call.Filter, p.Items)), false) {
			results[len(a.Keys)+i].Expr = logical.Bigint(call.Place, 0)
		}
	}
	return isBoolean(fold(logical.Substitute(f.Predicate, results)), false)
}
