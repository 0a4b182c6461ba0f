package bind

import (
	"strings"

	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/table"
)

// operator binds x op y, and casts both operands as the operator requires.
func operator(at parse.Place, op string, x, y logical.Expr) (logical.Expr, error) {
	of := table.Bool.Of()
	var err error
	switch op {
	case "and", "or":
		if x, err = asBoolean(x, op); err == nil {
			y, err = asBoolean(y, op)
		}
		if err != nil {
			return nil, err
		}
	case "=", "<>", "is distinct from", "is not distinct from":
		x, y = equatable(x, y)
		fallthrough
	case "<", "<=", ">", ">=":
		t, ok := commonType(x.Type(), y.Type())
		if t.Kind == 0 {
			t = table.Text.Of()
		}
		if !ok || t.Kind == table.JSON || t.Kind.Store() == 0 || hasShape(x.Type()) || hasShape(y.Type()) {
			return nil, operandMismatch(at, op, x, y, "cast one of them")
		}
		if x, y, err = convertBoth(x, y, withoutModifiers(t)); err != nil {
			return nil, err
		}
	case "||":
		if x.Type().Kind == table.Array || y.Type().Kind == table.Array {
			return joinedArrays(at, x, y)
		}
		if x.Type().Kind == table.Bytes && y.Type().Kind == table.Bytes {
			of = table.Bytes.Of()
			break
		}
		of = table.Text.Of()
		if k := x.Type().Kind; k != table.Text && k != 0 && y.Type().Kind != table.Text && y.Type().Kind != 0 {
			return nil, operandMismatch(at, op, x, y, "cast one of them to text")
		}
		x, y = asText(x), asText(y)
	case "->", "->>":
		of = table.JSON.Of()
		if op == "->>" {
			of = table.Text.Of()
		}
		to := table.Text.Of()
		if isInteger(y.Type()) {
			to = table.Int64.Of()
		}
		if x.Type().Kind != table.JSON || !castsImplicitly(to, y.Type()) {
			return nil, operandMismatch(at, op, x, y, "it needs JSON, and a key or an array index")
		}
		if y, err = convert(y, to); err != nil {
			return nil, err
		}
	case "~", "!~", "~*", "!~*":
		args := []logical.Expr{x, y}
		if strings.HasSuffix(op, "*") {
			args = append(args, textConstant(at, "i"))
		}
		found, err := overloaded(&parse.Call{Place: at, Name: "regexp_like"}, args)
		return negated(found, op[0] == '!'), err
	case "&", "|", "#", "<<", ">>":
		t, _ := commonType(x.Type(), y.Type())
		if !isInteger(x.Type()) || !isInteger(y.Type()) {
			return nil, operandMismatch(at, op, x, y, "it needs two integers")
		}
		if op == "<<" || op == ">>" {
			t = x.Type()
			y, err = convert(y, table.Int64.Of())
		} else {
			x, y, err = convertBoth(x, y, t)
		}
		return &logical.Call{Place: at, Name: op, Args: []logical.Expr{x, y}, DataType: t}, err
	case "@>", "<@", "&&":
		if op == "<@" {
			x, y = y, x
		}
		t, ok := commonType(x.Type(), y.Type())
		if !ok || t.Kind != table.Array && (t.Kind != table.JSON || op == "&&") {
			return nil, operandMismatch(at, op, x, y, "it needs two arrays")
		}
		if t.Kind == table.Array && cannotEquate(t, x, y) {
			return nil, operandMismatch(at, op, x, y, "their elements need a common type that has equality")
		}
		if x, y, err = convertBoth(x, y, t); err != nil {
			return nil, err
		}
		if t.Kind == table.Array {
			x, y = canonicalAs(x, t), canonicalAs(y, t)
		}
		return &logical.Call{Place: at, Name: map[bool]string{true: "overlaps", false: "contains"}[op == "&&"], Args: []logical.Expr{x, y},
			DataType: of}, nil
	case "#>", "#>>":
		of = table.JSON.Of()
		if op == "#>>" {
			of = table.Text.Of()
		}
		if x.Type().Kind != table.JSON {
			return nil, operandMismatch(at, op, x, y, "it needs JSON and an array of keys")
		}
		if y, err = castTo(y, table.ArrayOf(table.Text.Of())); err != nil {
			return nil, err
		}
	case "?":
		if x.Type().Kind != table.JSON || y.Type().Kind != 0 && y.Type().Kind != table.Text {
			return nil, operandMismatch(at, op, x, y, "it needs JSON and a key")
		}
		y = typedAsText(y)
	default:
		return arithmetic(at, op, x, y)
	}
	return &logical.Call{Place: at, Name: op, Args: []logical.Expr{x, y}, DataType: of}, nil
}

// asText casts an expression to text.
func asText(e logical.Expr) logical.Expr {
	if k := e.Type().Kind; k == 0 {
		return typedAsText(e)
	} else if k == table.Text {
		return e
	}
	return &logical.Call{Place: logical.PlaceOf(e), Name: "cast", Args: []logical.Expr{e}, DataType: table.Text.Of()}
}

