package function

import (
	"math"
	"math/bits"

	"github.com/weirflow/weir/internal/base/kernel"
	"github.com/weirflow/weir/internal/base/vector"
	"github.com/weirflow/weir/table"
)

// Loop computes n rows at once. The caller sets the NULLs of a strict function. Each argument is flat, narrow or
// constant, and at least one is not constant. The result is a vector of out, which may share the values of an argument.
//
// A loop returns nil if any row overflows or fails, or if it does not support the encodings. The caller then runs the
// [Kernel], which defines the results and the errors.
type Loop func(args []*table.Vector, n int, out *vector.Buffer) *table.Vector

// LoopOf returns a vectorised implementation of the most common calls, and nil for any other.
func LoopOf(e *Call) Loop {
	switch e.Name {
	case "cast":
		return castLoop(e.Args[0].Type(), e.DataType)
	case "+", "-", "*", "/", "%":
		return arithmeticLoop(e.Name[0], e)
	case "mod":
		return arithmeticLoop('%', e)
	case "negative", "abs", "round", "trunc", "floor", "ceil":
		return unaryLoop(e)
	case "greatest", "least":
		return extremeLoop(e)
	case "date_trunc":
		return truncationLoop(unitOf(e))
	case "extract", "date_part":
		return fieldLoop(unitOf(e), e)
	case "year", "month", "day", "hour", "minute":
		return fieldLoop(e.Name, e)
	case "date_diff":
		return boundariesLoop(SpanUnit(e.Args[0].Value.Texts[0]))
	case "not":
		return func(a []*table.Vector, n int, out *vector.Buffer) *table.Vector {
			to := out.Reset(table.InBools, n)
			for i, x := range a[0].Bools[:n] {
				to.Bools[i] = !x
			}
			return to
		}
	}
	return nil
}

func isInteger(k table.Kind) bool { return k >= table.Int16 && k <= table.Int64 }

// valuesOf returns the vector that has the values of a loop's argument, and their number, which is 1 for a constant.
func valuesOf(v *table.Vector, n int) (*table.Vector, int) {
	if d := v.Form.Dictionary; d != nil {
		return &d.Values, 1
	}
	return v, n
}

// unitsOf returns the values of an argument that has integers or narrow decimals.
func unitsOf(v *table.Vector, n int) (units []int64, scale int32) {
	v, n = valuesOf(v, n)
	return v.Integers[:n], v.Form.Scale
}

// maskOf returns the mask that turns a row into an index of n values: 0 for a constant, and otherwise all ones.
func maskOf(n int) int { return -Bit(n > 1) }

// provided returns v if ok is true, and otherwise nil.
func provided(ok bool, v *table.Vector) *table.Vector {
	if ok {
		return v
	}
	return nil
}

// within reports whether all values are between two bounds.
func within(values []int64, low, high int64) bool {
	least, greatest := kernel.MinMax(values)
	return least >= low && greatest <= high
}

func allFit(values []int64, k table.Kind) bool {
	return k == table.Int64 || within(values, -MaxOf(k)-1, MaxOf(k))
}

func arithmeticLoop(op byte, e *Call) Loop {
	left, right := e.Args[0].Type().Kind, e.Args[1].Type().Kind
	switch result := e.DataType.Kind; {
	case (left == table.Timestamp || left == table.Instant) && right == table.Interval:
		return shiftLoop(op, e.Args[1])
	case left.Store() != right.Store() || left.Store() != result.Store():
	case left == table.Date && (right == table.Date || isInteger(right)):
		return integerLoop(op, table.Int32)
	case isInteger(left) && isInteger(result):
		return integerLoop(op, result)
	case result == table.Decimal:
		return (&decimalArithmetic{op: op}).loop
	case result == table.Float64 && op != '%':
		return func(args []*table.Vector, n int, out *vector.Buffer) *table.Vector {
			a, na := valuesOf(args[0], n)
			b, nb := valuesOf(args[1], n)
			to := out.Reset(table.InFloats, n)
			return provided(computeFloats(op, a.Floats[:na], b.Floats[:nb], to.Floats), to)
		}
	}
	return nil
}

func integerLoop(op byte, result table.Kind) Loop {
	return func(args []*table.Vector, n int, out *vector.Buffer) *table.Vector {
		a, _ := unitsOf(args[0], n)
		b, _ := unitsOf(args[1], n)
		to := out.Reset(table.InIntegers, n)
		return provided(computeIntegers(op, a, b, to.Integers) && allFit(to.Integers, result), to)
	}
}

// computeIntegers computes a op b, one of which may be a constant. It reports false if a result may be wrong.
func computeIntegers(op byte, a, b, to []int64) bool {
	if len(a) < len(b) && (op == '+' || op == '*') {
		a, b = b, a
	}
	constant := len(b) < len(a)
	switch {
	case op == '+' && constant:
		return kernel.MultiplyAdd(to, a, 1, b[0])
	case op == '+':
		return kernel.Add(to, a, b)
	case op == '*' && constant:
		return kernel.MultiplyAdd(to, a, b[0], 0)
	case op == '*':
		return kernel.Multiply(to, a, b)
	case op == '-' && constant:
		return b[0] != math.MinInt64 && kernel.MultiplyAdd(to, a, 1, -b[0])
	case op == '-' && len(a) < len(b):
		return kernel.MultiplyAdd(to, b, -1, a[0])
	case op == '-':
		return kernel.Subtract(to, a, b)
	case constant && b[0] > 0:
		newDivisor(b[0]).divideAll(a, to, op == '%')
		return true
	}
	ma, mb := maskOf(len(a)), maskOf(len(b))
	for i := range to {
		switch x, y := a[i&ma], b[i&mb]; {
		case y == 0 || x == math.MinInt64:
			return false
		case op == '%':
			to[i] = x % y
		default:
			to[i] = x / y
		}
	}
	return true
}

