package function

import (
	"fmt"
	"math"
	"math/rand/v2"
	"strconv"

	"github.com/weirflow/weir/table"
)

var mathFunctions = []Function{
	{Name: "abs", Signatures: "smallint → smallint; integer → integer; bigint → bigint; numeric → numeric; real → real; double → double",
		New: byResultType},
	{Name: "mod", Signatures: "integer integer → integer; bigint bigint → bigint; numeric numeric → numeric", New: byResultType},
	{Name: "sign", Signatures: "double → double; numeric → numeric", New: byResultType},
	{Name: "ceil", Aliases: "ceiling", Signatures: "double → double; numeric → numeric", New: byResultType},
	{Name: "floor", Signatures: "double → double; numeric → numeric", New: byResultType},
	{Name: "round", Signatures: "double → double; numeric → numeric; numeric integer → numeric; double integer → double",
		New: toDigits},
	{Name: "trunc", Signatures: "double → double; numeric → numeric; numeric integer → numeric; double integer → double",
		New: toDigits},
	{Name: "sqrt", Signatures: "double → double", New: byResultType},
	{Name: "exp", Signatures: "double → double", New: byResultType},
	{Name: "ln", Signatures: "double → double", New: byResultType},
	{Name: "power", Aliases: "pow", Signatures: "double double → double", New: byResultType},
	{Name: "log", Aliases: "log10", Signatures: "double → double; numeric numeric → double",
		Kernel: func(a []*table.Vector, to *table.Vector, i int) error {
			var x, base float64
			if len(a) == 1 {
				x, base = a[0].Floats[i], 10
			} else {
				x, base = a[1].Numbers[i].Float(), a[0].Numbers[i].Float()
			}
			if x <= 0 || base <= 0 {
				return errLogarithm
			}
			to.Floats[i] = math.Log(x) / math.Log(base)
			if base == 10 {
				to.Floats[i] = math.Log10(x)
			}
			if base == 1 {
				return table.ErrZero
			}
			return nil
		}},
	{Name: "div", Signatures: "numeric numeric → numeric", Revision: allCalls, New: infallible(integerQuotient)},
	{Name: "gcd", Signatures: "bigint bigint → bigint", Kernel: func(a []*table.Vector, to *table.Vector, i int) error {
		if to.Integers[i] = gcd(a[0].Integers[i], a[1].Integers[i]); to.Integers[i] < 0 {
			return OutOfRange(table.Int64)
		}
		return nil
	}},
	{Name: "lcm", Signatures: "bigint bigint → bigint", Kernel: func(a []*table.Vector, to *table.Vector, i int) error {
		x, y := a[0].Integers[i], a[1].Integers[i]
		to.Integers[i] = 0
		if x == 0 || y == 0 {
			return nil
		}
		r, ok, _ := IntegerOf("*", x/gcd(x, y), y)
		to.Integers[i] = max(r, -r)
		if !ok || r == math.MinInt64 {
			return OutOfRange(table.Int64)
		}
		return nil
	}},
	{Name: "scale", Signatures: "numeric → integer",
		Kernel: count(func(a []*table.Vector, i int) int { return int(a[0].Numbers[i].Scale) })},
	{Name: "min_scale", Signatures: "numeric → integer",
		Kernel: count(func(a []*table.Vector, i int) int { return int(a[0].Numbers[i].Plain().Scale) })},
	{Name: "trim_scale", Signatures: "numeric → numeric", Kernel: func(a []*table.Vector, to *table.Vector, i int) error {
		to.Numbers[i] = a[0].Numbers[i].Plain()
		return nil
	}},
	{Name: "pi", Signatures: "→ double", Kernel: func(_ []*table.Vector, to *table.Vector, i int) error {
		to.Floats[i] = math.Pi
		return nil
	}},
	{Name: "random", Signatures: "→ double", Volatile: true, Kernel: func(_ []*table.Vector, to *table.Vector, i int) error {
		to.Floats[i] = rand.Float64()
		return nil
	}},
	{Name: "atan2", Signatures: "double double → double", Kernel: func(a []*table.Vector, to *table.Vector, i int) error {
		to.Floats[i] = math.Atan2(a[0].Floats[i], a[1].Floats[i])
		return nil
	}},
	{Name: "atan2d", Signatures: "double double → double", Kernel: func(a []*table.Vector, to *table.Vector, i int) error {
		to.Floats[i] = math.Atan2(a[0].Floats[i], a[1].Floats[i]) * (180 / math.Pi)
		return nil
	}},
	ofDouble("cbrt", math.Cbrt),
	ofDouble("gamma", math.Gamma),
	ofDouble("lgamma", func(x float64) float64 { y, _ := math.Lgamma(x); return y }),
	ofDouble("degrees", func(x float64) float64 { return x * (180 / math.Pi) }),
	ofDouble("radians", func(x float64) float64 { return x * (math.Pi / 180) }),
	ofDouble("sin", math.Sin),
	ofDouble("cos", math.Cos),
	ofDouble("tan", math.Tan),
	ofDouble("asin", math.Asin),
	ofDouble("acos", math.Acos),
	ofDouble("atan", math.Atan),
	ofDouble("sinh", math.Sinh),
	ofDouble("cosh", math.Cosh),
	ofDouble("tanh", math.Tanh),
	ofDouble("asinh", math.Asinh),
	ofDouble("acosh", math.Acosh),
	ofDouble("atanh", math.Atanh),
	ofDouble("cot", cotangent),
	ofDouble("sind", ofDegrees(math.Sin, 360, exactInDegrees{0: 0, 30: 0.5, 90: 1, 150: 0.5, 180: 0, 210: -0.5, 270: -1, 330: -0.5})),
	ofDouble("cosd", ofDegrees(math.Cos, 360, exactInDegrees{0: 1, 60: 0.5, 90: 0, 120: -0.5, 180: -1, 240: -0.5, 270: 0, 300: 0.5})),
	ofDouble("tand", ofDegrees(math.Tan, 180, exactInDegrees{0: 0, 45: 1, 90: math.Inf(1), 135: -1})),
	ofDouble("cotd", ofDegrees(cotangent, 180, exactInDegrees{0: math.Inf(1), 45: 1, 90: 0, 135: -1})),
	ofDouble("asind", toDegrees(math.Asin, exactInDegrees{0.5: 30, -0.5: -30, 1: 90, -1: -90})),
	ofDouble("acosd", toDegrees(math.Acos, exactInDegrees{0.5: 60, -0.5: 120, 0: 90, -1: 180})),
	ofDouble("atand", toDegrees(math.Atan, exactInDegrees{1: 45, -1: -45})),
}

