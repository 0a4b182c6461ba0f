package bind

import (
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/table"
)

// constantOf returns the value of an expression as a double precision, or nil if it is not the same for all rows.
func constantOf(x logical.Expr) (*logical.Const, error) {
	t := table.Float64.Of()
	x, err := castTo(x, t)
	if c, ok := x.(*logical.Const); ok || err != nil {
		return c, err
	}
	constant := true
	logical.Visit(x, func(e logical.Expr) {
		call, isCall := e.(*logical.Call)
		constant = constant && (logical.IsConst(e) || isCall && logical.Foldable(call))
	})
	if !constant {
		return nil, nil //nolint:nilnil // It is not a constant.
	}
	program, err := eval.Compile(x, true)
	if err != nil {
		return nil, err
	}
	v, err := program(&table.Chunk{Rows: 1}, nil)
	if err != nil {
		return nil, err
	} else if v.Null(0) {
		return logical.NullOf(t).(*logical.Const), nil
	}
	return &logical.Const{Place: logical.PlaceOf(x), Value: v.Pick([]int32{0}), DataType: t}, nil
}

// fractionOf returns an argument of a percentile, which is NULL or a constant from 0 to 1.
func fractionOf(e *parse.Call, x logical.Expr) (*logical.Const, error) {
	c, err := constantOf(x)
	switch {
	case err != nil:
		return nil, err
	case c == nil:
		return nil, parse.Errorf(logical.PlaceOf(x), "", "this argument of %s must be a constant", e.Name).WithState(parse.FeatureNotSupported)
	case !c.Null() && !(c.Value.Floats[0] >= 0 && c.Value.Floats[0] <= 1):
		return nil, parse.Errorf(logical.PlaceOf(x), "", "%v is not a valid percentile", c.Value.Floats[0]).Instead("write a number from 0 to 1").
			WithState(parse.NumericValueOutOfRange)
	}
	return c, nil
}

// relativeErrorOf returns the second argument of approx_percentile. Its lower limit bounds the number of buckets.
func relativeErrorOf(e *parse.Call, args []logical.Expr) (logical.Expr, error) {
	if len(args) < 2 {
		return &logical.Const{Place: e.Place, Value: table.Vector{Floats: []float64{0.01}}, DataType: table.Float64.Of()}, nil
	}
	c, err := constantOf(args[1])
	if err == nil && (c == nil || c.Null() || !(c.Value.Floats[0] >= 0.001 && c.Value.Floats[0] < 1)) {
		err = parse.Errorf(logical.PlaceOf(args[1]), "", "the relative error of %s must be a constant, at least 0.001 and less than 1", e.Name).
			Instead("use percentile_disc for an exact result").WithState(parse.NumericValueOutOfRange)
	}
	return c, err
}