// divisor divides by a positive number with a multiplication, which is several times as fast as a division.
type divisor struct{ by, reciprocal uint64 }

func newDivisor(by int64) divisor { return divisor{uint64(by), math.MaxUint64 / uint64(by)} }

func (d divisor) quotient(x uint64) uint64 {
	q, _ := bits.Mul64(x, d.reciprocal) // It is too small by at most 1.
	return q + uint64(Bit(x-q*d.by >= d.by))
}

// floor is like [FloorDiv].
func (d divisor) floor(x int64) int64 { return int64(d.quotient(uint64(x^x>>63))) ^ x>>63 }

// divideAll computes the quotients, which are rounded towards zero, or the remainders.
func (d divisor) divideAll(values, to []int64, remainders bool) {
	for i, x := range values {
		sign := x >> 63
		q := (int64(d.quotient(uint64((x^sign)-sign))) ^ sign) - sign
		if remainders {
			q = x - q*int64(d.by)
		}
		to[i] = q
	}
}

// computeFloats computes a op b, one of which may be a constant. It reports whether all results are finite.
func computeFloats(op byte, a, b, to []float64) bool {
	ma, mb := maskOf(len(a)), maskOf(len(b))
	var carries uint64
	set := func(i int, x float64) {
		to[i] = x
		carries |= math.Float64bits(x)&^(1<<63) + 1<<52 // The greatest exponent carries into the sign.
	}
	switch op {
	case '+':
		for i := range to {
			set(i, a[i&ma]+b[i&mb])
		}
	case '-':
		for i := range to {
			set(i, a[i&ma]-b[i&mb])
		}
	case '*':
		for i := range to {
			set(i, a[i&ma]*b[i&mb])
		}
	default:
		for i := range to {
			set(i, a[i&ma]/b[i&mb])
		}
	}
	return carries>>63 == 0
}

// unaryLoop returns the loop of a function that changes the sign of a number, or rounds it.
func unaryLoop(e *Call) Loop {
	kind := e.DataType.Kind
	signs := e.Name == "negative" || e.Name == "abs"
	switch {
	case signs && (isInteger(kind) || kind == table.Decimal):
		return signLoop(e.Name == "abs", kind)
	case kind == table.Decimal:
		return roundingLoop(e)
	case kind.Store() == table.InFloats && len(e.Args) == 1:
		return func(a []*table.Vector, n int, out *vector.Buffer) *table.Vector {
			to := out.Reset(table.InFloats, n)
			mapFloats(e.Name, a[0].Floats[:n], to.Floats)
			return to
		}
	}
	return nil
}

func mapFloats(name string, from, to []float64) {
	for i, x := range from {
		switch name {
		case "negative":
			to[i] = -x
		case "abs":
			to[i] = math.Abs(x)
		case "round":
			to[i] = math.RoundToEven(x)
		case "trunc":
			to[i] = math.Trunc(x)
		case "floor":
			to[i] = math.Floor(x)
		default:
			to[i] = math.Ceil(x)
		}
	}
}

func signLoop(isAbs bool, kind table.Kind) Loop {
	return func(a []*table.Vector, n int, out *vector.Buffer) *table.Vector {
		if kind == table.Decimal && !a[0].Form.Narrow {
			return nil
		}
		from := a[0].Integers[:n]
		to := out.Reset(table.InIntegers, n)
		to.Form = a[0].Form
		ok := kernel.MultiplyAdd(to.Integers, from, -1, 0)
		if isAbs {
			for i, x := range from {
				to.Integers[i] = max(x, -x)
			}
		}
		return provided(ok && allFit(to.Integers, kind), to)
	}
}

// extremeLoop returns the loop of greatest or least of two integers, or of two narrow decimals with one scale.
func extremeLoop(e *Call) Loop {
	decimal := e.DataType.Kind == table.Decimal
	if len(e.Args) != 2 || !decimal && e.DataType.Kind.Store() != table.InIntegers {
		return nil
	}
	invert := -int64(Bit(e.Name == "least")) // Inverting all bits reverses the order.
	return func(args []*table.Vector, n int, out *vector.Buffer) *table.Vector {
		if args[0].Nulls != nil || args[1].Nulls != nil || decimal && !AreNarrow(args[0], args[1]) {
			return nil
		}
		a, scale := unitsOf(args[0], n)
		b, otherScale := unitsOf(args[1], n)
		if scale != otherScale {
			return nil
		}
		to := out.Reset(table.InIntegers, n)
		to.Form = vector.Form{Narrow: decimal, Scale: scale}
		ma, mb := maskOf(len(a)), maskOf(len(b))
		for i := range to.Integers {
			to.Integers[i] = max(a[i&ma]^invert, b[i&mb]^invert) ^ invert
		}
		return to
	}
}
