package optimize

import (
	"strings"

	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/table"
)

// maxSummedDigits is the size of the numbers of which 10¹² can be added within the 38 digits of a numeric.
const maxSummedDigits = 26

// unknownDigits exceeds the digits of any numeric.
const unknownDigits = 100

// withoutWidening strips the casts of an exact number that neither fail nor change its value or its scale.
func withoutWidening(e logical.Expr) logical.Expr {
	c, ok := e.(*logical.Call)
	if !ok || c.Name != "cast" || c.UDF != nil {
		return e
	}
	from := c.Args[0].Type()
	toNumeric := c.DataType.Kind == table.Decimal && c.DataType.Digits == 0
	if isInteger(from) && isInteger(c.DataType) && from.Kind <= c.DataType.Kind || toNumeric && (isInteger(from) || from.Kind == table.Decimal) {
		return withoutWidening(c.Args[0])
	}
	return e
}

// typeDigits bounds the digits before and after the decimal point in the values of a type.
func typeDigits(t table.Type) (whole, fraction int) {
	switch {
	case t.Kind == table.Int16:
		return 5, 0
	case t.Kind == table.Int32:
		return 10, 0
	case t.Kind == table.Int64:
		return 19, 0
	case t.Kind == table.Decimal && t.Digits > 0:
		return max(t.Digits-t.Scale, 0), max(t.Scale, 0)
	}
	return unknownDigits, unknownDigits
}

// digitsOf is typeDigits for an expression. If whole is at most maxSummedDigits, then the expression cannot fail.
func digitsOf(e logical.Expr) (whole, fraction int) {
	if !isInteger(e.Type()) && e.Type().Kind != table.Decimal {
		return unknownDigits, unknownDigits
	}
	switch e := withoutWidening(e).(type) {
	case *logical.Column:
		return typeDigits(e.DataType)
	case *logical.Const:
		if e.Null() {
			return 0, 0
		}
		before, after, _ := strings.Cut(e.Value.Text(e.DataType, 0), ".")
		return len(strings.TrimLeft(before, "-0")), len(after)
	case *logical.Call:
		if e.UDF == nil && len(e.Args) == 2 {
			return operatorDigits(e)
		}
	}
	return unknownDigits, unknownDigits
}

func operatorDigits(c *logical.Call) (whole, fraction int) {
	leftWhole, leftFraction := digitsOf(c.Args[0])
	rightWhole, rightFraction := digitsOf(c.Args[1])
	switch {
	case c.Name == "+" || c.Name == "-":
		whole = max(leftWhole, rightWhole) + 1
		fraction = max(leftFraction, rightFraction)
	case c.Name == "*":
		whole = leftWhole + rightWhole
		fraction = leftFraction + rightFraction
	case c.Name == "/" && logical.IsConst(c.Args[1]) && rightWhole > 0: // The magnitude of the divisor is at least 1.
		whole = leftWhole
		fraction = unknownDigits
	default:
		return unknownDigits, unknownDigits
	}
	if limit, _ := typeDigits(c.DataType); whole >= limit {
		return unknownDigits, unknownDigits
	}
	return whole, fraction
}

// numericCall applies an arithmetic operator to two exact numbers, as numerics.
func numericCall(at parse.Place, operator string, a, b logical.Expr) logical.Expr {
	t := table.Decimal.Of()
	return &logical.Call{Place: at, Name: operator, Args: []logical.Expr{castToKind(at, a, t), castToKind(at, b, t)}, DataType: t}
}

// castToKind casts an expression to a type, unless it has that kind of type.
func castToKind(at parse.Place, e logical.Expr, t table.Type) logical.Expr {
	if e.Type().Kind == t.Kind {
		return e
	}
	return fold(&logical.Call{Place: at, Name: "cast", Args: []logical.Expr{e}, DataType: t})
}
