package bind

import (
	"fmt"
	"strings"

	"github.com/weirflow/weir/sql/function"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/parse"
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

// convertArguments chooses the overload of f for a call, and casts the arguments to its parameter types.
func (s *scope) convertArguments(f *logical.Function, e *parse.Call, args []logical.Expr) (best *logical.Function, err error) {
	least := noMatchingOverload
	var known []string
	for _, overload := range append([]*logical.Function{f}, f.Overloads...) {
		var declared, accepted function.Signature
		for i, c := range overload.Args {
			declared.Args = append(declared.Args, c.Type)
			if logical.SystemTypeOf(c.Type).IsAlias() && i < len(args) && isString(args[i].Type()) {
				c.Type = table.Text.Of() // the name of the object
			}
			accepted.Args = append(accepted.Args, c.Type)
		}
		if n := castsNeeded(accepted, args); n < least {
			best = overload
			least = n
		}
		known = append(known, e.Name+declared.String())
	}
	if best == nil {
		return nil, parse.Errorf(e.Place, e.Name, "does not accept the argument types (%s)", describeTypes(args)).
			Instead("its signature is %s, so add a cast", strings.Join(known, " or ")).WithState(parse.UndefinedFunction)
	}
	for i := 0; i < len(args) && err == nil; i++ {
		if alias := logical.SystemTypeOf(best.Args[i].Type); alias.IsAlias() {
			args[i], err = s.objectID(e.Place, args[i], alias)
		} else {
			args[i], err = convert(args[i], best.Args[i].Type)
		}
	}
	return best, err
}

func checkAvailable(at parse.Place, word string, f *logical.Function) error {
	if f.Unavailable == "" {
		return nil
	}
	return parse.Errorf(at, word, "%s", f.Unavailable).Instead("use it in a query or a plain view").WithState(parse.FeatureNotSupported)
}

// checkSessionChanges rejects a function that changes the session, unless the plan only computes the rows of a VALUES list.
func checkSessionChanges(plan logical.Node) (err error) {
	var call *logical.Call
	simple := true
	logical.Walk(plan, func(n logical.Node) {
		switch n.(type) {
		case *logical.Project, *logical.Filter, *logical.Values:
		default:
			simple = false
		}
		if sort, ok := n.(*logical.Sort); ok && (sort.Limit >= 0 || sort.Offset > 0) && err == nil {
			err = checkNoSignals(sort.Input)
		}
		logical.RewriteExprs(n, func(e logical.Expr) logical.Expr {
			logical.Visit(e, func(e logical.Expr) {
				if c, ok := e.(*logical.Call); ok && c.UDF != nil && c.UDF.ChangesSession {
					call = c
				}
			})
			return e
		})
	})
	if call != nil && !simple {
		err = parse.Errorf(call.Place, call.UDF.Name, "is supported only in a SELECT without FROM, subqueries and sorting").
			Instead("call it in a statement of its own").WithState(parse.FeatureNotSupported)
	}
	return err
}

// checkNoSignals rejects the functions that cancel or terminate connections below a limit, where they would also run for the rows that
// the limit discards.
func checkNoSignals(limited logical.Node) (err error) {
	logical.Walk(limited, func(n logical.Node) {
		logical.RewriteExprs(n, func(e logical.Expr) logical.Expr {
			logical.Visit(e, func(e logical.Expr) {
				if c, ok := e.(*logical.Call); ok && c.UDF != nil && (c.UDF.Name == "pg_cancel_backend" || c.UDF.Name == "pg_terminate_backend") {
					err = parse.Errorf(c.Place, c.UDF.Name, "is not supported with LIMIT or OFFSET").
						Instead("move the limit into a subquery that selects the process IDs").WithState(parse.FeatureNotSupported)
				}
			})
			return e
		})
	})
	return err
}

func (s *scope) callUDF(f *logical.Function, e *parse.Call, args []logical.Expr) (logical.Expr, error) {
	if err := checkAvailable(e.Place, e.Name, f); err != nil {
		return nil, err
	}
	f, err := s.convertArguments(f, e, args)
	if err != nil {
		return nil, err
	}
	return &logical.Call{Place: e.Place, Name: f.PlanName(), Args: args, DataType: f.Result.Type, UDF: f}, nil
}

func (s *scope) bindUDAF(f *logical.Function, a *logical.AggregateCall, e *parse.Call, args []logical.Expr) error {
	if e.OrderBy != nil || e.Within != nil {
		return parse.Errorf(e.Place, e.Name, "receives its rows in no particular order").Instead("remove ORDER BY")
	}
	if _, err := s.convertArguments(f, e, args); err != nil {
		return err
	}
	a.Name = f.PlanName()
	a.DataType = f.Result.Type
	a.UDF = f
	packArguments(a, args...)
	return nil
}

// Fit projects n onto the columns of a program's record type: it matches them by name, orders them and casts them. A
// column without a name matches the only column of n.
func Fit(n logical.Node, to []table.Column) (logical.Node, error) {
	have := table.Schema{Columns: n.Columns()}
	all := logical.Identity(have.Columns)
	fitted := &logical.Project{Input: n}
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
