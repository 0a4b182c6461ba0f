package table

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"math/big"
	"math/bits"
	"strconv"
	"strings"
)

// Number is an exact decimal with the value (High·2⁶⁴+Low)·10^-Scale. For example, 1.50 is 150 with scale 2; it
// equals 1.5, but is printed with both digits. A Number has at most MaxDigits digits. The zero value is 0.
type Number struct {
	High  int64
	Low   uint64
	Scale int32
}

// MaxDigits is the maximum precision of a Number: the total number of digits before and after the decimal point.
const MaxDigits = 38

var (
	// ErrDigits is returned if a result has more than MaxDigits digits.
	ErrDigits = errors.New("the result has more than 38 digits")
	// ErrRange matches, with errors.Is, the error for a number that is too large for its type.
	ErrRange = errors.New("out of range")
	// ErrZero is returned for a division by zero.
	ErrZero = errors.New("division by zero")
)

// NumberOf converts an integer to a Number.
func NumberOf(n int64) Number { return Number{High: n >> 63, Low: uint64(n)} }

// small reports whether the units fit into an int64.
func (a Number) small() bool { return a.High == int64(a.Low)>>63 }

var powers = func() (p [MaxDigits + 1]*big.Int) {
	p[0] = big.NewInt(1)
	for i := 1; i < len(p); i++ {
		p[i] = new(big.Int).Mul(p[i-1], big.NewInt(10))
	}
	return p
}()

var word64 = new(big.Int).Lsh(big.NewInt(1), 64)

// units are a number's, of any size.
func (a Number) units() *big.Int {
	n := new(big.Int).Mul(big.NewInt(a.High), word64)
	return n.Add(n, new(big.Int).SetUint64(a.Low))
}

// numberOf makes a Number of units.
func numberOf(n *big.Int, scale int32) (Number, error) {
	if n.CmpAbs(powers[MaxDigits]) >= 0 {
		return Number{}, ErrDigits
	}
	low := new(big.Int).Mod(n, word64) // from 0 on, whatever the sign
	high := new(big.Int).Sub(n, low)
	return Number{High: high.Rsh(high, 64).Int64(), Low: low.Uint64(), Scale: scale}, nil
}

// roundedNumber is like numberOf, but rounds the fraction if there are too many digits.
func roundedNumber(n *big.Int, scale int32) (Number, error) {
	if n.CmpAbs(powers[MaxDigits]) < 0 {
		return numberOf(n, scale)
	}
	excess := int32(len(new(big.Int).Abs(n).String()) - MaxDigits)
	if excess > scale {
		return Number{}, ErrDigits
	}
	return roundedNumber(quotient(n, power(excess)), scale-excess) // Rounding up may add a digit.
}

func power(n int32) *big.Int {
	if int(n) < len(powers) {
		return powers[n]
	}
	return new(big.Int).Exp(big.NewInt(10), big.NewInt(int64(n)), nil)
}

// scaled are the units of a at a scale that is not less than its own.
func (a Number) scaled(scale int32) *big.Int {
	n := a.units()
	if scale > a.Scale {
		n.Mul(n, power(scale-a.Scale))
	}
	return n
}

// tens are the powers of ten that an int64 holds, and limits the greatest numbers that can be multiplied by them.
var tens, limits = func() (tens, limits [19]int64) {
	p := int64(1)
	for i := range tens {
		tens[i], limits[i] = p, math.MaxInt64/p
		p *= 10
	}
	return tens, limits
}()

// at are the units at a scale that is not less than a's own; ok is false where an int64 does not hold them.
func (a Number) at(scale int32) (units int64, ok bool) {
	by := scale - a.Scale
	if !a.small() || int(by) >= len(tens) {
		return 0, false
	}
	n := int64(a.Low)
	return n * tens[by], n <= limits[by] && n >= -limits[by]
}

// Add returns a+b.
func (a Number) Add(b Number) (Number, error) { return a.add(b, numberOf) }

// AddRounded is like Add, but rounds the fraction to fit. It returns ErrDigits only if the integer part is too long.
func (a Number) AddRounded(b Number) (Number, error) { return a.add(b, roundedNumber) }

// fitFunc converts a result that may have too many digits.
type fitFunc func(units *big.Int, scale int32) (Number, error)

