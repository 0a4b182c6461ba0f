package function

import (
	"errors"
	"math"
	"math/big"
	"strconv"
	"strings"
	"sync"

	"github.com/weirflow/weir/table"
)

// The roots, powers and logarithms of a numeric are computed in binary floating point with far more digits than a
// numeric has, and then rounded to the scale that PostgreSQL 17 chooses.

const (
	workingBits = 320
	// trustedDigits is the number of digits that are free of the working error. Rounding to them first restores a
	// result that has a short decimal form, so that a tie is rounded away from zero.
	trustedDigits = 50
	// significantDigits is the precision that the scale of a result aims at.
	significantDigits = 16
	maxScale          = 1000
)

var (
	errLogarithm    = errors.New("cannot take the logarithm of zero or of a negative number")
	errSquareRoot   = errors.New("cannot take the square root of a negative number")
	errComplexPower = errors.New("a negative number raised to a non-integer power has no real result")
	errPowerOfZero  = errors.New("zero raised to a negative power is undefined")
)

var numericFunctions = []Function{
	{Name: RealToNumeric, Class: Operator, Kernel: realToNumeric},
	{Name: "numeric sqrt", Class: Operator, Kernel: ofNumber(numericSqrt)},
	{Name: "numeric exp", Class: Operator, Kernel: ofNumber(numericExp)},
	{Name: "numeric ln", Class: Operator, Kernel: ofNumber(numericLn)},
	{Name: "numeric power", Class: Operator, Kernel: ofNumbers(numericPower)},
	{Name: "numeric log", Class: Operator, New: infallible(func(e *Call) Kernel {
		if len(e.Args) == 2 {
			return ofNumbers(numericLog)
		}
		return ofNumber(func(x table.Number) (table.Number, error) { return numericLog(table.NumberOf(10), x) })
	})},
}

// NumericVariant returns the variant of a function of doubles that takes and returns numerics, or nil.
func (f *Function) NumericVariant() *Function { return Lookup("numeric " + f.Name) }

// RealToNumeric is PostgreSQL's cast of a real, which keeps the six digits that are always significant.
const RealToNumeric = "real to numeric"

func realToNumeric(a []*table.Vector, to *table.Vector, i int) (err error) {
	var text [16]byte
	rounded, _ := strconv.ParseFloat(string(strconv.AppendFloat(text[:0], a[0].Floats[i], 'g', 6, 64)), 64) // It is a number.
	to.Numbers[i], err = numberOfFloat(rounded, table.Float64)
	return err
}

func ofNumber(f func(table.Number) (table.Number, error)) Kernel {
	return func(a []*table.Vector, to *table.Vector, i int) (err error) {
		to.Numbers[i], err = f(a[0].Numbers[i])
		return err
	}
}

func ofNumbers(f func(x, y table.Number) (table.Number, error)) Kernel {
	return func(a []*table.Vector, to *table.Vector, i int) (err error) {
		to.Numbers[i], err = f(a[0].Numbers[i], a[1].Numbers[i])
		return err
	}
}

// integerQuotient implements div. Revision 0 truncates the rounded quotient.
func integerQuotient(e *Call) Kernel {
	if e.Revised {
		return ofNumbers(truncatedQuotient)
	}
	return ofNumbers(func(x, y table.Number) (table.Number, error) {
		n, err := x.Divide(y)
		if err != nil {
			return n, err
		}
		return n.Truncate(0)
	})
}

func truncatedQuotient(x, y table.Number) (table.Number, error) {
	if y.Sign() == 0 {
		return y, table.ErrZero
	}
	if a, b, ok := Aligned(&x, &y); ok {
		return table.NumberOf(a / b), nil
	}
	q := new(big.Rat).Quo(rational(x.String()), rational(y.String()))
	return table.ParseNumber(new(big.Int).Quo(q.Num(), q.Denom()).String())
}

