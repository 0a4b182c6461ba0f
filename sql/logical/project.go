package logical

import "github.com/weirflow/weir/table"

// Filter passes the rows for which its predicate is true.
type Filter struct {
	Input     Node
	Predicate Expr
}

// Item is an expression with the name of its column.
type Item struct {
	Expr
	Name string
}

// Project computes columns.
type Project struct {
	Input Node
	Items []Item
}

// Union produces the rows of all its inputs, whose columns have the same types.
type Union struct{ Inputs []Node }

// Columns returns the input's columns.
func (n *Filter) Columns() []table.Column { return n.Input.Columns() }

func itemColumns(items []Item) []table.Column {
	out := make([]table.Column, len(items))
	for i, item := range items {
		out[i] = table.Column{Name: item.Name, Type: item.Type(), Optional: Nullable(item.Expr)}
	}
	return out
}

// Columns returns a column for each item.
func (n *Project) Columns() []table.Column { return itemColumns(n.Items) }

// Columns returns the columns of the first input, which are nullable if they are in any input.
func (n *Union) Columns() []table.Column {
	out := append([]table.Column(nil), n.Inputs[0].Columns()...)
	for _, in := range n.Inputs[1:] {
		for i, c := range in.Columns() {
			out[i].Optional = out[i].Optional || c.Optional
		}
	}
	return out
}
func (n *Filter) Children() []*Node  { return []*Node{&n.Input} }
func (n *Project) Children() []*Node { return []*Node{&n.Input} }

func (n *Union) Children() []*Node {
	out := make([]*Node, len(n.Inputs))
	for i := range n.Inputs {
		out[i] = &n.Inputs[i]
	}
	return out
}

// String returns the expression, with its alias if it has one.
func (i Item) String() string {
	if c, ok := i.Expr.(*Column); ok && c.Name == i.Name {
		return c.String()
	}
	return i.Expr.String() + " as " + DisplayName(i.Name)
}

// Describe implements [Node].
func (n *Filter) Describe() string { return "Filter [" + n.Predicate.String() + "]" }

// Describe implements [Node].
func (n *Project) Describe() string { return "Project [" + List(n.Items) + "]" }

// Describe implements [Node].
func (n *Union) Describe() string { return "Union" }

// Identity returns items that pass columns on unchanged.
func Identity(columns []table.Column) []Item {
	items := make([]Item, len(columns))
	for i, c := range columns {
		items[i] = Item{&Column{Index: i, Name: c.Name, DataType: c.Type, Optional: c.Optional}, c.Name}
	}
	return items
}

func WithFilter(n Node, conditions []Expr) Node {
	if len(conditions) == 0 {
		return n
	}
	all := conditions[0]
	for _, c := range conditions[1:] {
		all = &Call{Place: PlaceOf(c), Name: "and", Args: []Expr{all, c}, DataType: all.Type()}
	}
	return &Filter{n, all}
}
