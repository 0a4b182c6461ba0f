package logical

import (
	"fmt"

	"github.com/weirflow/weir/sql/internal/parse"
	"github.com/weirflow/weir/table"
)

// AggregateCall is computed of the rows of a group.
type AggregateCall struct {
	parse.Place
	// Name is one of those that aggregates has, but that several names may mean one.
	Name string
	// Arg is nil for count(*). Those that need several values of a row, or an order, have them as one, of the function pack, and their types in Parts.
	Arg      Expr
	ArgTypes []table.Type
	Distinct bool
	Filter   Expr // nil: all rows
	// OrderBy are the order of the rows, by what is packed.
	OrderBy []SortKey
	// DirectArg is what stands between texts, or the fraction of a percentile.
	DirectArg *Const
	DataType  table.Type
	// UDF is set where it is an aggregate of the program.
	UDF *Function
}

func (a *AggregateCall) String() string {
	arg, filter := "*", ""
	if a.Arg != nil {
		arg = a.Arg.String()
	}
	if c, ok := a.Arg.(*Call); ok && c.Name == "pack" {
		arg = List(c.Args)
	}
	if a.Distinct {
		arg = "distinct " + arg
	}
	if a.DirectArg != nil {
		arg += ", " + a.DirectArg.String()
	}
	for i, k := range a.OrderBy {
		arg += map[bool]string{true: " order by", false: ","}[i == 0] + fmt.Sprintf(" %d", k.Column+1)
		if k.Descending {
			arg += " desc"
		}
		if k.NullsFirst != k.Descending {
			arg += map[bool]string{true: " nulls first", false: " nulls last"}[k.NullsFirst]
		}
	}
	if a.Filter != nil {
		filter = fmt.Sprintf(" filter (where %s)", a.Filter)
	}
	return a.Name + "(" + arg + ")" + filter
}

// Aggregate gives a row for each group of rows with equal keys: the keys, and then the aggregates. Without keys there is one group, also of no
// rows.
type Aggregate struct {
	parse.Place
	Input      Node
	Keys       []Item
	Aggregates []*AggregateCall
	// WindowKeys are the keys on which the groups of a stream close: see [ChooseEmitModes].
	WindowKeys []WatermarkKey
	// InitialRow makes a global aggregate of a stream emit its row over no input when the job starts.
	InitialRow bool
}

// Columns are keys and aggregates.
func (n *Aggregate) Columns() []table.Column {
	out := itemColumns(n.Keys)
	for _, a := range n.Aggregates {
		out = append(out, table.Column{Name: a.Name, Type: a.DataType, Optional: a.Name != "count"})
	}
	return out
}
func (n *Aggregate) Children() []*Node { return []*Node{&n.Input} }

// Describe implements [Node].
func (n *Aggregate) Describe() string {
	return "Aggregate" + argument("keys", List(n.Keys)) + argument("aggregates", List(n.Aggregates)) +
		closesArgument(n.WindowKeys, func(key int) string { return n.Keys[key].Expr.String() }) + flag("initial_row", n.InitialRow)
}
