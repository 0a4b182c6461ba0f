package bind

import (
	"github.com/weirflow/weir/sql/function"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/table"
)

// currentTime returns now(), cast to a type. The optimizer gives it its meaning, which depends on whether the whole
// query is bounded.
func (s *scope) currentTime(e *parse.Call, kind table.Kind) (logical.Expr, error) {
	if s.p == nil {
		return nil, parse.Errorf(e.Place, e.Name, "is not allowed here").Instead("write a constant")
	}
	return castTo(&logical.Call{Place: e.Place, Name: "now", DataType: table.Instant.Of()}, kind.Of())
}

// checkRepeatable rejects a correlated subquery whose decorrelation would evaluate a volatile call of the outer query
// twice. values computes the correlated values from the rows of the outer query, which the plan then reads a second
// time.
func checkRepeatable(values *logical.Project) error {
	call := volatileOrigin(values, logical.AllColumns(values), logical.HasUnboundedInput(values))
	if call == nil {
		return nil
	}
	return parse.Errorf(call.Place, call.Name, "is non-deterministic, and a subquery depends on its value by more than an equality").
		Instead("write the subquery as a join").WithState(parse.FeatureNotSupported)
}

// volatileOrigin returns a volatile call that selects the rows of n or computes one of the given columns, or nil.
func volatileOrigin(n logical.Node, columns []int, streaming bool) (found *logical.Call) {
	search := func(e logical.Expr, nowIsVolatile bool) {
		logical.Visit(e, func(e logical.Expr) {
			if c, ok := e.(*logical.Call); ok && len(c.Args) == 0 && logical.Volatile(c) && (nowIsVolatile || !logical.IsNow(c)) {
				found = c
			}
		})
	}
	compute := func(items []logical.Item) (inputs []int) {
		for _, c := range columns {
			if c < len(items) {
				search(items[c].Expr, streaming)
				inputs = logical.UnionOf(inputs, logical.ColumnsOf(items[c].Expr))
			}
		}
		return inputs
	}
	switch n := n.(type) {
	case *logical.Project:
		columns = compute(n.Items)
	case *logical.Aggregate:
		columns = compute(n.Keys)
	case *logical.Filter:
		search(n.Predicate, false) // A temporal filter selects the same rows wherever it is evaluated.
	}
	_, union := n.(*logical.Union)
	offset := 0
	for _, in := range n.Children() {
		if found != nil {
			break
		}
		var own []int
		width := len((*in).Columns())
		for _, c := range columns {
			if offset <= c && c < offset+width {
				own = append(own, c-offset)
			}
		}
		found = volatileOrigin(*in, own, streaming)
		if !union {
			offset += width
		}
	}
	return found
}

// strftimeCall binds strftime as to_char, and strptime as to_timestamp.
func strftimeCall(e *parse.Call, args []logical.Expr) (logical.Expr, error) {
	var format *logical.Const
	if len(args) == 2 {
		format, _ = typedAsText(args[1]).(*logical.Const)
	}
	if format == nil || format.Null() || format.DataType.Kind != table.Text {
		return nil, parse.Errorf(e.Place, e.Name, "takes a value and a constant format").Instead("write %s(value, '%%Y-%%m-%%d')", e.Name)
	}
	template, err := function.TemplateOfStrftime(format.Place, format.Value.Texts[0])
	x := args[0]
	args = []logical.Expr{x, textConstant(format.Place, template)}
	switch {
	case err != nil:
	case e.Name == "strftime":
		return overloaded(&parse.Call{Place: e.Place, Name: "to_char"}, args)
	case !isTime(x.Type()): // The reader of a file may have recognised the format.
		x, err = overloaded(&parse.Call{Place: e.Place, Name: "to_timestamp"}, args)
	}
	if err != nil || function.PatternHasZone(template) {
		return x, err
	}
	return castTo(x, table.Timestamp.Of())
}
