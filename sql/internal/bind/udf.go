package bind

import (
	"fmt"
	"strings"

	"github.com/weirflow/weir/sql/internal/function"
	"github.com/weirflow/weir/sql/internal/logical"
	"github.com/weirflow/weir/sql/internal/parse"
	"github.com/weirflow/weir/table"
)

// Extended is a catalog with functions of a program.
type Extended interface {
	// Function is the one of a name, nil where there is none. None has a name of [Functions].
	Function(name string) *logical.Function
}

func (s *scope) user(name string) *logical.Function {
	if s.p == nil {
		return nil
	}
	if c, ok := s.p.catalog.(Extended); ok {
		return c.Function(name)
	}
	return nil
}

// aggregates reports whether a name is that of an aggregate.
func (s *scope) aggregates(name string) bool {
	f := s.user(name)
	return function.Is(name, function.Aggregate) || f != nil && f.Aggregate
}

// convertArguments converts the arguments of a call.
func convertArguments(f *logical.Function, e *parse.Call, args []logical.Expr) (err error) {
	var s function.Signature
	for _, c := range f.Args {
		s.Args = append(s.Args, c.Type)
	}
	if castsNeeded(s, args) == noFit {
		return parse.Errorf(e.Place, e.Name, "does not take (%s)", typesOf(args)).Instead("there is %s%s; cast what has another type", e.Name, s)
	}
	for i := 0; i < len(args) && err == nil; i++ {
		args[i], err = convert(args[i], s.Args[i])
	}
	return err
}

func callUDF(f *logical.Function, e *parse.Call, args []logical.Expr) (logical.Expr, error) {
	if err := convertArguments(f, e, args); err != nil {
		return nil, err
	}
	return &logical.Call{Place: e.Place, Name: f.PlanName(), Args: args, DataType: f.Result.Type, UDF: f}, nil
}

func bindUDAF(f *logical.Function, a *logical.AggregateCall, e *parse.Call, args []logical.Expr) error {
	if e.OrderBy != nil || e.Within != nil {
		return parse.Errorf(e.Place, e.Name, "gets its rows in any order").Instead("leave out ORDER BY")
	}
	if err := convertArguments(f, e, args); err != nil {
		return err
	}
	a.Name, a.DataType, a.UDF = f.PlanName(), f.Result.Type, f
	packArguments(a, args...)
	return nil
}

// Fit gives the rows of a node the columns of a program's records: those of the same names, in this order, with these types. A column without a name
// is the only one of the node.
func Fit(n logical.Node, to []table.Column) (logical.Node, error) {
	have := table.Schema{Columns: n.Columns()}
	all, fitted := logical.Identity(have.Columns), &logical.Project{Input: n}
	for _, c := range to {
		at := have.Find(c.Name)
		if c.Name == "" && len(all) == 1 {
			at = 0
		}
		switch {
		case at < 0 && c.Name == "":
			return nil, fmt.Errorf("the query has the columns %s, and a record is one %s: select one column, or take a struct", strings.Join(have.Names(), ", "), c.Type)
		case at < 0:
			return nil, fmt.Errorf("the records have a field for the column %q, and the query has %s: name one by AS", c.Name, strings.Join(have.Names(), ", "))
		}
		from := all[at].Type()
		if !takes(c.Type, from) && !(isNumber(from) && isNumber(c.Type)) && c.Type.Kind != table.Text {
			return nil, fmt.Errorf("the column %q is a %s, and the records want a %s: cast it, or change the field's type", all[at].Name, from, c.Type)
		}
		x, err := as(all[at].Expr, c.Type)
		if err != nil {
			return nil, err
		}
		fitted.Items = append(fitted.Items, logical.Item{Expr: x, Name: all[at].Name})
	}
	return fitted, nil
}
