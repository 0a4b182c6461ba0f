package optimize

import (
	"slices"

	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/table"
)

// limitExists lets the scan of an uncorrelated EXISTS stop at its first row. Such a subquery is a semi or anti join without
// a condition, or a count that is only compared with zero.
func limitExists(n logical.Node) logical.Node {
	if LastStage(n) == 0 {
		return n
	}
	otherUses := map[int]int{} // of each stage
	eachExpr(n, func(e logical.Expr) {
		logical.Visit(e, func(e logical.Expr) {
			if c, ok := e.(*logical.Call); ok {
				otherUses[c.Build]++
				otherUses[comparedWithZero(c)]--
			}
		})
	})
	for _, j := range nodesOf[*logical.Join](n) {
		tests := (j.Kind == logical.Semi || j.Kind == logical.Anti) && j.Residual == nil
		if build, ok := j.Right.(*logical.HashBuild); ok && !tests {
			otherUses[build.Number]++
		}
	}
	for _, build := range nodesOf[*logical.HashBuild](n) {
		if scan, ok := belowProjections(testedRows(build)).(*logical.Scan); ok && !build.KeysOnly && otherUses[build.Number] == 0 {
			scan.Limit = 1
		}
	}
	return n
}

// comparedWithZero returns the stage of the subquery in "subquery > 0", and 0 for any other call.
func comparedWithZero(c *logical.Call) int {
	if c.Name != ">" {
		return 0
	}
	if value, ok := c.Args[0].(*logical.Call); ok && sameExpr(c.Args[1], logical.Bigint(c.Place, 0)) {
		return value.Build
	}
	return 0
}

// testedRows returns the node whose rows a stage only counts, or stores under a constant key. Otherwise it returns nil.
func testedRows(build *logical.HashBuild) logical.Node {
	p, ok := build.Input.(*logical.Project)
	if !ok {
		return nil
	}
	if len(build.Key) > 0 && !slices.ContainsFunc(p.Items, func(i logical.Item) bool { return !logical.IsConst(i.Expr) }) {
		return p
	}
	count := &logical.AggregateCall{Name: "count", DataType: table.Int64.Of()}
	if a, ok := p.Input.(*logical.Aggregate); ok && len(build.Key)+len(a.Keys) == 0 && selectsColumns(p) && len(a.Aggregates) == 1 &&
		sameCall(a.Aggregates[0], count) {
		return a.Input
	}
	return nil
}

func belowProjections(n logical.Node) logical.Node {
	if p, ok := n.(*logical.Project); ok {
		return belowProjections(p.Input)
	}
	return n
}
