package bind

import (
	"github.com/weirflow/weir/sql/function"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/table"
)

// resolveOperator types an untyped operand, and selects the variant of an operator.
func (p *binder) resolveOperator(at parse.Place, op string, x, y logical.Expr) (logical.Expr, error) {
	if p.revision0() {
		return operator(at, op, x, y)
	}
	x, err := typedOperand(op, x, y.Type())
	if err != nil {
		return nil, err
	}
	y, err = typedOperand(op, y, x.Type())
	if err != nil {
		return nil, err
	}
	switch power := function.Named("power"); {
	case op == "||" && isPlainJSON(x.Type()) && isPlainJSON(y.Type()):
		return callOfType(at, "jsonb concat", table.JSON.Of(), x, y)
	case op == "^" && selectsNumeric(power, []logical.Expr{x, y}):
		return callOfType(at, power.NumericVariant().Name, table.Decimal.Of(), x, y)
	}
	return p.revised(operator(at, op, x, y))
}

func isPlainJSON(t table.Type) bool { return t.Kind == table.JSON && !hasShape(t) }

// typedOperand casts an untyped literal or parameter to its [operandKind].
func typedOperand(op string, x logical.Expr, other table.Type) (logical.Expr, error) {
	if x.Type().Kind == 0 && hasNumerics(other) {
		return castTo(x, Unconstrained(other))
	}
	kind := operandKind(op, other)
	if x.Type().Kind != 0 || kind == 0 {
		return x, nil
	}
	return castTo(x, kind.Of())
}

// operandKind returns the type of an untyped operand. As in PostgreSQL, that is the type of the other operand if the
// operator accepts two of them, or else the only type that it accepts. It is 0 where [operator] finds a common type.
func operandKind(op string, other table.Type) table.Kind {
	switch op {
	case "||":
		if other.Kind == table.Bytes || isPlainJSON(other) {
			return other.Kind
		}
	case "&", "|", "#", "<<", ">>":
		if isInteger(other) {
			return other.Kind
		}
	case "^":
		if other.Kind == table.Decimal {
			return other.Kind
		} else if isNumber(other) {
			return table.Float64
		}
	case "*", "/":
		if other.Kind == table.Interval {
			return table.Float64
		}
	case "+":
		if other.Kind == table.Interval || other.Kind == table.TimeOfDay || isTimestamp(other) {
			return table.Interval
		}
	case "-":
		if other.Kind == table.Interval || other.Kind == table.TimeOfDay {
			return other.Kind
		}
	}
	return 0
}

// Unconstrained returns a numeric type, or an array of one, without its precision and scale. It returns other types as they are.
func Unconstrained(t table.Type) table.Type {
	switch {
	case t.Kind == table.Decimal:
		return table.Decimal.Of()
	case hasNumerics(t):
		return table.ArrayOf(table.Decimal.Of())
	}
	return t
}

func hasNumerics(t table.Type) bool { return t.Kind == table.Array && t.Element.Kind == table.Decimal }

// typeBeside returns the type that is left of t beside an expression. An untyped literal must not be rounded to the scale of a
// column that it is compared or combined with.
func (p *binder) typeBeside(e logical.Expr, t table.Type) table.Type {
	if c, ok := e.(*logical.Const); ok && c.DataType.Kind == 0 && !c.Null() && !p.revision0() {
		return Unconstrained(t)
	}
	return t
}
