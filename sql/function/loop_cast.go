package function

import (
	"math"

	"github.com/weirflow/weir/internal/base/kernel"
	"github.com/weirflow/weir/internal/base/vector"
	"github.com/weirflow/weir/table"
)

// Widens reports whether a cast between numbers cannot fail.
func Widens(from, to table.Type) bool {
	if to.Kind == table.Decimal {
		return to.Digits == 0 && (isInteger(from.Kind) || from.Kind == table.Decimal)
	}
	return isInteger(from.Kind) && (isInteger(to.Kind) && to.Kind >= from.Kind || to.Kind == table.Float64)
}

// castLoop returns the loop of a cast between numbers, or between dates and timestamps, and otherwise nil.
func castLoop(from, to table.Type) Loop {
	exact := isInteger(from.Kind) || from.Kind == table.Decimal
	switch {
	case exact && to.Kind == table.Float64:
		return func(a []*table.Vector, n int, out *vector.Buffer) *table.Vector {
			if from.Kind == table.Decimal && !a[0].Form.Narrow {
				return nil
			}
			return floatsOf(a[0].Integers[:n], a[0].Form.Scale, out)
		}
	case Widens(from, to):
		return func(a []*table.Vector, _ int, out *vector.Buffer) *table.Vector {
			v := out.Reset(0, 0)
			*v = *a[0]
			v.Form.Narrow = v.Form.Narrow || isInteger(from.Kind) && to.Kind == table.Decimal
			return v
		}
	case (exact || from.Kind == table.Float64) && isInteger(to.Kind):
		return toIntegerLoop(from.Kind, to.Kind)
	case (exact || from.Kind == table.Float64) && to.Kind == table.Decimal && to.Digits > 0 && to.Scale >= 0 && to.Scale < len(tens):
		return toDecimalLoop(from.Kind, to)
	case from.Kind == table.Date && (to.Kind == table.Timestamp || to.Kind == table.Instant):
		return func(a []*table.Vector, n int, out *vector.Buffer) *table.Vector {
			v := out.Reset(table.InIntegers, n)
			return provided(kernel.MultiplyAdd(v.Integers, a[0].Integers[:n], day, 0), v)
		}
	case (from.Kind == table.Timestamp || from.Kind == table.Instant) && to.Kind == table.Date:
		return timeLoop(0, func(times, days []int64) {
			for i, at := range times {
				days[i] = dayOf(at)
			}
		})
	}
	return nil
}

// floatsOf converts narrow decimals. With a scale, it requires operands that are exact, so that only the quotient is rounded.
func floatsOf(units []int64, scale int32, out *vector.Buffer) *table.Vector {
	to := out.Reset(table.InFloats, len(units))
	floats := to.Floats[:len(units)]
	if scale == 0 {
		for i, x := range units {
			floats[i] = float64(x)
		}
		return to
	}
	if scale > maxNarrowDigits || !within(units, -1<<53, 1<<53) {
		return nil
	}
	by := float64(tens[scale])
	for i, x := range units {
		floats[i] = float64(x) / by
	}
	return to
}

func toIntegerLoop(from, to table.Kind) Loop {
	return func(a []*table.Vector, n int, out *vector.Buffer) *table.Vector {
		v := out.Reset(table.InIntegers, n)
		ok := true
		switch from {
		case table.Decimal:
			ok = roundDecimals("round", a[0], 0, v.Integers)
		case table.Float64:
			for i, x := range a[0].Floats[:n] {
				v.Integers[i] = int64(math.RoundToEven(x))
				ok = ok && math.Abs(x) < 1<<62
			}
		default:
			v.Integers = a[0].Integers[:n]
		}
		return provided(ok && allFit(v.Integers, to), v)
	}
}

func toDecimalLoop(from table.Kind, to table.Type) Loop {
	scale := int32(to.Scale)
	return func(a []*table.Vector, n int, out *vector.Buffer) *table.Vector {
		v := narrowResult(out, n, scale)
		var ok bool
		switch from {
		case table.Decimal:
			ok = roundDecimals("round", a[0], scale, v.Integers)
		case table.Float64:
			ok = roundFloats(a[0].Floats[:n], scale, v.Integers)
		default:
			ok = rescale("round", a[0].Integers[:n], scale, v.Integers)
		}
		return provided(ok && (to.Digits >= len(tens) || within(v.Integers, 1-tens[to.Digits], tens[to.Digits]-1)), v)
	}
}

// roundFloats computes the unscaled values of doubles. A cast first rounds to 15 digits, which matters only near a tie.
func roundFloats(from []float64, scale int32, to []int64) bool {
	factor := float64(tens[scale])
	for i, x := range from {
		scaled := x * factor
		units := math.RoundToEven(scaled)
		to[i] = int64(units)
		if math.Abs(units) < 1e12 && math.Abs(scaled-units) < 0.499 {
			continue
		}
		exact, err := numberOfFloat(x, table.Float64)
		rounded, ok := roundedUnits("round", exact, scale)
		if err != nil || !ok {
			return false
		}
		to[i] = rounded
	}
	return true
}
