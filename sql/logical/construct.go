package logical

import (
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/table"
)

// Integer returns a constant of type integer.
func Integer(at parse.Place, n int64) *Const {
	return &Const{Place: at, Value: table.Vector{Integers: []int64{n}}, DataType: table.Int32.Of()}
}

// Bigint returns a constant of type bigint.
func Bigint(at parse.Place, n int64) Expr {
	c := Integer(at, n)
	c.DataType = table.Int64.Of()
	return c
}

// NullOf returns the NULL of a type.
func NullOf(t table.Type) Expr {
	c := &Const{Value: table.NewVector(t.Kind.Store(), 1), DataType: t}
	c.Value.SetNull(0, 1)
	return c
}

// ConstantKey returns a join key under which all rows match.
func ConstantKey() []Expr { return []Expr{Integer(parse.Place{}, 1)} }

// BoolCall returns a call of a function or operator whose result is a boolean.
func BoolCall(at parse.Place, name string, args ...Expr) Expr {
	return &Call{Place: at, Name: name, Args: args, DataType: table.Bool.Of()}
}

// And returns the conjunction of predicates, or nil if there are none.
func And(predicates []Expr) Expr {
	if len(predicates) == 0 {
		return nil
	}
	out := predicates[0]
	for _, p := range predicates[1:] {
		out = BoolCall(PlaceOf(p), "and", out, p)
	}
	return out
}

// IsConst reports whether e is a constant.
func IsConst(e Expr) bool {
	_, ok := e.(*Const)
	return ok
}

// PlaceOf returns the position of e in the SQL text, or the zero position if it has none.
func PlaceOf(e Expr) parse.Place {
	if p, ok := e.(interface{ At() parse.Place }); ok {
		return p.At()
	}
	return parse.Place{}
}