// toDigits implements round and trunc. With a number of digits, a double is rounded like the decimal that it is printed as.
func toDigits(e *Call) (Kernel, error) {
	if len(e.Args) < 2 || e.DataType.Kind != table.Float64 {
		return byResultType(e)
	}
	cut, exact := math.Round, table.Number.Round
	if e.Name == "trunc" {
		cut = math.Trunc
		exact = table.Number.Truncate
	}
	return func(a []*table.Vector, to *table.Vector, i int) error {
		x := a[0].Floats[i]
		digits := min(max(a[1].Integers[i], -400), 400)
		scale := math.Pow10(int(digits))
		const margin = 1e-3 // It exceeds the error of the product.
		if y := x * scale; digits >= 0 && digits < 20 && math.Abs(y) < 1e12 && cut(y-margin) == cut(y+margin) {
			to.Floats[i] = cut(y)/scale + 0 // The sum turns -0 into 0.
			return nil
		}
		to.Floats[i] = x // It may be too large to have digits to cut.
		if n, err := table.ParseNumber(strconv.FormatFloat(x, 'e', -1, 64)); err == nil && int64(n.Scale) > digits {
			n, err = exact(n, int32(digits))
			to.Floats[i] = n.Float()
			return err
		}
		return nil
	}, nil
}

func ofDouble(name string, f func(float64) float64) Function {
	return Function{Name: name, Signatures: "double → double", Kernel: float(f)}
}

func cotangent(x float64) float64 { return 1 / math.Tan(x) }

// exactInDegrees has the well-known values of a trigonometric function in degrees, which must not have a rounding error.
type exactInDegrees map[float64]float64

func ofDegrees(f func(float64) float64, period float64, known exactInDegrees) func(float64) float64 {
	return func(x float64) float64 {
		r := math.Mod(x, period)
		if r < 0 {
			r += period
		}
		if y, ok := known[r]; ok {
			return y
		}
		return f(r * (math.Pi / 180))
	}
}

func toDegrees(f func(float64) float64, known exactInDegrees) func(float64) float64 {
	return func(x float64) float64 {
		if y, ok := known[x]; ok {
			return y
		}
		return f(x) * (180 / math.Pi)
	}
}

// gcd returns the greatest common divisor.
func gcd(x, y int64) int64 {
	for y != 0 {
		x, y = y, x%y
	}
	return max(x, -x)
}

func byResultType(e *Call) (Kernel, error) { return numericKernel(e.Name, e.DataType.Kind), nil }

