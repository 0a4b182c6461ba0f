package function

import (
	"math/bits"
	"slices"

	"github.com/weirflow/weir/internal/base/kernel"
	"github.com/weirflow/weir/internal/base/vector"
	"github.com/weirflow/weir/table"
)

// tens are the powers of ten that an int64 holds.
var tens = [...]int64{1, 1e1, 1e2, 1e3, 1e4, 1e5, 1e6, 1e7, 1e8, 1e9, 1e10, 1e11, 1e12, 1e13, 1e14, 1e15, 1e16, 1e17, 1e18}

// maxNarrowDigits is the greatest precision whose values all fit in an int64.
const maxNarrowDigits = int32(len(tens) - 1)

// AreNarrow reports whether the values of two vectors are narrow decimals.
func AreNarrow(a, b *table.Vector) bool {
	a, _ = valuesOf(a, 0)
	b, _ = valuesOf(b, 0)
	return a.Form.Narrow && b.Form.Narrow
}

// Rescaler converts narrow decimals to a common scale. It reuses its memory.
type Rescaler struct{ scaled []int64 }

// Align returns n values of two vectors of integers or narrow decimals, or one value of a constant, at the greater of
// their scales. It reports false if a value overflows.
func (r *Rescaler) Align(left, right *table.Vector, n int) (a, b []int64, scale int32, ok bool) {
	a, leftScale := unitsOf(left, n)
	b, rightScale := unitsOf(right, n)
	if leftScale < rightScale {
		a, ok = r.multiply(a, rightScale-leftScale)
	} else {
		b, ok = r.multiply(b, leftScale-rightScale)
	}
	return a, b, max(leftScale, rightScale), ok
}

func (r *Rescaler) multiply(units []int64, digits int32) ([]int64, bool) {
	if digits == 0 {
		return units, true
	}
	r.scaled = slices.Grow(r.scaled[:0], len(units))[:len(units)]
	return r.scaled, digits <= maxNarrowDigits && kernel.MultiplyAdd(r.scaled, units, tens[digits], 0)
}

// narrowResult returns a narrow vector of n undefined values.
func narrowResult(out *vector.Buffer, n int, scale int32) *table.Vector {
	to := out.Reset(table.InIntegers, n)
	to.Form = vector.Form{Narrow: true, Scale: scale}
	return to
}

// decimalArithmetic is the loop of an operator on decimals.
type decimalArithmetic struct {
	op        byte
	rescaler  Rescaler
	converted [2]vector.Buffer
}

func (d *decimalArithmetic) loop(args []*table.Vector, n int, out *vector.Buffer) *table.Vector {
	left, right := narrowed(args[0], n, &d.converted[0]), narrowed(args[1], n, &d.converted[1])
	switch narrow := AreNarrow(left, right); {
	case (d.op == '%' || d.op == '/') && !narrow:
		return nil
	case d.op == '/':
		to := out.Reset(table.InNumbers, n)
		return provided(quotients(left, right, to.Numbers), to)
	case !narrow:
		to := out.Reset(table.InNumbers, n)
		return provided(NumberLoop(d.op, d.numbers(args, 0, n), d.numbers(args, 1, n), to.Numbers), to)
	case d.op == '*':
		a, leftScale := unitsOf(left, n)
		b, rightScale := unitsOf(right, n)
		to := narrowResult(out, n, leftScale+rightScale)
		return provided(computeIntegers(d.op, a, b, to.Integers), to)
	}
	a, b, scale, ok := d.rescaler.Align(left, right, n)
	to := narrowResult(out, n, scale)
	return provided(ok && computeIntegers(d.op, a, b, to.Integers), to)
}

// narrowed returns flat decimals as a narrow vector if that is possible, and otherwise v.
func narrowed(v *table.Vector, n int, memory *vector.Buffer) *table.Vector {
	if !vector.IsFlat(v) {
		return v
	}
	scale := max(v.Numbers[0].Scale, 0)
	to := narrowResult(memory, n, scale)
	units := to.Integers[:n]
	numbers := v.Numbers[:n]
	for i := range numbers {
		x := &numbers[i]
		units[i] = int64(x.Low)
		if (x.High^units[i]>>63)|int64(x.Scale^scale) != 0 && !v.Null(i) {
			return v
		}
	}
	return to
}

func (d *decimalArithmetic) numbers(args []*table.Vector, i, n int) []table.Number {
	v, n := valuesOf(args[i], n)
	return d.converted[i].Flat(v, nil, n).Numbers[:n]
}

// NumberLoop adds, subtracts or multiplies decimals, and reports whether all operands and results fitted in 64 bits.
// An operand with one value is a constant.
func NumberLoop(op byte, left, right, to []table.Number) bool {
	ma, mb := maskOf(len(left)), maskOf(len(right))
	if op == '*' {
		for i := range to {
			a, b := &left[i&ma], &right[i&mb]
			high, low := bits.Mul64(a.Low, b.Low)
			high -= uint64(a.High)&b.Low + uint64(b.High)&a.Low // as signed numbers
			if a.High != int64(a.Low)>>63 || b.High != int64(b.Low)>>63 || int64(high) != int64(low)>>63 {
				return false
			}
			to[i] = table.Number{High: int64(high), Low: low, Scale: a.Scale + b.Scale}
		}
		return true
	}
	sign := int64(1 - 2*Bit(op == '-'))
	for i := range to {
		a, b := &left[i&ma], &right[i&mb]
		x, y, ok := Aligned(a, b)
		if !ok {
			return false
		}
		to[i] = vector.Number(x+sign*y, max(a.Scale, b.Scale))
	}
	return true
}

// roundingLoop returns the loop of round, trunc, floor or ceil of decimals, if the scale is a constant.
func roundingLoop(e *Call) Loop {
	name, scale, ok := roundingOf(e)
	if !ok {
		return nil
	}
	return func(a []*table.Vector, n int, out *vector.Buffer) *table.Vector {
		to := narrowResult(out, n, scale)
		return provided(roundDecimals(name, a[0], scale, to.Integers), to)
	}
}

// roundDecimals computes the unscaled values at another scale, rounded as by a function, and reports whether all fit.
func roundDecimals(name string, v *table.Vector, scale int32, to []int64) bool {
	if v.Form.Narrow {
		return rescale(name, v.Integers[:len(to)], scale-v.Form.Scale, to)
	}
	ok := true
	for i := 0; i < len(to) && ok; i++ {
		to[i], ok = roundedUnits(name, v.Numbers[i], scale)
	}
	return ok
}

// rescale appends some digits to unscaled values, or removes them if digits is negative.
func rescale(name string, from []int64, digits int32, to []int64) bool {
	switch {
	case max(digits, -digits) > maxNarrowDigits:
		return false
	case digits >= 0:
		return kernel.MultiplyAdd(to, from, tens[digits], 0)
	}
	newDivisor(tens[-digits]).roundAll(name, from, to)
	return true
}

// roundAll computes the quotients, rounded as by a function.
func (d divisor) roundAll(name string, from, to []int64) {
	bias := [2]uint64{roundingBias(name, d.by, false), roundingBias(name, d.by, true)}
	for i, x := range from {
		sign := x >> 63
		to[i] = (int64(d.quotient(uint64((x^sign)-sign)+bias[sign&1])) ^ sign) - sign
	}
}

// roundingBias returns what a rounding function adds to a magnitude before it is divided.
func roundingBias(name string, by uint64, negative bool) uint64 {
	switch {
	case name == "round":
		return by / 2
	case name == "floor" && negative, name == "ceil" && !negative:
		return by - 1
	}
	return 0
}
