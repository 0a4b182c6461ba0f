package optimize

import (
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/table"
)

// scalarSubqueries turns each cross join with at most one row, such as an uncorrelated scalar subquery, into a build
// stage. Its columns become values, so that predicates which compare with them can be pushed down to the scans.
func (p *joinPlanner) scalarSubqueries(n logical.Node) logical.Node {
	for _, in := range n.Children() {
		*in = p.scalarSubqueries(*in)
	}
	j, ok := n.(*logical.Join)
	if !ok || j.Kind != logical.Left && j.Kind != logical.Inner || j.Residual != nil || !logical.AtMostOneRow(j.Right) {
		return n
	}
	for i := range j.LeftKeys {
		if !equalConstants(j.LeftKeys[i], j.RightKeys[i]) {
			return n
		}
	}
	columns := j.Right.Columns()
	row := &logical.Project{Input: j.Right, Items: logical.Identity(columns)}
	mayBeEmpty := j.Kind == logical.Inner && !alwaysOneRow(j.Right)
	if mayBeEmpty {
		exists := &logical.Const{Value: table.Vector{Bools: []bool{true}}, DataType: table.Bool.Of()}
		row.Items = append(row.Items, logical.Item{Expr: exists, Name: "exists"})
	}
	input := pruned(push(row, nil))
	build := p.addBuild(&logical.HashBuild{Input: pruned(p.plan(input, logical.AllColumns(input)))})
	p.subqueries = append(p.subqueries, build)
	value := func(column int) logical.Expr {
		return &logical.Call{Place: j.Place, Name: logical.SubqueryValue, Build: build.Number,
			Args: []logical.Expr{logical.Integer(j.Place, int64(column))}, DataType: row.Items[column].Type()}
	}
	out := &logical.Project{Input: j.Left, Items: logical.Identity(j.Left.Columns())}
	if mayBeEmpty {
		out.Input = &logical.Filter{Input: j.Left, Predicate: value(len(columns))}
	}
	for i, c := range columns {
		out.Items = append(out.Items, logical.Item{Expr: value(i), Name: c.Name})
	}
	return out
}

func equalConstants(a, b logical.Expr) bool {
	c, ok := a.(*logical.Const)
	return ok && !c.Null() && logical.IsConst(b) && a.String() == b.String()
}

func alwaysOneRow(n logical.Node) bool {
	switch n := n.(type) {
	case *logical.Project:
		return alwaysOneRow(n.Input)
	case *logical.Aggregate:
		return len(n.Keys) == 0
	}
	return false
}