// numericKernel returns the kernel of a numeric function for a result type.
func numericKernel(name string, kind table.Kind) Kernel {
	switch kind.Store() {
	case table.InIntegers:
		switch name {
		case "negative", "abs":
			return func(a []*table.Vector, to *table.Vector, i int) error {
				n := a[0].Integers[i]
				if name == "negative" || n < 0 {
					n = -n
				}
				to.Integers[i] = n
				if !Fits(n, kind) || n == math.MinInt64 {
					return OutOfRange(kind)
				}
				return nil
			}
		case "mod":
			return func(a []*table.Vector, to *table.Vector, i int) (err error) {
				to.Integers[i], _, err = IntegerOf("%", a[0].Integers[i], a[1].Integers[i])
				return err
			}
		}
	case table.InFloats:
		f := map[string]func(float64) float64{"negative": func(x float64) float64 { return -x }, "abs": math.Abs, "ceil": math.Ceil,
			"floor": math.Floor, "trunc": math.Trunc,
			"round": math.RoundToEven, "sqrt": math.Sqrt, "exp": math.Exp, "ln": math.Log, "sign": func(x float64) float64 {
				if x == 0 || x != x {
					return x
				}
				return math.Copysign(1, x)
			}}[name]
		if name == "power" {
			return func(a []*table.Vector, to *table.Vector, i int) (err error) {
				to.Floats[i], err = floatOf("^", a[0].Floats[i], a[1].Floats[i])
				return err
			}
		}
		if f == nil {
			return nil
		}
		return func(a []*table.Vector, to *table.Vector, i int) error {
			x := a[0].Floats[i]
			r := f(x)
			to.Floats[i] = r
			switch {
			case name == "ln" && x <= 0:
				return errLogarithm
			case name == "sqrt" && x < 0:
				return errSquareRoot
			case math.IsInf(r, 0) && !math.IsInf(x, 0):
				return OutOfRange(kind)
			}
			return nil
		}
	case table.InNumbers:
		if name == "mod" {
			return func(a []*table.Vector, to *table.Vector, i int) (err error) {
				to.Numbers[i], err = a[0].Numbers[i].Remainder(a[1].Numbers[i])
				return err
			}
		}
		f := map[string]func(n table.Number, digits int32) (table.Number, error){
			"negative": func(n table.Number, _ int32) (table.Number, error) { return n.Negative(), nil },
			"abs": func(n table.Number, _ int32) (table.Number, error) {
				if n.Sign() < 0 {
					n = n.Negative()
				}
				return n, nil
			},
			"sign":  func(n table.Number, _ int32) (table.Number, error) { return table.NumberOf(int64(n.Sign())), nil },
			"ceil":  func(n table.Number, _ int32) (table.Number, error) { return n.Ceiling() },
			"floor": func(n table.Number, _ int32) (table.Number, error) { return n.Floor() },
			"round": table.Number.Round, "trunc": table.Number.Truncate,
		}[name]
		if f == nil {
			return nil
		}
		return func(a []*table.Vector, to *table.Vector, i int) (err error) {
			digits := int32(0)
			if len(a) > 1 {
				digits = int32(min(max(a[1].Integers[i], -100), 100))
			}
			to.Numbers[i], err = f(a[0].Numbers[i], digits)
			return err
		}
	case table.InIntervals:
		if name == "negative" {
			return func(a []*table.Vector, to *table.Vector, i int) error {
				s := a[0].Intervals[i]
				to.Intervals[i] = table.Span{Months: -s.Months, Days: -s.Days, Micros: -s.Micros}
				return nil
			}
		}
	}
	return nil
}

// float makes a kernel of a function of one double.
func float(f func(float64) float64) Kernel {
	return func(a []*table.Vector, to *table.Vector, i int) error {
		x := a[0].Floats[i]
		r := f(x)
		to.Floats[i] = r
		if math.IsNaN(r) && !math.IsNaN(x) {
			return fmt.Errorf("the argument %v is out of range for this function", x)
		}
		if math.IsInf(r, 0) && !math.IsInf(x, 0) {
			return OutOfRange(table.Float64)
		}
		return nil
	}
}

// bitwise returns the kernel of &, |, #, << or >>.
func bitwise(op string, kind table.Kind) Kernel {
	size := map[table.Kind]int64{table.Int16: 16, table.Int32: 32, table.Int64: 64}[kind]
	return func(a []*table.Vector, to *table.Vector, i int) error {
		x, y := a[0].Integers[i], a[1].Integers[i]
		switch op {
		case "&":
			x &= y
		case "|":
			x |= y
		case "#":
			x ^= y
		default:
			by := uint((y%size + size) % size) // the count wraps, as in PostgreSQL on common processors
			if op == ">>" {
				x >>= by
				break
			}
			x <<= by
			switch kind { // bits beyond the type are lost
			case table.Int16:
				x = int64(int16(x))
			case table.Int32:
				x = int64(int32(x))
			}
		}
		to.Integers[i] = x
		return nil
	}
}
