package eval

import (
	"encoding/binary"
	"math"

	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/table"
)

// ExactSum is a sum of floating-point numbers without rounding error, so that subtracting a retracted value restores
// the previous sum, whatever the magnitudes were. Compensated (Kahan) summation is not sufficient: it loses the small
// values as soon as two outliers of different magnitudes are present.
//
// The sum is an expansion (J. R. Shewchuk, Adaptive Precision Floating-Point Arithmetic, 1997): a list of doubles whose
// significant bits do not overlap. Typical data needs two of them, and the range of a double limits them to about 40.
type ExactSum struct {
	// terms are in order of increasing magnitude, and each is smaller than hugeUnit.
	terms []float64
	// huge counts multiples of hugeUnit, so that no intermediate result overflows.
	huge int64
	// The non-finite values are counted.
	nans, positiveInfs, negativeInfs int64
}

const hugeUnit = 0x1p1000

// Set makes s a copy of another sum, and reuses its memory.
func (s *ExactSum) Set(other *ExactSum) {
	terms := append(s.terms[:0], other.terms...)
	*s = *other
	s.terms = terms
}

// Change adds x if sign is 1, and subtracts it if sign is -1.
func (s *ExactSum) Change(x float64, sign int64) {
	switch {
	case math.Abs(x) <= math.MaxFloat64:
		s.add(x * float64(sign))
	case x > 0:
		s.positiveInfs += sign
	case x < 0:
		s.negativeInfs += sign
	default:
		s.nans += sign
	}
}

// add adds a finite value.
func (s *ExactSum) add(x float64) {
	if math.Abs(x) >= hugeUnit {
		units := math.Trunc(x / hugeUnit)
		s.huge += int64(units)
		x -= units * hugeUnit
	}
	s.terms = growExpansion(s.terms, x)
	if last := len(s.terms) - 1; last >= 0 && math.Abs(s.terms[last]) >= hugeUnit {
		x = s.terms[last]
		s.terms = s.terms[:last]
		s.add(x)
	}
}

// growExpansion adds x to an expansion, in place.
func growExpansion(terms []float64, x float64) []float64 {
	n := 0
	for _, y := range terms {
		sum := x + y
		rounded := sum - x
		if lost := (x - (sum - rounded)) + (y - rounded); lost != 0 {
			terms[n] = lost
			n++
		}
		x = sum
	}
	if x == 0 {
		return terms[:n]
	}
	return append(terms[:n], x)
}

// roundExpansion returns the double that is nearest to the sum of an expansion.
func roundExpansion(terms []float64) (sum float64) {
	for i := len(terms) - 1; i >= 0; i-- {
		before := sum
		sum += terms[i]
		lost := terms[i] - (sum - before)
		if lost == 0 {
			continue
		}
		// If the addition was a tie, the smaller terms decide the direction.
		if i > 0 && (lost < 0) == (terms[i-1] < 0) {
			if next := sum + 2*lost; next-sum == 2*lost {
				return next
			}
		}
		break
	}
	return sum
}

// roundHuge returns the nearest double, or an infinity, for a sum whose huge part is not zero.
func (s *ExactSum) roundHuge() float64 {
	if huge := float64(s.huge); math.Abs(huge) < 0x1p23 {
		return roundExpansion(growExpansion(append([]float64(nil), s.terms...), huge*hugeUnit))
	}
	// The result may overflow. Scaling it down affects only terms that are far too small to change it.
	scaled := []float64{float64(s.huge)}
	for _, x := range s.terms {
		scaled = growExpansion(scaled, x/hugeUnit)
	}
	return roundExpansion(scaled) * hugeUnit
}

// Store writes the sum to a partial and resets s. It appends the bytes of p.Text to buf, and returns buf.
//
// Float is the rounded sum, and Number has the counts of the non-finite values, as [Partial.FloatValue] expects. Text
// is empty if Float is exact. Otherwise it has the huge count and then terms: the rounding error if the count is zero,
// or else all terms.
func (s *ExactSum) Store(p *Partial, buf []byte) []byte {
	p.Number = table.Number{High: s.nans, Low: uint64(s.positiveInfs), Scale: int32(s.negativeInfs)}
	if s.huge != 0 {
		p.Float = s.roundHuge()
	} else {
		p.Float = roundExpansion(s.terms)
		s.terms = growExpansion(s.terms, -p.Float)
	}
	start := len(buf)
	if s.huge != 0 || len(s.terms) > 0 {
		buf = binary.AppendVarint(buf, s.huge)
		for _, x := range s.terms {
			buf = binary.LittleEndian.AppendUint64(buf, math.Float64bits(x))
		}
	}
	p.Text = rowenc.Lent(buf[start:])
	*s = ExactSum{terms: s.terms[:0]}
	return buf
}

// Load adds the sum that a partial holds. It also accepts a partial with a plain floating-point sum.
func (s *ExactSum) Load(p *Partial) {
	s.nans += p.Number.High
	s.positiveInfs += int64(p.Number.Low)
	s.negativeInfs += int64(p.Number.Scale)
	huge, terms := int64(0), p.Text
	if terms != "" {
		huge = rowenc.Varint(&terms)
	}
	s.huge += huge
	for terms != "" {
		var x float64
		x, terms = rowenc.CutFloat(terms)
		s.add(x)
	}
	if huge == 0 {
		s.Change(p.Float, 1)
	}
}