func numericSqrt(x table.Number) (table.Number, error) {
	if x.Sign() < 0 {
		return x, errSquareRoot
	}
	groups := int(FloorDiv(int64(leadingPower(x)), 4)) // PostgreSQL estimates the result from groups of four digits.
	return roundedResult(wide(0).Sqrt(widen(x)), 2*groups+1, x.Scale)
}

func numericExp(x table.Number) (table.Number, error) {
	exponent := widen(x)
	return exponential(exponent, exponentialWeight(exponent), x.Scale)
}

func numericLn(x table.Number) (table.Number, error) {
	if x.Sign() <= 0 {
		return x, errLogarithm
	}
	ln := wideLn(widen(x))
	return roundedResult(ln, logarithmWeight(x), x.Scale)
}

func numericLog(base, x table.Number) (table.Number, error) {
	if x.Sign() <= 0 || base.Sign() <= 0 {
		return x, errLogarithm
	}
	dividend := wideLn(widen(x))
	divisor := wideLn(widen(base))
	if divisor.Sign() == 0 {
		return x, table.ErrZero
	}
	weight := logarithmWeight(x) - logarithmWeight(base)
	return roundedResult(dividend.Quo(dividend, divisor), weight, max(x.Scale, base.Scale))
}

func numericPower(x, y table.Number) (table.Number, error) {
	exponent := y.Plain()
	switch {
	case x.Sign() == 0 && y.Sign() < 0:
		return x, errPowerOfZero
	case x.Sign() == 0:
		return roundedResult(wide(int64(Bit(y.Sign() == 0))), 0, x.Scale)
	case x.Sign() < 0 && exponent.Scale > 0:
		return x, errComplexPower
	}
	scale := max(x.Scale, y.Scale)
	const margin = 1 + 1e-12 // The logarithm of a power of ten must not fall short of its integer.
	weight := y.Float() * math.Log10(math.Abs(x.Float())) * margin
	n, ok := exponent.Integer()
	isInteger := ok && exponent.Scale == 0 && Fits(n, table.Int32)
	if isInteger && n >= 0 && n <= table.MaxDigits && weight > -maxScale {
		return roundedResult(smallPower(widen(x), n), int(weight), scale)
	}
	ln := wideLn(wide(0).Abs(widen(x)))
	ln.Mul(ln, widen(y))
	if !isInteger || math.IsInf(weight, 0) || math.IsNaN(weight) {
		weight = exponentialWeight(ln)
	}
	result, err := exponential(ln, weight, scale)
	if x.Sign() < 0 && exponent.Low%2 == 1 {
		result = result.Negative()
	}
	return result, err
}

// smallPower computes the usual powers, such as squares and powers of ten, by multiplication.
func smallPower(x *big.Float, n int64) *big.Float {
	product := wide(1)
	for range n {
		product.Mul(product, x)
	}
	return product
}

// exponentialWeight estimates the power of ten of e to the power of x.
func exponentialWeight(x *big.Float) float64 {
	estimate, _ := x.Float64()
	const log10E = 0.434294481903252 // Its rounding in PostgreSQL decides the scale near a power of ten.
	return estimate * log10E
}

// exponential returns e to the power of x, whose power of ten is about weight.
func exponential(x *big.Float, weight float64, leastScale int32) (table.Number, error) {
	switch {
	case weight > table.MaxDigits+1:
		return table.Number{}, table.ErrDigits
	case weight < -maxScale-1:
		return table.Number{Scale: maxScale}, nil
	}
	return roundedResult(wideExp(x), int(weight), leastScale)
}

// leadingPower returns the power of ten of the first digit of x, or 0 for zero.
func leadingPower(x table.Number) int {
	if x.Sign() == 0 {
		return 0
	}
	units := table.Number{High: x.High, Low: x.Low}
	return len(strings.TrimPrefix(units.String(), "-")) - 1 - int(x.Scale)
}

