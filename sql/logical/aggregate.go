package logical

import (
	"fmt"

	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/table"
)

// AggregateCall is a call of an aggregate function.
type AggregateCall struct {
	parse.Place
	// Name is the function's name in the registry, never an alias.
	Name string
	// Arg is nil for count(*). An aggregate that needs several values of each row, or an order, has them in one call of
	// pack, and their types in ArgTypes.
	Arg      Expr
	ArgTypes []table.Type
	Distinct bool
	Filter   Expr // nil if all rows count
	// OrderBy is the order of the rows. Its columns are positions in the packed argument.
	OrderBy []SortKey
	// DirectArg is the separator of string_agg, or the fraction of a percentile. The avg of intervals has true if it divides
	// as revision 1 of the SQL semantics does.
	DirectArg *Const
	DataType  table.Type
	// UDF is set for a user-defined aggregate.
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

// Aggregate produces one row for each group of rows with equal keys: the keys, followed by the aggregates. Without keys
// it produces exactly one row, even if its input has none.
type Aggregate struct {
	parse.Place
	Input      Node
	Keys       []Item
	Aggregates []*AggregateCall
	// WindowKeys are the keys on which the groups of a stream close: see [ChooseEmitModes].
	WindowKeys []WatermarkKey
	// InitialRow makes a global aggregate of a stream emit its row over no input when the job starts.
	InitialRow bool
	TTL        TTLHint
}

// Columns returns the keys, followed by the aggregates.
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
