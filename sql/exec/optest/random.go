package optest

import (
	"fmt"
	"math"
	"math/rand/v2"

	"github.com/weirflow/weir/sql/function"
	"github.com/weirflow/weir/table"
)

// RandomVector returns n values of a type, including NULLs and the extremes of its range.
func RandomVector(r *rand.Rand, t table.Type, n int) table.Vector {
	v := table.NewVector(t.Kind.Store(), n)
	for i := range n {
		switch t.Kind.Store() {
		case table.InBools:
			v.Bools[i] = r.IntN(2) == 0
		case table.InIntegers:
			v.Integers[i] = []int64{r.Int64N(9) - 4, r.Int64(), function.MaxOf(t.Kind), -function.MaxOf(t.Kind) - 1}[r.IntN(20)/17]
			if r.IntN(20) == 0 {
				v.Integers[i] = []int64{function.MaxOf(t.Kind), -function.MaxOf(t.Kind) - 1}[r.IntN(2)]
			}
			if !function.Fits(v.Integers[i], t.Kind) {
				v.Integers[i] = int64(int16(v.Integers[i]))
			}
		case table.InFloats:
			floats := []float64{float64(r.IntN(9)) / 4, -1e200, math.Copysign(0, -1), math.NaN(), math.Inf(1), math.MaxFloat64}
			v.Floats[i] = floats[max(0, r.IntN(40)-34)]
		case table.InTexts:
			v.Texts[i] = fmt.Sprint(r.IntN(9))
		case table.InNumbers:
			v.Numbers[i] = table.Number{Low: uint64(r.IntN(50)), Scale: int32(r.IntN(3))}
		case table.InIntervals:
			v.Intervals[i] = table.Span{Months: int32(r.IntN(2)), Days: int32(r.IntN(3) * 30)}
		}
		if r.IntN(8) == 0 {
			v.SetNull(i, n)
		}
	}
	v.Settle(n)
	return v
}

// Kinds has a type of each physical representation, and all sizes of integers.
var Kinds = []table.Kind{
	table.Bool, table.Int16, table.Int32, table.Int64, table.Float64, table.Text, table.Decimal, table.Interval, table.Timestamp,
}
