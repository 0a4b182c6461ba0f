package eval

import (
	"encoding/binary"
	"math"
	"unsafe"

	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/table"
)

// Moments are the means of two variables, and the sums of the products of their deviations. A [Partial] has them in Text.
type Moments struct{ X, Y, xx, yy, xy float64 }

// MomentFields is the number of fields in [Moments].
const MomentFields = 5

// Fields returns the fields in their stored order.
func (m *Moments) Fields() [MomentFields]*float64 {
	return [...]*float64{&m.X, &m.Y, &m.xx, &m.yy, &m.xy}
}

// MomentsOf returns the moments that a partial holds.
func MomentsOf(p *Partial) (m Moments) {
	rest := p.Text
	for _, f := range m.Fields() {
		if len(rest) >= 8 {
			*f, rest = rowenc.CutFloat(rest)
		}
	}
	return m
}

// Append appends the Text of a partial.
func (m *Moments) Append(b []byte) []byte {
	for _, f := range m.Fields() {
		b = binary.LittleEndian.AppendUint64(b, math.Float64bits(*f))
	}
	return b
}

// Merge adds the moments of other rows to those of some rows (T. Chan, G. Golub and R. LeVeque, 1979).
func (m *Moments) Merge(rows int64, other *Moments, otherRows int64) {
	share := float64(otherRows) / float64(rows+otherRows)
	dx, dy := other.X-m.X, other.Y-m.Y
	weight := float64(rows) * share
	m.X += dx * share
	m.Y += dy * share
	m.xx = m.xx + other.xx + weight*dx*dx
	m.yy = m.yy + other.yy + weight*dy*dy
	m.xy = m.xy + other.xy + weight*dx*dy
}

// addMoments merges the moments of some rows into p.
func addMoments(p *Partial, other Moments, rows int64) {
	if rows == 0 {
		return
	}
	m := MomentsOf(p)
	m.Merge(p.Rows, &other, rows)
	p.Rows += rows
	p.Text = string(m.Append(make([]byte, 0, unsafe.Sizeof(m))))
}

// covariance implements corr, covar_samp and covar_pop, whose argument packs two doubles.
func covariance(a *logical.AggregateCall) *ownKernel {
	const packed = 1 + 8 // a flag and the value; a NULL has only the flag
	return &ownKernel{
		Add: func(p *Partial, v *table.Vector, i int) error {
			if pair := v.Texts[i]; len(pair) == 2*packed {
				x, _ := rowenc.CutFloat(pair[1:])
				y, _ := rowenc.CutFloat(pair[packed+1:])
				addMoments(p, Moments{X: x, Y: y}, 1)
			}
			return nil
		},
		Merge: func(p, other *Partial) error { addMoments(p, MomentsOf(other), other.Rows); return nil },
		finish: func(p *Partial, to *table.Vector, i int) error {
			m, divisor := MomentsOf(p), float64(p.Rows)
			switch a.Name {
			case "covar_samp":
				divisor--
			case "corr":
				divisor = math.Sqrt(m.xx * m.yy)
			}
			to.Floats[i] = m.xy / divisor
			if divisor <= 0 {
				to.SetNull(i, i+1)
			}
			return nil
		},
	}
}