func (a Number) add(b Number, fit fitFunc) (Number, error) {
	scale := max(a.Scale, b.Scale)
	x, small := a.at(scale)
	if y, ok := b.at(scale); small && ok {
		if sum := x + y; (x^sum)&(y^sum) >= 0 {
			r := NumberOf(sum)
			r.Scale = scale
			return r, nil
		}
	}
	n := a.scaled(scale)
	return fit(n.Add(n, b.scaled(scale)), scale)
}

// Negative returns -a.
func (a Number) Negative() Number {
	low, borrow := bits.Sub64(0, a.Low, 0)
	return Number{-a.High - int64(borrow), low, a.Scale}
}

// Subtract returns a-b.
func (a Number) Subtract(b Number) (Number, error) { return a.Add(b.Negative()) }

// Multiply returns a·b, with all fractional digits.
func (a Number) Multiply(b Number) (Number, error) { return a.multiply(b, numberOf) }

// MultiplyRounded is like Multiply, but rounds as [Number.AddRounded] does.
func (a Number) MultiplyRounded(b Number) (Number, error) { return a.multiply(b, roundedNumber) }

func (a Number) multiply(b Number, fit fitFunc) (Number, error) {
	if a.small() && b.small() {
		x, y := int64(a.Low), int64(b.Low)
		if p := x * y; x != math.MinInt64 && y != math.MinInt64 && (x == 0 || p/x == y) {
			r := NumberOf(p)
			r.Scale = a.Scale + b.Scale
			return r, nil
		}
	}
	n := a.units()
	return fit(n.Mul(n, b.units()), a.Scale+b.Scale)
}

// Divide returns a/b, with the scale that PostgreSQL chooses, which gives at least 16 significant digits.
func (a Number) Divide(b Number) (Number, error) { return a.divide(b, numberOf) }

// DivideRounded is like Divide, but rounds as [Number.AddRounded] does.
func (a Number) DivideRounded(b Number) (Number, error) { return a.divide(b, roundedNumber) }

func (a Number) divide(b Number, fit fitFunc) (Number, error) {
	if b.Sign() == 0 {
		return Number{}, ErrZero
	}
	scale := quotientScale(a, b)
	if by := scale + b.Scale - a.Scale; a.small() && b.small() && by >= 0 && int(by) < len(tens) {
		return smallQuotient(a, b, uint64(tens[by]), scale), nil
	}
	n, d := a.units(), b.units()
	if by := scale + b.Scale - a.Scale; by >= 0 {
		n.Mul(n, power(by))
	} else {
		d.Mul(d, power(-by))
	}
	return fit(quotient(n, d), scale)
}

// magnitude is that of the units of a small number.
func (a Number) magnitude() uint64 { return (a.Low ^ uint64(a.High)) - uint64(a.High) }

// smallQuotient is that of small numbers, the first of which is multiplied by 10¹⁸ at most: it has 37 digits at most.
func smallQuotient(a, b Number, times uint64, scale int32) Number {
	high, low := bits.Mul64(a.magnitude(), times)
	d := b.magnitude()
	low, rest := bits.Div64(high%d, low, d)
	q := Number{High: int64(high / d), Low: low, Scale: scale}
	if rest >= d-rest {
		q.Low++
		if q.Low == 0 {
			q.High++
		}
	}
	if a.High != b.High {
		return q.Negative()
	}
	return q
}

// quotient is n/d, rounded half away from zero.
func quotient(n, d *big.Int) *big.Int {
	q, r := new(big.Int).QuoRem(n, d, new(big.Int))
	if r.Lsh(r.Abs(r), 1).CmpAbs(d) >= 0 {
		q.Add(q, big.NewInt(int64(n.Sign()*d.Sign())))
	}
	return q
}

// quotientScale is select_div_scale of PostgreSQL's numeric.c, which counts in digits of four decimal ones.
func quotientScale(a, b Number) int32 {
	weight := func(n Number) (weight int32, first int) {
		digits := strconv.AppendUint(make([]byte, 0, MaxDigits+4), n.magnitude(), 10)
		if !n.small() {
			s := n.units()
			digits = []byte(s.Abs(s).String())
		}
		if n.Sign() == 0 {
			return 0, 0
		}
		before := int32(len(digits)) - n.Scale // digits before the point
		weight = (before+3)>>2 - 1
		lead := int(before - 4*weight) // decimal ones in the first
		for _, digit := range append(digits, "0000"...)[:lead] {
			first = 10*first + int(digit-'0')
		}
		return weight, first
	}
	wa, fa := weight(a)
	wb, fb := weight(b)
	w := wa - wb
	if fa <= fb {
		w--
	}
	return min(max(16-4*w, a.Scale, b.Scale, 0), 1000)
}

