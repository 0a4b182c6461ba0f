package function

import (
	"math"
	"math/bits"

	"github.com/weirflow/weir/table"
)

// magnitude is the absolute unscaled value of a decimal. A quotient has about 20 digits, so it and whatever is computed
// from it exceed 64 bits, for which the methods of [table.Number] allocate.
type magnitude struct{ high, low uint64 }

// maxMagnitudeHigh is the high word of 10³⁸.
const maxMagnitudeHigh = 0x4b3b4ca85a86c47a

func magnitudeOf(x table.Number) magnitude {
	if x.High < 0 {
		x = x.Negative()
	}
	return magnitude{uint64(x.High), x.Low}
}

func (m magnitude) number(negative bool, scale int32) table.Number {
	x := table.Number{High: int64(m.high), Low: m.low, Scale: scale}
	if negative {
		return x.Negative()
	}
	return x
}

// times reports false if the product may have more than 38 digits.
func (m magnitude) times(by uint64) (_ magnitude, ok bool) {
	middle, low := bits.Mul64(m.low, by)
	lost, high := bits.Mul64(m.high, by)
	high, carry := bits.Add64(high, middle, 0)
	return magnitude{high, low}, lost|carry == 0 && high < maxMagnitudeHigh
}

// shifted appends some zeros, and reports what times does.
func (m magnitude) shifted(digits int32) (_ magnitude, ok bool) {
	for ok = true; ok && digits > 0; digits -= maxNarrowDigits {
		m, ok = m.times(uint64(tens[min(digits, maxNarrowDigits)]))
	}
	return m, ok
}

// over returns (m + bias) / by, rounded down.
func (m magnitude) over(by, bias uint64) (q magnitude) {
	low, carry := bits.Add64(m.low, bias, 0)
	high := m.high + carry
	if high >= by {
		q.high = high / by
		high %= by
	}
	q.low, _ = bits.Div64(high, low, by)
	return q
}

// exactly computes a op b in 128 bits. It reports false if that may not be enough, or if the operation fails.
func exactly(op byte, a, b table.Number) (_ table.Number, ok bool) {
	x, y := magnitudeOf(a), magnitudeOf(b)
	negative := a.High^b.High < 0
	switch {
	case op == '+':
		return exactSum(a, b)
	case op == '-':
		return exactSum(a, b.Negative())
	case op == '*' && min(x.high, y.high) == 0:
		if y.high != 0 {
			x, y = y, x
		}
		x, ok = x.times(y.low)
		return x.number(negative, a.Scale+b.Scale), ok
	case op == '/' && x.high|y.high == 0:
		q, scale, ok := quotient(x.low, a.Scale, y.low, b.Scale)
		return q.number(negative, scale), ok
	}
	return a, false
}

// quotient divides two magnitudes at the scale that PostgreSQL chooses. It reports what [exactly] does.
func quotient(x uint64, leftScale int32, y uint64, rightScale int32) (q magnitude, scale int32, ok bool) {
	if x|y > math.MaxInt64 || y == 0 {
		return q, 0, false
	}
	leftWeight, leftDigit := leadingDigit(x, leftScale)
	rightWeight, rightDigit := leadingDigit(y, rightScale)
	scale = max(16-4*(leftWeight-rightWeight-int32(Bit(leftDigit <= rightDigit))), leftScale, rightScale, 0)
	q, ok = magnitude{low: x}.shifted(scale + rightScale - leftScale)
	return q.over(y, y/2), scale, ok && scale <= table.MaxDigits && rightScale >= 0
}

func exactSum(a, b table.Number) (table.Number, bool) {
	if a.Scale > b.Scale {
		a, b = b, a
	}
	x, ok := magnitudeOf(a).shifted(b.Scale - a.Scale)
	a = x.number(a.High < 0, b.Scale)
	low, carry := bits.Add64(a.Low, b.Low, 0)
	sum := table.Number{High: a.High + b.High + int64(carry), Low: low, Scale: b.Scale}
	return sum, ok && magnitudeOf(sum).high < maxMagnitudeHigh // A sum that wraps around exceeds that bound too.
}

// leadingDigit returns the position and the value of the first digit of a decimal in base 10,000, from which PostgreSQL
// derives the scale of a quotient.
func leadingDigit(units uint64, scale int32) (weight int32, digit uint64) {
	if units == 0 {
		return 0, 0
	}
	digits := int32(bits.Len64(units)) * 1233 >> 12 // The factor is log₁₀ 2.
	digits += int32(Bit(units >= uint64(tens[digits])))
	weight = (digits-scale+3)>>2 - 1
	rest := scale + 4*weight // the number of decimal digits after that digit
	if rest <= 0 {
		return weight, units * uint64(tens[-rest])
	}
	return weight, units / uint64(tens[rest])
}

// roundedUnits returns the unscaled value of x at a scale, rounded as by a function. It reports whether that fits.
func roundedUnits(name string, x table.Number, scale int32) (units int64, ok bool) {
	m, ok := magnitudeOf(x).shifted(scale - x.Scale)
	for digits := x.Scale - scale; digits > 0 && m != (magnitude{}); digits -= maxNarrowDigits {
		by := uint64(tens[min(digits, maxNarrowDigits)])
		if name == "round" && digits > maxNarrowDigits { // Only the first of the removed digits decides.
			m = m.over(by, 0)
		} else {
			m = m.over(by, roundingBias(name, by, x.High < 0))
		}
	}
	return int64(m.number(x.High < 0, scale).Low), ok && m.high == 0 && m.low <= math.MaxInt64
}

// nearestFloat is like [table.Number.Float].
func nearestFloat(x table.Number) float64 {
	const maxScale = 27 // 5²⁷ fits in 64 bits.
	m := magnitudeOf(x)
	if m == (magnitude{}) || x.Scale < 0 || x.Scale > maxScale {
		return x.Float()
	}
	half := x.Scale / 2
	fives := uint64(tens[half]>>half) * uint64(tens[x.Scale-half]>>(x.Scale-half))
	// A dividend of 127 bits and a divisor of 64 give a quotient of at least 63, whose last bit records any remainder.
	exponent := bits.LeadingZeros64(fives) - int(x.Scale)
	if m.high == 0 {
		m = magnitude{m.low >> 1, m.low << 63}
		exponent -= 63
	}
	shift := bits.LeadingZeros64(m.high) - 1
	q, rest := bits.Div64(m.high<<shift|m.low>>(64-shift), m.low<<shift, fives<<bits.LeadingZeros64(fives))
	return math.Copysign(math.Ldexp(float64(q|min(rest, 1)), exponent-shift), float64(x.High))
}