// withoutModifiers removes precision and scale from a type, so that operands are not rounded.
func withoutModifiers(t table.Type) table.Type {
	t.Digits, t.Scale = 0, 0
	return t
}

func convertBoth(x, y logical.Expr, t table.Type) (logical.Expr, logical.Expr, error) {
	x, err := convert(x, t)
	if err != nil {
		return nil, nil, err
	}
	y, err = convert(y, t)
	return x, y, err
}

// convert is like castTo, but does not cast a decimal to another decimal type.
func convert(e logical.Expr, t table.Type) (logical.Expr, error) {
	if t.Digits == 0 && e.Type().Kind == t.Kind && t.Kind != table.Array && t.Kind != table.JSON {
		return e, nil
	}
	if e.Type().Equal(table.ArrayOf(logical.OID.Type())) && t.Equal(table.ArrayOf(table.Int64.Of())) {
		return e, nil // A parameter keeps the type oid[].
	}
	return castTo(e, t)
}

func operandMismatch(at parse.Place, op string, x, y logical.Expr, advice string) error {
	return parse.Errorf(at, op, "is not defined for the types %s and %s", typeLabel(x.Type()), typeLabel(y.Type())).Instead("%s", advice).
		WithState(parse.UndefinedFunction)
}

// arithmetic binds +, -, *, /, % and ^ on numbers and times.
func arithmetic(at parse.Place, op string, x, y logical.Expr) (logical.Expr, error) {
	a, b := x.Type(), y.Type()
	call := func(of table.Kind, x, y logical.Expr, err error) (logical.Expr, error) {
		if err != nil {
			return nil, err
		}
		return &logical.Call{Place: at, Name: op, Args: []logical.Expr{x, y}, DataType: of.Of()}, nil
	}
	switch {
	case op == "^":
		x, y, err := convertBoth(x, y, table.Float64.Of())
		if isNumber(a) && isNumber(b) {
			return call(table.Float64, x, y, err)
		}
	case (isNumber(a) || a.Kind == 0) && (isNumber(b) || b.Kind == 0) && a.Kind+b.Kind > 0:
		t, _ := commonType(a, b)
		if op == "%" && numeric[t.Kind] > 4 {
			return nil, operandMismatch(at, op, x, y, "cast both to numeric")
		}
		x, y, err := convertBoth(x, y, withoutModifiers(t))
		return call(t.Kind, x, y, err)
	case (op == "+" || op == "-") && isTime(a) && b.Kind == table.Interval:
		if a.Kind == table.Date {
			a.Kind = table.Timestamp
		}
		x, err := castTo(x, a)
		return call(a.Kind, x, y, err)
	case op == "+" && (a.Kind == table.Interval && (isTime(b) || b.Kind == table.TimeOfDay) || isInteger(a) && b.Kind == table.Date ||
		a.Kind == table.TimeOfDay && b.Kind == table.Date),
		op == "*" && isNumber(a) && b.Kind == table.Interval:
		return arithmetic(at, op, y, x)
	case (op == "*" || op == "/") && a.Kind == table.Interval && isNumber(b):
		y, err := convert(y, table.Float64.Of())
		return call(table.Interval, x, y, err)
	case (op == "+" || op == "-") && a.Kind == table.TimeOfDay && b.Kind == table.Interval:
		return call(table.TimeOfDay, x, y, nil)
	case op == "-" && a.Kind == table.TimeOfDay && b.Kind == table.TimeOfDay:
		return call(table.Interval, x, y, nil)
	case op == "+" && a.Kind == table.Date && b.Kind == table.TimeOfDay:
		x, err := castTo(x, table.Timestamp.Of())
		if err != nil {
			return nil, err
		}
		y, err := castTo(y, table.Interval.Of())
		return call(table.Timestamp, x, y, err)
	case (op == "+" || op == "-") && a.Kind == table.Date && isInteger(b):
		return call(table.Date, x, y, nil)
	case op == "-" && a.Kind == table.Date && (b.Kind == table.Date || b.Kind == 0):
		y, err := castTo(y, a)
		return call(table.Int32, x, y, err)
	case op == "-" && (isTime(a) || a.Kind == 0) && (isTime(b) || b.Kind == 0) && a.Kind+b.Kind > 0:
		t, _ := commonType(a, b)
		x, y, err := convertBoth(x, y, t)
		return call(table.Interval, x, y, err)
	case (op == "+" || op == "-") && a.Kind == table.Interval && b.Kind == table.Interval:
		return call(table.Interval, x, y, nil)
	}
	return nil, operandMismatch(at, op, x, y, "cast the operands to numbers")
}

// joinedArrays binds || where at least one operand is an array. The other may be an element.
func joinedArrays(at parse.Place, x, y logical.Expr) (logical.Expr, error) {
	name := "array_cat"
	switch a, b := x.Type(), y.Type(); {
	case b.Kind != table.Array && b.Kind != 0:
		name = "array_append"
	case a.Kind != table.Array && a.Kind != 0:
		name = "array_prepend"
	}
	return arrayCall(&parse.Call{Place: at, Name: name}, []logical.Expr{x, y})
}