// Remainder returns the remainder of a/b, with the sign of a.
func (a Number) Remainder(b Number) (Number, error) {
	if b.Sign() == 0 {
		return Number{}, ErrZero
	}
	scale := max(a.Scale, b.Scale)
	n := a.scaled(scale)
	return numberOf(n.Rem(n, b.scaled(scale)), scale)
}

// Sign returns -1, 0 or 1.
func (a Number) Sign() int {
	switch {
	case a.High < 0:
		return -1
	case a.High == 0 && a.Low == 0:
		return 0
	}
	return 1
}

// Compare returns -1, 0 or 1 if a is less than, equal to or greater than b.
func (a Number) Compare(b Number) int {
	if a.Scale != b.Scale {
		scale := max(a.Scale, b.Scale)
		x, small := a.at(scale)
		if y, ok := b.at(scale); small && ok {
			return cmp.Compare(x, y)
		}
		return a.scaled(scale).Cmp(b.scaled(scale))
	}
	switch {
	case a.High < b.High || a.High == b.High && a.Low < b.Low:
		return -1
	case a == b:
		return 0
	}
	return 1
}

// Round rounds a, half away from zero, to scale fractional digits. A negative scale rounds to the left of the decimal
// point.
func (a Number) Round(scale int32) (Number, error) { return a.cut(scale, halfAwayFromZero) }

// Truncate is like Round, but discards the excess digits.
func (a Number) Truncate(scale int32) (Number, error) { return a.cut(scale, towardZero) }

// Floor returns the greatest integer that is not greater than a.
func (a Number) Floor() (Number, error) { return a.cut(0, down) }

// Ceiling returns the least integer that is not less than a.
func (a Number) Ceiling() (Number, error) {
	r, err := a.Negative().Floor()
	return r.Negative(), err
}

type roundingMode uint8

const (
	halfAwayFromZero roundingMode = iota
	towardZero
	down
)

// scaledNumber returns the number with some units at a scale.
func scaledNumber(units int64, scale int32) Number {
	return Number{High: units >> 63, Low: uint64(units), Scale: scale}
}

func (a Number) cut(scale int32, mode roundingMode) (Number, error) {
	switch {
	case scale == a.Scale:
		return a, nil
	case scale > a.Scale:
		if units, ok := a.at(scale); ok {
			return scaledNumber(units, scale), nil
		}
		return numberOf(a.scaled(scale), scale)
	case !a.small() || scale < 0 || int(a.Scale-scale) >= len(tens):
		return a.cutBig(scale, mode)
	}
	d := tens[a.Scale-scale]
	q, r := int64(a.Low)/d, int64(a.Low)%d
	if mode == halfAwayFromZero && 2*r >= d {
		q++
	} else if mode == halfAwayFromZero && -2*r >= d || mode == down && r < 0 {
		q--
	}
	return scaledNumber(q, scale), nil
}

// cutBig reduces the scale of any number.
func (a Number) cutBig(scale int32, mode roundingMode) (Number, error) {
	n, d := a.units(), power(min(a.Scale-scale, 2*MaxDigits))
	switch mode {
	case halfAwayFromZero:
		n = quotient(n, d)
	case towardZero:
		n.Quo(n, d)
	case down:
		n.Div(n, d) // Euclidean division rounds down, as d is positive.
	}
	if scale < 0 {
		return numberOf(n.Mul(n, power(min(-scale, 2*MaxDigits))), 0)
	}
	return numberOf(n, scale)
}

// Fit rounds a to the scale of the type t, and returns an error if the result exceeds the precision of t.
func (a Number) Fit(t Type) (Number, error) {
	if t.Digits == 0 {
		return a, nil
	}
	r, err := a.Round(int32(t.Scale))
	if err == nil && t.Digits < MaxDigits && !r.fits(t.Digits) {
		err = errorOf(ErrRange, "%s has more than %d digits before the decimal point, and does not fit into %s", a, t.Digits-t.Scale, t)
	}
	return r, err
}

