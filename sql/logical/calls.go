package logical

import (
	"slices"

	"github.com/weirflow/weir/sql/function"
)

// Described returns the call as the function registry takes it.
func (c *Call) Described() *function.Call {
	out := &function.Call{Place: c.Place, Name: c.Name, DataType: c.DataType, Args: make([]function.Argument, len(c.Args))}
	for i, a := range c.Args {
		out.Args[i] = function.Argument{Place: PlaceOf(a), DataType: a.Type()}
		if constant, ok := a.(*Const); ok {
			out.Args[i].Value = &constant.Value
		}
	}
	return out
}

// builtIn returns the function of a call, or nil if it is user-defined, which may hide a built-in function.
func (c *Call) builtIn() *function.Function {
	if c.UDF != nil {
		return nil
	}
	return function.Lookup(c.Name)
}

// Strict reports whether a call is NULL whenever one of its arguments is.
func Strict(c *Call) bool {
	f := c.builtIn()
	return f != nil && !f.CalledOnNull
}

// Foldable reports whether a call over constants may be computed while the query is planned.
func Foldable(c *Call) bool {
	f := c.builtIn()
	return f != nil && !f.Volatile && !f.Expands
}

// Volatile reports whether two evaluations of e for the same row can give different values.
func Volatile(e Expr) (volatile bool) {
	Visit(e, func(e Expr) {
		if c, ok := e.(*Call); ok {
			f := c.builtIn()
			volatile = volatile || f != nil && f.Volatile
		}
	})
	return volatile
}

// Nullable reports whether an expression can be NULL.
func Nullable(e Expr) bool {
	switch e := e.(type) {
	case *Column:
		return e.Optional
	case interface{ Nullable() bool }: // a placeholder of the binder
		return e.Nullable()
	case *Const:
		return e.Null()
	case *Call:
		result := function.NullIfAny
		if f := e.builtIn(); f != nil {
			result = f.Result
		} else if e.UDF != nil && e.UDF.Result.Optional || e.Name == SubqueryValue {
			result = function.Nullable
		}
		switch result {
		case function.NullIfAny:
			return slices.ContainsFunc(e.Args, Nullable)
		case function.NullIfLast:
			return Nullable(e.Args[len(e.Args)-1])
		}
		return result == function.Nullable
	}
	return true
}

// WithoutZone returns the plain + or - for a call that adds or subtracts an interval in a time zone. It returns any other
// call as it is.
func WithoutZone(c *Call) *Call {
	switch c.Name {
	case function.AddInZone:
		return &Call{Place: c.Place, Name: "+", Args: c.Args[:2:2], DataType: c.DataType}
	case function.SubtractInZone:
		return &Call{Place: c.Place, Name: "-", Args: c.Args[:2:2], DataType: c.DataType}
	}
	return c
}
