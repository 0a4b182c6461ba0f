package plan

import (
	"fmt"
	"strings"

	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/table"
)

// Node gives rows: one of [*Scan], [*Values], [*Filter], [*Project], [*Group], [*Join], [*Union] and [*Sort].
type Node interface {
	Columns() []table.Column
	// inputs are the nodes whose rows it reads.
	inputs() []*Node
	describe() string
}

// Scan reads a table.
type Scan struct {
	parse.Place
	Name  string
	Table Table
	// Of are the places of the columns that are read, in the table's schema.
	Of []int
	// From is how the table was named, and Was the columns that are read where the plan was saved.
	From *parse.Table
	Was  []table.Column
}

// Values are rows that stand in the query. Their expressions have no columns.
type Values struct {
	Rows [][]Expr
	Of   []table.Column
}

// Filter gives the rows for which the condition is true.
type Filter struct {
	Input Node
	If    Expr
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

// Group gives a row for each group of rows with equal keys: the keys, and then the aggregates. Without keys there is one group, also of no
// rows.
type Group struct {
	parse.Place
	Input      Node
	Keys       []Item
	Aggregates []*Aggregate
}

// Join gives the pairs of rows whose keys are equal, with the columns of both.
type Join struct {
	parse.Place
	Kind        JoinKind
	Left, Right Node
	// LeftKeys and RightKeys are compared one by one. There is one at least.
	LeftKeys, RightKeys []Expr
	// If is what partners must meet besides, over the columns of both sides; nil: nothing. Of an inner join it is a filter behind it, but for what [Near] is found in.
	If Expr
	// Now says that a left row is joined with the right ones that are there when it comes, and never again.
	Now bool
}

// JoinKind says what becomes of rows without a partner.
type JoinKind uint8

// The kinds of joins.
const (
	Inner JoinKind = iota
	Left           // a left row without a partner comes with NULLs
	Right
	Full
	Semi // a left row with a partner comes once, alone
	Anti // only left rows without a partner come, alone
)

var joinNames = [...]string{"inner", "left", "right", "full", "semi", "anti"}

func (k JoinKind) String() string { return joinNames[k] }

// Union gives the rows of all its inputs, which have columns of the same types.
type Union struct{ Inputs []Node }

// Sort gives rows in an order, or some of them.
type Sort struct {
	parse.Place
	Input Node
	Keys  []SortKey
	// Limit is how many rows there are at most, -1: all; Offset is how many are left out before.
	Limit, Offset int64
	// Visible is how many columns there are: those behind are only for the order.
	Visible int
}

// SortKey is a column by which rows are sorted.
type SortKey struct {
	Column                 int
	Descending, NullsFirst bool
}

// Columns are those that are read.
func (n *Scan) Columns() []table.Column {
	s := n.Table.Schema()
	out := make([]table.Column, len(n.Of))
	for i, at := range n.Of {
		out[i] = s.Columns[at]
	}
	return out
}

// Columns are those of the rows.
func (n *Values) Columns() []table.Column { return n.Of }

// Columns are those of the input.
func (n *Filter) Columns() []table.Column { return n.Input.Columns() }

func columnsOf(items []Item) []table.Column {
	out := make([]table.Column, len(items))
	for i, item := range items {
		out[i] = table.Column{Name: item.Name, Type: item.Type(), Optional: mayBeNull(item.Expr)}
	}
	return out
}

// Columns are the items.
func (n *Project) Columns() []table.Column { return columnsOf(n.Items) }

// Columns are keys and aggregates.
func (n *Group) Columns() []table.Column {
	out := columnsOf(n.Keys)
	for _, a := range n.Aggregates {
		out = append(out, table.Column{Name: a.Name, Type: a.Of, Optional: a.Name != "count"})
	}
	return out
}

// Columns are those of both sides.
func (n *Join) Columns() []table.Column {
	left := optional(n.Left.Columns(), n.Kind == Right || n.Kind == Full)
	if n.Kind == Semi || n.Kind == Anti {
		return left
	}
	return append(left, optional(n.Right.Columns(), n.Kind == Left || n.Kind == Full)...)
}

func optional(columns []table.Column, is bool) []table.Column {
	out := append([]table.Column(nil), columns...)
	for i := range out {
		out[i].Optional = out[i].Optional || is
	}
	return out
}

// Columns are those of the first input.
func (n *Union) Columns() []table.Column {
	out := append([]table.Column(nil), n.Inputs[0].Columns()...)
	for _, in := range n.Inputs[1:] {
		for i, c := range in.Columns() {
			out[i].Optional = out[i].Optional || c.Optional
		}
	}
	return out
}

// Columns are the visible ones.
func (n *Sort) Columns() []table.Column { return n.Input.Columns()[:n.Visible] }

func (*Scan) inputs() []*Node      { return nil }
func (*Values) inputs() []*Node    { return nil }
func (n *Filter) inputs() []*Node  { return []*Node{&n.Input} }
func (n *Project) inputs() []*Node { return []*Node{&n.Input} }
func (n *Group) inputs() []*Node   { return []*Node{&n.Input} }
func (n *Join) inputs() []*Node    { return []*Node{&n.Left, &n.Right} }
func (n *Sort) inputs() []*Node    { return []*Node{&n.Input} }
func (n *Union) inputs() []*Node {
	out := make([]*Node, len(n.Inputs))
	for i := range n.Inputs {
		out[i] = &n.Inputs[i]
	}
	return out
}

func names(columns []table.Column) string {
	var all []string
	for _, c := range columns {
		all = append(all, c.Name)
	}
	return strings.Join(all, ", ")
}

func exprs[E fmt.Stringer](all []E) string {
	out := make([]string, len(all))
	for i, e := range all {
		out[i] = e.String()
	}
	return strings.Join(out, ", ")
}

// String is the expression, with its name where that is another one.
func (i Item) String() string {
	if c, ok := i.Expr.(*Column); ok && c.Name == i.Name {
		return c.String()
	}
	return i.Expr.String() + " as " + i.Name
}

func (n *Scan) describe() string    { return "scan " + n.Name + ": " + names(n.Columns()) }
func (n *Values) describe() string  { return fmt.Sprintf("values: %d rows", len(n.Rows)) }
func (n *Filter) describe() string  { return "filter: " + n.If.String() }
func (n *Project) describe() string { return "select: " + exprs(n.Items) }
func (n *Union) describe() string   { return "union" }

func (n *Group) describe() string {
	if len(n.Keys) == 0 {
		return "group: " + exprs(n.Aggregates)
	}
	return strings.TrimSpace("group by " + exprs(n.Keys) + ": " + exprs(n.Aggregates))
}

func (n *Join) describe() string {
	var on []string
	for i := range n.LeftKeys {
		on = append(on, n.LeftKeys[i].String()+" = "+n.RightKeys[i].String())
	}
	s := n.Kind.String() + " join on " + strings.Join(on, ", ")
	if n.If != nil {
		s += " if " + n.If.String()
	}
	if n.Now {
		s += " as of now"
	}
	return s
}

func (n *Sort) describe() string {
	s := "sort" + sortedBy(n.Keys, n.Input.Columns())
	if len(n.Keys) == 0 {
		s = "take"
	}
	if n.Limit >= 0 {
		s += fmt.Sprintf(" limit %d", n.Limit)
	}
	if n.Offset > 0 {
		s += fmt.Sprintf(" offset %d", n.Offset)
	}
	return s
}

func sortedBy(keys []SortKey, columns []table.Column) string {
	s := ""
	for i, k := range keys {
		if i == 0 {
			s = " by"
		} else {
			s += ","
		}
		s += fmt.Sprintf(" %s#%d", columns[k.Column].Name, k.Column)
		if k.Descending {
			s += " desc"
		}
		if k.NullsFirst != k.Descending {
			s += map[bool]string{true: " nulls first", false: " nulls last"}[k.NullsFirst]
		}
	}
	return s
}

// Explain shows a node and what it reads, each in a line.
func Explain(n Node) string {
	var b strings.Builder
	var show func(n Node, depth int)
	show = func(n Node, depth int) {
		b.WriteString(strings.Repeat("  ", depth) + n.describe() + "\n")
		for _, in := range n.inputs() {
			show(*in, depth+1)
		}
	}
	show(n, 0)
	return b.String()
}