// fits reports whether the units have at most some digits.
func (a Number) fits(digits int) bool {
	if a.small() {
		return digits >= len(tens) || a.magnitude() < uint64(tens[digits])
	}
	return a.units().CmpAbs(powers[digits]) < 0
}

// Plain returns a without trailing fractional zeros, so that equal numbers have the same representation.
func (a Number) Plain() Number {
	for a.Scale > 0 {
		if a.small() {
			n := int64(a.Low)
			if n%10 != 0 {
				return a
			}
			a = scaledNumber(n/10, a.Scale-1)
			continue
		}
		q, r := new(big.Int).QuoRem(a.units(), powers[1], new(big.Int))
		if r.Sign() != 0 {
			return a
		}
		a, _ = numberOf(q, a.Scale-1) // it has fewer digits than before
	}
	return a
}

// Integer returns a rounded half away from zero. ok is false if the result does not fit in 64 bits.
func (a Number) Integer() (n int64, ok bool) {
	r, err := a.Round(0)
	return int64(r.Low), err == nil && r.small()
}

// Float returns the floating-point number nearest to a.
func (a Number) Float() float64 {
	if a.Scale == 0 && a.small() {
		return float64(int64(a.Low))
	}
	if a.small() && a.magnitude() <= 1<<53 && uint(a.Scale) < uint(len(tens)) { // Both operands are exact, so only the quotient is rounded.
		return float64(int64(a.Low)) / float64(tens[a.Scale])
	}
	f, _ := strconv.ParseFloat(a.String(), 64) // it is a number, and not too large
	return f
}

// NumberOfFloat converts f with 15 significant digits, as PostgreSQL does.
func NumberOfFloat(f float64) (Number, error) {
	// If a decimal of up to 15 digits is nearest to f, it is the result. Most values, such as prices, have such a decimal.
	for scale, ten := range tens[:10] {
		units := math.Round(f * float64(ten))
		if !(math.Abs(units) < 1e15) {
			break
		}
		if units/float64(ten) == f {
			return scaledNumber(int64(units), int32(scale)), nil
		}
	}
	return ParseNumber(strconv.FormatFloat(f, 'e', 14, 64))
}

// ParseNumber reads a number such as -12.50 or 1.5e3.
func ParseNumber(s string) (Number, error) {
	bad := func() (Number, error) { return Number{}, fmt.Errorf("%.40q is not a valid number", s) }
	digits, exponent, _ := strings.Cut(strings.ToLower(strings.TrimSpace(s)), "e")
	scale := 0
	if exponent != "" {
		n, err := strconv.Atoi(exponent)
		if err != nil || n > 1000 || n < -1000 {
			return bad()
		}
		scale = -n
	} else if strings.HasSuffix(strings.ToLower(s), "e") {
		return bad()
	}
	whole, part, _ := strings.Cut(digits, ".")
	if exponent != "" {
		part = strings.TrimRight(part, "0") // of a float
	}
	scale += len(part)
	digits = whole + part
	if strings.Trim(digits, "+-") == "" || strings.Contains(digits, "_") || len(digits) > 2000 || len(part) > 0 && !('0' <= part[0] && part[0] <= '9') {
		return bad()
	}
	if len(digits) < 19 {
		n, err := strconv.ParseInt(digits, 10, 64)
		if err != nil {
			return bad()
		}
		if scale >= 0 {
			r := NumberOf(n)
			r.Scale = int32(scale)
			return r, nil
		}
	}
	n, ok := new(big.Int).SetString(digits, 10)
	if !ok {
		return bad()
	}
	if scale < 0 {
		n.Mul(n, power(int32(-scale)))
		scale = 0
	}
	return numberOf(n, int32(scale))
}

// String formats the number with all digits of its scale.
func (a Number) String() string {
	var digits string
	if a.small() {
		digits = strconv.FormatInt(int64(a.Low), 10)
	} else {
		digits = a.units().String()
	}
	if a.Scale <= 0 {
		return digits
	}
	sign := ""
	if digits[0] == '-' {
		sign, digits = "-", digits[1:]
	}
	if missing := int(a.Scale) + 1 - len(digits); missing > 0 {
		digits = strings.Repeat("0", missing) + digits
	}
	at := len(digits) - int(a.Scale)
	return sign + digits[:at] + "." + digits[at:]
}
