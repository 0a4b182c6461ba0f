package bind

import (
	"fmt"
	"strings"

	"github.com/weirflow/weir/sql/internal/function"
	"github.com/weirflow/weir/sql/internal/logical"
	"github.com/weirflow/weir/sql/internal/parse"
	"github.com/weirflow/weir/table"
)

// Extended is a catalog with user-defined functions.
type Extended interface {
	// Function returns the user-defined function that has a name, or nil. It takes precedence over a built-in
	// function, which must be [function.Overridable].
	Function(name string) *logical.Function
}

func (s *scope) udf(name string) *logical.Function {
	if s.p == nil {
		return nil
	}
	if c, ok := s.p.catalog.(Extended); ok {
		return c.Function(name)
	}
	return nil
}

// isAggregate reports whether a name is that of a built-in or user-defined aggregate.
func (s *scope) isAggregate(name string) bool {
	if f := s.udf(name); f != nil {
		return f.Aggregate
	}
	return function.Is(name, function.Aggregate)
}

// convertArguments casts the arguments of a call to the parameter types of f.
func convertArguments(f *logical.Function, e *parse.Call, args []logical.Expr) (err error) {
	var s function.Signature
	for _, c := range f.Args {
		s.Args = append(s.Args, c.Type)
	}
	if castsNeeded(s, args) == noMatchingOverload {
		return parse.Errorf(e.Place, e.Name, "does not accept the argument types (%s)", describeTypes(args)).
			Instead("its signature is %s%s, so add a cast", e.Name, s)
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
		return parse.Errorf(e.Place, e.Name, "receives its rows in no particular order").Instead("remove ORDER BY")
	}
	if err := convertArguments(f, e, args); err != nil {
		return err
	}
	a.Name, a.DataType, a.UDF = f.PlanName(), f.Result.Type, f
	packArguments(a, args...)
	return nil
}

// Fit projects n onto the columns of a program's record type: it matches them by name, orders them and casts them. A
// column without a name matches the only column of n.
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
			return nil, fmt.Errorf("the query has the columns %s, but a record is a single %s: select one column, or use a struct",
				strings.Join(have.Names(), ", "), c.Type)
		case at < 0:
			return nil, fmt.Errorf("the record type has a field for the column %q, but the query has %s: name a column with AS", c.Name,
				strings.Join(have.Names(), ", "))
		}
		from := all[at].Type()
		if !castsImplicitly(c.Type, from) && !(isNumber(from) && isNumber(c.Type)) && c.Type.Kind != table.Text {
			return nil, fmt.Errorf("the column %q has the type %s, but the record's field needs %s: "+
				"cast the column, or change the field's type", all[at].Name, from, c.Type)
		}
		x, err := castTo(all[at].Expr, c.Type)
		if err != nil {
			return nil, err
		}
		fitted.Items = append(fitted.Items, logical.Item{Expr: x, Name: all[at].Name})
	}
	return fitted, nil
}