// logarithmWeight estimates the power of ten of the natural logarithm of x. Like PostgreSQL, it uses the first two groups
// of four digits.
func logarithmWeight(x table.Number) int {
	if f := x.Float(); f >= 0.9 && f <= 1.1 {
		distance, _ := x.Subtract(table.NumberOf(1)) // It has no more digits than x.
		return leadingPower(distance)
	}
	power := leadingPower(x)
	last := 4 * (int(FloorDiv(int64(power), 4)) - 1)
	digits := table.Number{High: x.High, Low: x.Low}.String() + "0000000"
	leading, _ := strconv.ParseFloat(digits[:power-last+1], 64) // x is positive.
	estimate := math.Log(leading) + float64(last)*math.Ln10
	return int(math.Log10(math.Abs(estimate)))
}

// roundedResult converts a result whose power of ten is about weight. The fraction is shortened if it does not fit.
func roundedResult(x *big.Float, weight int, leastScale int32) (table.Number, error) {
	text, power := scientific(x)
	exact := rational(text)
	scale := min(max(significantDigits-weight, int(leastScale)), maxScale, table.MaxDigits-1-power)
	for ; scale >= 0; scale-- { // Rounding up may add a digit.
		if n, err := table.ParseNumber(exact.FloatString(scale)); err == nil {
			return n, nil
		}
	}
	return table.Number{}, table.ErrDigits
}

// scientific returns the trusted digits of x in scientific notation, and its exponent.
func scientific(x *big.Float) (text string, power int) {
	text = x.Text('e', trustedDigits-1)
	_, exponent, _ := strings.Cut(text, "e")
	power, _ = strconv.Atoi(exponent) // x is finite.
	return text, power
}

// rational converts the text of a valid number.
func rational(text string) *big.Rat {
	r, _ := new(big.Rat).SetString(text)
	return r
}

func wide(n int64) *big.Float { return new(big.Float).SetPrec(workingBits).SetInt64(n) }

func widen(x table.Number) *big.Float { return wide(0).SetRat(rational(x.String())) }

func negligible(term *big.Float) bool { return term.Sign() == 0 || term.MantExp(nil) < -workingBits }

// wideExp halves x until the Taylor series converges quickly, and squares the sum as often.
func wideExp(x *big.Float) *big.Float {
	halvings := max(x.MantExp(nil)+8, 0)
	small := wide(0).SetMantExp(x, -halvings)
	sum := wide(1)
	term := wide(1)
	divisor := new(big.Float)
	for n := int64(1); !negligible(term); n++ {
		term.Mul(term, small)
		term.Quo(term, divisor.SetInt64(n))
		sum.Add(sum, term)
	}
	for range halvings {
		sum.Mul(sum, sum)
	}
	return sum
}

var ln2 = sync.OnceValue(func() *big.Float { return lnSeries(wide(2)) })

// wideLn splits a positive x into a power of two and a factor near 1.
func wideLn(x *big.Float) *big.Float {
	factor := wide(0)
	twos := x.MantExp(factor)
	if factor.Cmp(big.NewFloat(math.Sqrt2/2)) < 0 {
		factor.SetMantExp(factor, 1)
		twos--
	}
	ln := wide(0).Mul(wide(int64(twos)), ln2())
	return ln.Add(ln, lnSeries(factor))
}

// lnSeries sums ln x = 2 (z + z³/3 + z⁵/5 + …), where z = (x - 1) / (x + 1).
func lnSeries(x *big.Float) *big.Float {
	power := wide(0).Quo(wide(0).Sub(x, wide(1)), wide(0).Add(x, wide(1)))
	square := wide(0).Mul(power, power)
	sum := wide(0)
	term := wide(0)
	divisor := new(big.Float)
	for n := int64(1); !negligible(power); n += 2 {
		sum.Add(sum, term.Quo(power, divisor.SetInt64(n)))
		power.Mul(power, square)
	}
	return sum.SetMantExp(sum, 1)
}
