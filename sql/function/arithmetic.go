package function

import (
	"errors"
	"fmt"
	"math"

	"github.com/weirflow/weir/table"
)

var errRange = errors.New("a result is out of range")

// OutOfRange returns the error for a number that does not fit its type.
func OutOfRange(t table.Kind) error {
	return fmt.Errorf("%w for %s: cast an operand to a wider type", errRange, t)
}

// MaxOf returns the greatest value of an integer type.
func MaxOf(k table.Kind) int64 {
	switch k {
	case table.Int16:
		return math.MaxInt16
	case table.Int32:
		return math.MaxInt32
	}
	return math.MaxInt64
}

func Fits(n int64, k table.Kind) bool { return n <= MaxOf(k) && n >= -MaxOf(k)-1 }

// IntegerOf computes a op b, and reports whether the result fits in 64 bits.
func IntegerOf(op string, a, b int64) (r int64, ok bool, err error) {
	switch op {
	case "+":
		r = a + b
		return r, (a^r)&(b^r) >= 0, nil
	case "-":
		r = a - b
		return r, (a^b)&(a^r) >= 0, nil
	case "*":
		r = a * b
		return r, a == 0 || r/a == b && !(a == -1 && b == math.MinInt64), nil
	}
	if b == 0 {
		return 0, true, table.ErrZero
	}
	if op == "/" {
		return a / b, !(a == math.MinInt64 && b == -1), nil
	}
	return a % b, true, nil
}

func floatOf(op string, a, b float64) (float64, error) {
	r := 0.0
	switch op {
	case "+":
		r = a + b
	case "-":
		r = a - b
	case "*":
		r = a * b
	case "/":
		if b == 0 {
			return 0, table.ErrZero
		}
		r = a / b
	case "^":
		if a < 0 && b != math.Trunc(b) {
			return 0, errComplexPower
		}
		if a == 0 && b < 0 {
			return 0, errPowerOfZero
		}
		r = math.Pow(a, b)
	}
	if math.IsInf(r, 0) && !math.IsInf(a, 0) && !math.IsInf(b, 0) {
		return 0, OutOfRange(table.Float64)
	}
	return r, nil
}

func NumberOf(op string, a, b table.Number) (table.Number, error) {
	if r, ok := exactly(op[0], a, b); ok {
		return r, nil
	}
	switch op {
	case "+":
		return a.AddRounded(b)
	case "-":
		return a.AddRounded(b.Negative())
	case "*":
		return a.MultiplyRounded(b)
	case "/":
		return a.DivideRounded(b)
	}
	return a.Remainder(b)
}

// numberArithmetic returns the kernel of +, -, *, /, % or ^ on two numbers.
func numberArithmetic(e *Call) Kernel {
	op, kind := e.Name, e.DataType.Kind
	switch kind.Store() {
	case table.InFloats:
		return func(a []*table.Vector, to *table.Vector, i int) error {
			r, err := floatOf(op, a[0].Floats[i], a[1].Floats[i])
			if kind == table.Float32 {
				if r = float64(float32(r)); math.IsInf(r, 0) && !math.IsInf(a[0].Floats[i], 0) && !math.IsInf(a[1].Floats[i], 0) {
					err = OutOfRange(kind)
				}
			}
			to.Floats[i] = r
			return err
		}
	case table.InNumbers:
		return func(a []*table.Vector, to *table.Vector, i int) (err error) {
			to.Numbers[i], err = NumberOf(op, a[0].Numbers[i], a[1].Numbers[i])
			return err
		}
	}
	return func(a []*table.Vector, to *table.Vector, i int) error {
		r, ok, err := IntegerOf(op, a[0].Integers[i], a[1].Integers[i])
		if err == nil && (!ok || !Fits(r, kind)) {
			err = OutOfRange(kind)
		}
		to.Integers[i] = r
		return err
	}
}

// powersOfTen are the powers of ten by which a 32-bit number can be multiplied without exceeding 62 bits.
var powersOfTen = [...]int64{1, 1e1, 1e2, 1e3, 1e4, 1e5, 1e6, 1e7, 1e8, 1e9}

// Aligned returns the unscaled values of two decimals at the greater of their scales, if both fit in 62 bits.
func Aligned(a, b *table.Number) (x, y int64, ok bool) {
	x, y = int64(a.Low), int64(b.Low)
	by := int(a.Scale - b.Scale)
	switch {
	case a.High != x>>63 || b.High != y>>63 || x != x<<2>>2 || y != y<<2>>2:
		return 0, 0, false
	case by == 0:
		return x, y, true
	case by > 0 && by < len(powersOfTen):
		return x, y * powersOfTen[by], y >= math.MinInt32 && y <= math.MaxInt32
	case by < 0 && -by < len(powersOfTen):
		return x * powersOfTen[-by], y, x >= math.MinInt32 && x <= math.MaxInt32
	}
	return 0, 0, false
}
func Bit(is bool) int {
	if is {
		return 1
	}
	return 0
}
