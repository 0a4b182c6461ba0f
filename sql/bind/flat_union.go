package bind

import (
	"slices"

	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/table"
)

// maxNestedUnions is the length of the longest chain of set operations that is bound as a tree of binary nodes, which is what
// the stored plans of standalone jobs have.
const maxNestedUnions = parse.MaxDepth + 1

func chainLength(c *parse.Combined) (n int) {
	for ; c != nil; c, _ = c.Left.(*parse.Combined) {
		n++
	}
	return n
}

// flatUnion binds a run of UNIONs as one node. The branches that select only constants become one VALUES list.
func (p *binder) flatUnion(c *parse.Combined) (logical.Node, error) {
	bodies, first := []parse.Body{c.Right}, c
	for first.Continues() {
		first = first.Left.(*parse.Combined)
		bodies = append(bodies, first.Right)
	}
	bodies = append(bodies, first.Left)
	slices.Reverse(bodies)
	branches := make([]*logical.Project, len(bodies))
	for i, b := range bodies {
		n, hidden, err := p.body(b, nil)
		if err != nil {
			return nil, err
		}
		n = hidden.without(n)
		if branches[i], _ = n.(*logical.Project); branches[i] == nil {
			branches[i] = &logical.Project{Input: n, Items: logical.Identity(n.Columns())}
		}
		if want, got := len(branches[0].Items), len(branches[i].Items); got != want {
			return nil, parse.Errorf(b.At(), "", "this query of a UNION has %d columns, but the first has %d", got, want).
				Instead("select the same number of columns in all").WithState(parse.SyntaxError)
		}
	}
	constants := &logical.Values{}
	for i, item := range branches[0].Items {
		column := make([]*logical.Expr, len(branches))
		for j, b := range branches {
			b.Items[i].Expr = untyped(b.Items[i].Expr)
			b.Items[i].Name = item.Name
			column[j] = &b.Items[i].Expr
		}
		t, err := p.castToCommonType("UNION", column)
		for j := 0; j < len(column) && err == nil; j++ {
			if *column[j], err = castTo(*column[j], t); err == nil {
				*column[j], err = reshape(c.Place, *column[j], t)
			}
		}
		if err != nil {
			return nil, err
		}
		constants.Schema = append(constants.Schema, table.Column{Name: item.Name, Type: t})
	}
	u := &logical.Union{}
	for _, b := range branches {
		if v, ok := b.Input.(*logical.Values); !ok || len(v.Rows) != 1 || len(v.Schema) > 0 || isCorrelated(b, p.level) {
			u.Inputs = append(u.Inputs, b)
			continue
		}
		row := make([]logical.Expr, len(b.Items))
		for i, item := range b.Items {
			row[i] = item.Expr
			constants.Schema[i].Optional = constants.Schema[i].Optional || logical.Nullable(item.Expr)
		}
		constants.Rows = append(constants.Rows, row)
	}
	var n logical.Node = u
	if u.Inputs == nil {
		n = constants
	} else if constants.Rows != nil {
		u.Inputs = append(u.Inputs, constants)
	}
	if c.All {
		return n, nil
	}
	return distinct(c.Place, n)
}

// untyped is the inverse of [typedAsText].
func untyped(e logical.Expr) logical.Expr {
	if c, ok := e.(*logical.Const); ok && c.Untyped && c.DataType.Kind == table.Text {
		return &logical.Const{Place: c.Place, Value: c.Value, DateOrder: c.DateOrder}
	}
	return e
}
