package optimize

import (
	"github.com/weirflow/weir/sql/internal/logical"
	"github.com/weirflow/weir/table"
)

// EvaluateScalarSubqueries finds the queries within a plan that have one row, which is the same for all rows that it stands beside, and puts the values in their places that run gives for
// them: the conditions that compare with them can go down to the tables then. run returns nil for a query without a row, and false for one that stays as it is. The
// plan is changed.
func EvaluateScalarSubqueries(n logical.Node, run func(logical.Node) ([]*logical.Const, bool, error)) (logical.Node, error) {
	for _, in := range n.Children() {
		out, err := EvaluateScalarSubqueries(*in, run)
		if err != nil {
			return nil, err
		}
		*in = out
	}
	j, ok := n.(*logical.Join)
	if !ok || j.Kind != logical.Left || j.Residual != nil || len(j.LeftKeys) != 1 || !logical.IsConst(j.LeftKeys[0]) || !logical.IsConst(j.RightKeys[0]) || !logical.AtMostOneRow(j.Right) {
		return n, nil
	}
	values, ok, err := run(j.Right)
	if err != nil || !ok {
		return n, err
	}
	p := &logical.Project{Input: j.Left, Items: logical.Identity(j.Left.Columns())}
	for i, c := range j.Right.Columns() {
		v := &logical.Const{Place: j.Place, Value: table.NewVector(c.Type.Kind.Store(), 1), DataType: c.Type}
		if values == nil {
			v.Value.SetNull(0, 1)
		} else {
			v.Value = values[i].Value
		}
		p.Items = append(p.Items, logical.Item{Expr: v, Name: c.Name})
	}
	return p, nil
}
