package function

import (
	"github.com/weirflow/weir/internal/base/vector"
	"github.com/weirflow/weir/table"
)

func absolute(x int64) uint64 { return uint64((x ^ x>>63) - x>>63) }

// isNullDivisor reports whether a row of a loop's divisor is known to be NULL, as after NULLIF(x, 0). The flags of a
// constant may belong to other rows.
func isNullDivisor(v *table.Vector, i int) bool { return v.Form.Dictionary == nil && v.Null(i) }

// quotients divides narrow decimals. The results are flat, because each has its own scale.
func quotients(left, right *table.Vector, to []table.Number) bool {
	a, leftScale := unitsOf(left, len(to))
	b, rightScale := unitsOf(right, len(to))
	ma, mb := maskOf(len(a)), maskOf(len(b))
	for i := range to {
		x, y := a[i&ma], b[i&mb]
		q, scale, ok := quotient(absolute(x), leftScale, absolute(y), rightScale)
		if !ok && !isNullDivisor(right, i) {
			return false
		}
		to[i] = q.number(x^y < 0, scale)
	}
	return true
}

// roundingOf reports whether a call rounds a decimal to a constant scale, and as which function does.
func roundingOf(e *Call) (name string, scale int32, ok bool) {
	name = e.Name
	var digits int64
	switch {
	case name == "cast" && (isInteger(e.DataType.Kind) || e.DataType.Kind == table.Decimal && e.DataType.Digits > 0):
		name = "round"
		digits = int64(e.DataType.Scale)
	case name != "round" && name != "trunc" && name != "floor" && name != "ceil":
		return "", 0, false
	case len(e.Args) > 1 && (e.Args[1].Value == nil || e.Args[1].Null()):
		return "", 0, false
	case len(e.Args) > 1:
		digits = e.Args[1].Value.Integers[0]
	}
	return name, int32(digits), digits >= 0 && digits <= int64(maxNarrowDigits)
}

// maxRoundedOperand bounds the integers n and d of a quotient n/d that is rounded directly.
//
// SQL rounds twice: first to 16 significant digits or more, which changes the quotient by less than n/2d × 10⁻¹⁶. A
// quotient that is not a multiple of 1/2 is at least 1/2d away from one. So below this bound the first rounding cannot
// affect the second.
const maxRoundedOperand = 1e14

// RoundedQuotientLoop returns a loop for a division of decimals that is the first argument of a call, or nil unless that
// call rounds it. The loop may return quotients that are already rounded, which needs only 64 bits.
func RoundedQuotientLoop(consumer *Call) Loop {
	name, scale, ok := roundingOf(consumer)
	if !ok {
		return nil
	}
	kind := consumer.DataType.Kind
	limit := MaxOf(kind) // The error of a cast shows the quotient before it is rounded.
	if digits := consumer.DataType.Digits; kind == table.Decimal && digits > 0 && digits < len(tens) {
		limit = tens[digits] - 1
	}
	d := &decimalArithmetic{op: '/'}
	return func(args []*table.Vector, n int, out *vector.Buffer) *table.Vector {
		left, right := narrowed(args[0], n, &d.converted[0]), narrowed(args[1], n, &d.converted[1])
		to := narrowResult(out, n, scale)
		if AreNarrow(left, right) && d.roundQuotients(name, left, right, to) && within(to.Integers, -limit, limit) {
			return to
		}
		return d.loop(args, n, out)
	}
}

// roundQuotients divides narrow decimals, and rounds as a function does to the scale of a narrow vector.
func (d *decimalArithmetic) roundQuotients(name string, left, right, result *table.Vector) (ok bool) {
	to := result.Integers
	a, leftScale := unitsOf(left, len(to))
	b, rightScale := unitsOf(right, len(to))
	if digits := result.Form.Scale + rightScale - leftScale; digits >= 0 {
		a, ok = d.rescaler.multiply(a, digits)
	} else {
		b, ok = d.rescaler.multiply(b, -digits)
	}
	if !ok || max(leftScale, rightScale) > maxNarrowDigits ||
		!within(a, -maxRoundedOperand, maxRoundedOperand) || !within(b, -maxRoundedOperand, maxRoundedOperand) {
		return false
	}
	if len(b) < len(a) && b[0] > 0 {
		newDivisor(b[0]).roundAll(name, a, to)
		return true
	}
	ma, mb := maskOf(len(a)), maskOf(len(b))
	for i := range to {
		x, y := a[i&ma], b[i&mb]
		if y == 0 && !isNullDivisor(right, i) {
			return false
		}
		sign := (x ^ y) >> 63
		by := max(absolute(y), 1)
		to[i] = (int64((absolute(x)+roundingBias(name, by, sign != 0))/by) ^ sign) - sign
	}
	return true
}
