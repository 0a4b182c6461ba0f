package function

import (
	"math/rand/v2"
	"testing"

	"github.com/weirflow/weir/internal/base/vector"
	"github.com/weirflow/weir/table"
)

// TestRoundedQuotients uses quotients at and next to multiples of 1/2, where rounding once and twice can differ.
func TestRoundedQuotients(t *testing.T) {
	r := rand.New(rand.NewPCG(63, 10))
	const rounds = 40_000
	direct := 0
	for range rounds {
		name := []string{"round", "trunc", "floor", "ceil"}[r.IntN(4)]
		scale := r.Int32N(1 + r.Int32N(19))
		y := 1 + r.Int64N(tens[r.IntN(len(tens))])
		x := y*r.Int64N(tens[r.IntN(6)])/2 + r.Int64N(3) - 1
		b := vector.Number(y*(1-2*r.Int64N(2)), r.Int32N(1+r.Int32N(19)))
		a := vector.Number(x*(1-2*r.Int64N(2)), []int32{b.Scale + scale, r.Int32N(19)}[r.IntN(2)])
		right := vector.Narrow([]int64{int64(b.Low), int64(b.Low)}, b.Scale, nil)
		if r.IntN(2) == 0 {
			right = vector.Constant(vector.NewDictionary(right, 1), 2)
		}
		digits := Argument{Value: &table.Vector{Integers: []int64{int64(scale)}}}
		loop := RoundedQuotientLoop(&Call{Name: name, DataType: table.Decimal.Of(), Args: []Argument{{}, digits}})
		v := loop([]*table.Vector{{Numbers: []table.Number{a, a}}, &right}, 2, new(vector.Buffer))
		if v == nil {
			continue
		}
		want, err := a.DivideRounded(b)
		if v.Form.Narrow {
			direct++
			units, _ := roundedUnits(name, want, scale)
			want = vector.Number(units, scale)
		}
		if got := vector.NumberAt(v, 1); got != want || err != nil {
			t.Fatalf("%s / %s under %s to %d digits is %s, want %s (%v)", a, b, name, scale, got, want, err)
		}
	}
	if direct < rounds/4 {
		t.Errorf("only %d quotients were rounded directly", direct)
	}
}
