package bind

import (
	"fmt"

	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/table"
)

func (p *binder) values(v *parse.Values) (logical.Node, error) {
	n := &logical.Values{}
	s := p.open(&scope{clause: "VALUES"})
	theirs := false
	for _, row := range v.Rows {
		out, err := s.bindAll(row)
		if err != nil {
			return nil, err
		}
		if len(n.Rows) > 0 && len(out) != len(n.Rows[0]) {
			return nil, parse.Errorf(logical.PlaceOf(out[0]), "", "this row has %d values, but the first row has %d", len(out),
				len(n.Rows[0])).WithState(parse.SyntaxError)
		}
		for _, e := range out {
			theirs = theirs || containsExpr[*correlated](e)
		}
		n.Rows = append(n.Rows, out)
	}
	for i := range n.Rows[0] {
		column := make([]*logical.Expr, len(n.Rows))
		null := false
		for j, row := range n.Rows {
			column[j] = &row[i]
		}
		t, err := p.castToCommonType("VALUES", column)
		if err != nil {
			return nil, err
		}
		for _, e := range column {
			null = null || logical.Nullable(*e)
		}
		n.Schema = append(n.Schema, table.Column{Name: fmt.Sprintf("column%d", i+1), Type: t, Optional: null})
	}
	if !theirs {
		return n, nil
	}
	// Each row with a subquery or a correlated reference becomes a projection of a row without columns.
	u := &logical.Union{}
	for _, row := range n.Rows {
		one := &logical.Project{Input: &logical.Values{Rows: [][]logical.Expr{{}}}}
		for i, e := range row {
			one.Items = append(one.Items, logical.Item{Expr: e, Name: n.Schema[i].Name})
		}
		u.Inputs = append(u.Inputs, one)
	}
	return u, nil
}

func (p *binder) setOperation(c *parse.Combined) (logical.Node, error) {
	if c.Kind == "union" && (p.inDatabase() || chainLength(c) > maxNestedUnions) {
		return p.flatUnion(c)
	}
	var inputs []logical.Node
	for _, b := range []parse.Body{c.Left, c.Right} {
		n, hidden, err := p.body(b, nil)
		if err != nil {
			return nil, err
		}
		inputs = append(inputs, hidden.without(n))
	}
	left, right := inputs[0].Columns(), inputs[1].Columns()
	p.typeLiterals(inputs[0], left, right)
	p.typeLiterals(inputs[1], right, left)
	if len(left) != len(right) {
		return nil, parse.Errorf(c.Place, c.Kind, "combines queries with %d and %d columns", len(left), len(right)).
			Instead("select the same number of columns in both").WithState(parse.SyntaxError)
	}
	sides := [2]*logical.Project{{Input: inputs[0]}, {Input: inputs[1]}}
	for i := range left {
		t, ok := p.resultType(left[i].Type, right[i].Type)
		if !ok {
			return nil, parse.Errorf(c.Place, c.Kind, "has the type %s in column %d on the left, but %s on the right", left[i].Type, i+1,
				right[i].Type).Instead("cast one of them").WithState(parse.DatatypeMismatch)
		}
		for side, from := range []table.Column{left[i], right[i]} {
			x, err := castTo(&logical.Column{Place: c.Place, Index: i, Name: from.Name, DataType: from.Type, Optional: from.Optional}, t)
			if err == nil {
				x, err = reshape(c.Place, x, t)
			}
			if err != nil {
				return nil, err
			}
			sides[side].Items = append(sides[side].Items, logical.Item{Expr: x, Name: left[i].Name})
		}
	}
	switch {
	case c.Kind != "union":
		return intersectOrExcept(c, sides)
	case c.All:
		return &logical.Union{Inputs: []logical.Node{sides[0], sides[1]}}, nil
	}
	return distinct(c.Place, &logical.Union{Inputs: []logical.Node{sides[0], sides[1]}})
}

// typeLiterals gives the untyped literals that a query selects the types of the other query's columns.
func (p *binder) typeLiterals(n logical.Node, own, other []table.Column) {
	project, ok := n.(*logical.Project)
	if !ok || len(own) != len(other) {
		return
	}
	for i := range own {
		if c, ok := project.Items[i].Expr.(*logical.Const); ok && c.Untyped && own[i].Type.Kind == table.Text {
			bare := *c
			bare.DataType = (table.Type{})
			if c.Null() {
				bare.Value = table.NewVector(table.InTexts, 1)
				bare.Value.SetNull(0, 1)
			}
			if x, err := castTo(&bare, p.typeBeside(&bare, other[i].Type)); err == nil {
				project.Items[i].Expr = x
				own[i].Type = x.Type()
			}
		}
	}
}

// intersectOrExcept binds INTERSECT and EXCEPT, which group the rows and count those of each side. With ALL, duplicates
// are numbered, and the nth on one side matches the nth on the other.
func intersectOrExcept(c *parse.Combined, sides [2]*logical.Project) (logical.Node, error) {
	width := len(sides[0].Items)
	u := &logical.Union{}
	for i, side := range sides {
		side.Items = canonicalItems(side.Items)
		var n logical.Node = side
		if c.All {
			r := &logical.Rank{Place: c.Place, Input: n, Name: "row_number"}
			for k := range width {
				r.Partition = append(r.Partition, k)
			}
			n = r
		}
		u.Inputs = append(u.Inputs, &logical.Project{Input: n,
			Items: append(logical.Identity(n.Columns()), logical.Item{Expr: boolean(c.Place, i == 0), Name: "left"})})
	}
	keys, err := distinct(c.Place, u)
	if err != nil {
		return nil, err
	}
	g, all := keys.(*logical.Aggregate), logical.Identity(u.Columns())
	left := all[len(all)-1].Expr
	g.Keys = all[:len(all)-1]
	mine, theirs := countOf(c.Place, nil), countOf(c.Place, nil)
	mine.Filter, theirs.Filter = left, logical.BoolCall(c.Place, "not", left)
	g.Aggregates = []*logical.AggregateCall{mine, theirs}
	counts := logical.Identity(g.Columns())[len(g.Keys):]
	op := ">"
	if c.Kind == "except" {
		op = "="
	}
	zero := logical.Bigint(c.Place, 0)
	rows := logical.WithFilter(g,
		[]logical.Expr{logical.BoolCall(c.Place, ">", counts[0].Expr, zero), logical.BoolCall(c.Place, op, counts[1].Expr, zero)})
	return &logical.Project{Input: rows, Items: logical.Identity(g.Columns())[:width]}, nil
}
