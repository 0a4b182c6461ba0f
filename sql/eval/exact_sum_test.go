package eval

import (
	"math"
	"math/big"
	"math/rand/v2"
	"testing"
)

// nearestSum is the correctly rounded sum, computed with arbitrary precision.
func nearestSum(values []float64) float64 {
	exact, nonFinite := new(big.Float).SetPrec(2200), 0.0
	for _, x := range values {
		if math.IsNaN(x) || math.IsInf(x, 0) {
			nonFinite += x
		} else {
			exact.Add(exact, big.NewFloat(x))
		}
	}
	if nonFinite != 0 {
		return nonFinite
	}
	sum, _ := exact.Float64()
	return sum
}

// TestExactSum adds and retracts values of all magnitudes. Each change passes through an encoded partial, as it does
// between the two phases of an aggregation.
func TestExactSum(t *testing.T) {
	r := rand.New(rand.NewPCG(31, 10))
	special := []float64{0, 20, 1e18, -1e18, 0.1, 1 << 53, 1, 0x1p-53, 0x1p-106, math.MaxFloat64, -math.MaxFloat64, 1e308, hugeUnit,
		math.Nextafter(hugeUnit, 0), math.SmallestNonzeroFloat64, math.Inf(1), math.Inf(-1), math.NaN()}
	for range 300 {
		var live []float64
		var total Partial
		var s ExactSum
		for range 60 {
			if i := r.IntN(len(live) + 3); i < len(live) {
				s.Change(live[i], -1)
				live = append(live[:i], live[i+1:]...)
			} else {
				x := special[r.IntN(len(special))]
				if r.IntN(2) == 0 {
					x = math.Ldexp(r.NormFloat64(), r.IntN(200)-100)
				}
				s.Change(x, 1)
				live = append(live, x)
			}
			var delta Partial
			s.Store(&delta, nil)
			s.Load(&total)
			s.Load(&delta)
			s.Store(&total, nil)
			total.Read(string(total.Append(nil)))
			if got, want := total.FloatValue(), nearestSum(live); got != want && (!math.IsNaN(got) || !math.IsNaN(want)) {
				t.Fatalf("the sum of %v is %v, want %v", live, got, want)
			}
		}
	}
}

// TestExactSumReadsPlainSum continues from the state of a release that stored only a rounded sum.
func TestExactSumReadsPlainSum(t *testing.T) {
	p := Partial{Rows: 2, Float: 20.5}
	p.Number.Low = 1 // one positive infinity
	var s ExactSum
	for _, step := range []struct {
		x    float64
		sign int64
		want float64
	}{{1e18, 1, math.Inf(1)}, {math.Inf(1), -1, 1e18}, {1e18, -1, 20.5}} {
		s.Load(&p)
		s.Change(step.x, step.sign)
		s.Store(&p, nil)
		if p.FloatValue() != step.want {
			t.Fatalf("after %+d times %v the sum is %v, want %v", step.sign, step.x, p.FloatValue(), step.want)
		}
	}
}
