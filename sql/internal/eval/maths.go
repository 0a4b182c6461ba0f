package eval

import (
	"errors"
	"fmt"
	"math"

	"github.com/weirflow/weir/table"
)

// float makes a rowFunc of a function of one float.
func float(f func(float64) float64) rowFunc {
	return func(a []*table.Vector, to *table.Vector, i int) error {
		x := a[0].Floats[i]
		r := f(x)
		if to.Floats[i] = r; math.IsNaN(r) && !math.IsNaN(x) {
			return fmt.Errorf("%v is out of the range of this function", x)
		}
		if math.IsInf(r, 0) && !math.IsInf(x, 0) {
			return outOf(table.Float64)
		}
		return nil
	}
}

func init() {
	for name, f := range map[string]func(float64) float64{"cbrt": math.Cbrt, "sin": math.Sin, "cos": math.Cos, "tan": math.Tan, "asin": math.Asin, "acos": math.Acos, "atan": math.Atan,
		"sinh": math.Sinh, "cosh": math.Cosh, "tanh": math.Tanh, "asinh": math.Asinh, "acosh": math.Acosh, "atanh": math.Atanh, "cot": func(x float64) float64 { return 1 / math.Tan(x) },
		"degrees": func(x float64) float64 { return x * (180 / math.Pi) }, "radians": func(x float64) float64 { return x * (math.Pi / 180) }} {
		rowFuncs[name] = float(f)
	}
	// Of degrees the results are exact where people know them.
	exact := func(f func(float64) float64, known map[float64]float64, period float64) rowFunc {
		return float(func(x float64) float64 {
			r := math.Mod(x, period)
			if r < 0 {
				r += period
			}
			if y, ok := known[r]; ok {
				return y
			}
			return f(r * (math.Pi / 180))
		})
	}
	sine := map[float64]float64{0: 0, 30: 0.5, 90: 1, 150: 0.5, 180: 0, 210: -0.5, 270: -1, 330: -0.5}
	rowFuncs["sind"] = exact(math.Sin, sine, 360)
	rowFuncs["cosd"] = exact(math.Cos, map[float64]float64{0: 1, 60: 0.5, 90: 0, 120: -0.5, 180: -1, 240: -0.5, 270: 0, 300: 0.5}, 360)
	rowFuncs["tand"] = exact(math.Tan, map[float64]float64{0: 0, 45: 1, 90: math.Inf(1), 135: -1}, 180)
	rowFuncs["cotd"] = exact(func(x float64) float64 { return 1 / math.Tan(x) }, map[float64]float64{0: math.Inf(1), 45: 1, 90: 0, 135: -1}, 180)
	inverse := func(f func(float64) float64, known map[float64]float64) rowFunc {
		return float(func(x float64) float64 {
			if y, ok := known[x]; ok {
				return y
			}
			return f(x) * (180 / math.Pi)
		})
	}
	rowFuncs["asind"] = inverse(math.Asin, map[float64]float64{0.5: 30, -0.5: -30, 1: 90, -1: -90})
	rowFuncs["acosd"] = inverse(math.Acos, map[float64]float64{0.5: 60, -0.5: 120, 0: 90, -1: 180})
	rowFuncs["atand"] = inverse(math.Atan, map[float64]float64{1: 45, -1: -45})
	rowFuncs["atan2d"] = func(a []*table.Vector, to *table.Vector, i int) error {
		to.Floats[i] = math.Atan2(a[0].Floats[i], a[1].Floats[i]) * (180 / math.Pi)
		return nil
	}
	rowFuncs["gamma"] = float(math.Gamma)
	rowFuncs["lgamma"] = float(func(x float64) float64 { y, _ := math.Lgamma(x); return y })
	rowFuncs["pi"] = func(_ []*table.Vector, to *table.Vector, i int) error {
		to.Floats[i] = math.Pi
		return nil
	}
	rowFuncs["atan2"] = func(a []*table.Vector, to *table.Vector, i int) error {
		to.Floats[i] = math.Atan2(a[0].Floats[i], a[1].Floats[i])
		return nil
	}
	rowFuncs["log"] = func(a []*table.Vector, to *table.Vector, i int) error {
		var x, base float64
		if len(a) == 1 {
			x, base = a[0].Floats[i], 10
		} else {
			x, base = a[1].Numbers[i].Float(), a[0].Numbers[i].Float()
		}
		if x <= 0 || base <= 0 {
			return errors.New("there is a logarithm of numbers above zero only")
		}
		if to.Floats[i] = math.Log(x) / math.Log(base); base == 10 {
			to.Floats[i] = math.Log10(x)
		}
		if base == 1 {
			return table.ErrZero
		}
		return nil
	}
	rowFuncs["div"] = func(a []*table.Vector, to *table.Vector, i int) error {
		n, err := a[0].Numbers[i].Divide(a[1].Numbers[i])
		if err == nil {
			n, err = n.Truncate(0)
		}
		to.Numbers[i] = n
		return err
	}
	divisor := func(x, y int64) int64 {
		for y != 0 {
			x, y = y, x%y
		}
		return max(x, -x)
	}
	rowFuncs["gcd"] = func(a []*table.Vector, to *table.Vector, i int) error {
		if to.Integers[i] = divisor(a[0].Integers[i], a[1].Integers[i]); to.Integers[i] < 0 {
			return outOf(table.Int64)
		}
		return nil
	}
	rowFuncs["lcm"] = func(a []*table.Vector, to *table.Vector, i int) error {
		x, y := a[0].Integers[i], a[1].Integers[i]
		if to.Integers[i] = 0; x == 0 || y == 0 {
			return nil
		}
		r, ok, _ := IntegerOf("*", x/divisor(x, y), y)
		if to.Integers[i] = max(r, -r); !ok || r == math.MinInt64 {
			return outOf(table.Int64)
		}
		return nil
	}
	rowFuncs["scale"] = count(func(a []*table.Vector, i int) int { return int(a[0].Numbers[i].Scale) })
	rowFuncs["min_scale"] = count(func(a []*table.Vector, i int) int { return int(a[0].Numbers[i].Plain().Scale) })
	rowFuncs["trim_scale"] = func(a []*table.Vector, to *table.Vector, i int) error {
		to.Numbers[i] = a[0].Numbers[i].Plain()
		return nil
	}
	rowFuncs["inverse"] = func(a []*table.Vector, to *table.Vector, i int) error {
		to.Integers[i] = ^a[0].Integers[i]
		return nil
	}
}

// bitwise is for & | # << >>.
func bitwise(op string, kind table.Kind) rowFunc {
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
			by := uint((y%size + size) % size) // as the processors do that PostgreSQL runs on
			if op == ">>" {
				x >>= by
				break
			}
			switch x <<= by; kind { // what goes beyond the type is cut off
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

// absent says that row i has no value.
func absent(to *table.Vector, i int) {
	to.SetNull(i, max(len(to.Texts), len(to.Integers), len(to.Bools), len(to.Floats), len(to.Numbers), len(to.Intervals)))
}
