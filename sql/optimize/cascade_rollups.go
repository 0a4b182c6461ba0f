package optimize

import (
	"slices"

	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/table"
)

// cascadeRollup computes each level of a pre-aggregated ROLLUP from the level before it, which usually has far fewer groups
// than the finest. Each level has two consumers, and the physical plan evaluates it once. No later rule may make the two differ.
//
// The last two levels keep their Expand, because an aggregation without keys would make the union rebalance its rows.
func cascadeRollup(a *logical.Aggregate, sets *logical.Expand) logical.Node {
	keys := len(sets.Keys)
	level := &logical.Project{Input: sets.Input, Items: slices.Clone(sets.Keys)} // It has all keys, and then the aggregates.
	for _, call := range a.Aggregates {
		level.Items = append(level.Items, logical.Item{Expr: call.Arg, Name: call.Name})
	}
	all := &logical.Union{}
	last := len(sets.Sets) - 2
	for i, set := range sets.Sets[:last] {
		if i > 0 {
			level = coarserLevel(a, level, set)
		}
		number := logical.Expr(logical.Integer(a.Place, int64(i)))
		all.Inputs = append(all.Inputs, projectAs(level.Input, slices.Insert(exprsOf(level.Items), keys, number), a.Columns()))
	}
	expand := &logical.Expand{Place: sets.Place, Input: level, Keys: logical.Identity(level.Columns())[:keys], Sets: sets.Sets[last:]}
	results := mergeLevel(a, expand, logical.Identity(expand.Columns())[len(level.Items):][:keys+1])
	values := references(results)
	values[keys] = &logical.Call{Name: "+", Args: []logical.Expr{values[keys], logical.Integer(a.Place, int64(last))}, DataType: table.Int32.Of()}
	all.Inputs = append(all.Inputs, projectAs(results, values, a.Columns()))
	return all
}

// cascadeRollups applies cascadeRollup to the rollups with many groups.
func cascadeRollups(n logical.Node) logical.Node {
	if len(nodesOf[*logical.Expand](n)) == 0 {
		return n
	}
	s := newEstimator(n)
	return rewriteNodes(n, func(a *logical.Aggregate) logical.Node {
		if sets, ok := a.Input.(*logical.Expand); ok && s.of(sets.Input).rows >= manyRows && canCascade(a, sets) {
			return cascadeRollup(a, sets)
		}
		return a
	})
}

// maxCascadedNodes bounds the copies of a rollup's input that planning must recognise as equal.
const maxCascadedNodes = 500

// canCascade reports whether each grouping set is part of the one before it, and the input is the result of the first.
func canCascade(a *logical.Aggregate, sets *logical.Expand) bool {
	keys := len(sets.Keys)
	if len(sets.Sets) < 3 || len(logical.UnionOf(sets.Sets[0], nil)) < keys || !isAggregation(sets.Input) ||
		len(sets.Sets)*len(nodesOf[logical.Node](sets)) > maxCascadedNodes || len(nodesOf[*logical.TableLookup](sets)) > 0 {
		return false
	}
	for i, set := range sets.Sets[1:] {
		if len(sets.Sets[i]) == 0 || slices.ContainsFunc(set, func(k int) bool { return !slices.Contains(sets.Sets[i], k) }) {
			return false
		}
	}
	width := len(sets.Input.Columns())
	for _, call := range a.Aggregates { // It must return a single value as it is.
		c, plain := call.Arg.(*logical.Column)
		if !plain || c.Index >= width || !c.DataType.Equal(call.DataType) || call.Filter != nil || call.Name == "count" || len(resultParts(call)) != 1 {
			return false
		}
	}
	return slices.EqualFunc(exprsOf(a.Keys), references(sets)[width:][:keys+1], sameExpr) && isUnique(sets.Input, exprsOf(sets.Keys))
}

// coarserLevel groups a level by some of its keys. The others become NULL.
func coarserLevel(a *logical.Aggregate, level *logical.Project, set []int) *logical.Project {
	columns := logical.Identity(level.Columns())
	var keys []logical.Item
	for _, k := range set {
		keys = append(keys, columns[k])
	}
	at := compacted(slices.Concat(set, logical.AllColumns(level)[len(a.Keys)-1:]))
	return projectColumns(mergeLevel(a, level, keys), at, level.Columns()).(*logical.Project)
}

// mergeLevel applies the calls of a rollup to an input that begins with the columns of a level.
func mergeLevel(a *logical.Aggregate, input logical.Node, keys []logical.Item) *logical.Aggregate {
	out := &logical.Aggregate{Place: a.Place, Input: input, Keys: keys}
	results := references(input)[len(a.Keys)-1:]
	for i, call := range a.Aggregates {
		out.Aggregates = append(out.Aggregates, mergingCall(call, results[i]))
	}
	return out
}
