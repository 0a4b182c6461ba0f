package eval

import (
	"encoding/binary"
	"math"
	"unsafe"

	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/table"
)

// moments are the means of two variables, and the sums of the products of their deviations. A [Partial] has them in Text.
type moments struct{ x, y, xx, yy, xy float64 }

func (m *moments) fields() [5]*float64 { return [5]*float64{&m.x, &m.y, &m.xx, &m.yy, &m.xy} }

func momentsOf(p *Partial) (m moments) {
	rest := p.Text
	for _, f := range m.fields() {
		if len(rest) >= 8 {
			*f, rest = rowenc.CutFloat(rest)
		}
	}
	return m
}

// addMoments merges the moments of some rows into p (T. Chan, G. Golub and R. LeVeque, 1979).
func addMoments(p *Partial, other moments, rows int64) {
	if rows == 0 {
		return
	}
	m := momentsOf(p)
	share := float64(rows) / float64(p.Rows+rows)
	dx, dy, weight := other.x-m.x, other.y-m.y, float64(p.Rows)*share
	m = moments{m.x + dx*share, m.y + dy*share, m.xx + other.xx + weight*dx*dx, m.yy + other.yy + weight*dy*dy, m.xy + other.xy + weight*dx*dy}
	b := make([]byte, 0, unsafe.Sizeof(m))
	for _, f := range m.fields() {
		b = binary.LittleEndian.AppendUint64(b, math.Float64bits(*f))
	}
	p.Rows += rows
	p.Text = string(b)
}

// covariance implements corr, covar_samp and covar_pop, whose argument packs two doubles.
func covariance(a *logical.AggregateCall) *ownKernel {
	const packed = 1 + 8 // a flag and the value; a NULL has only the flag
	return &ownKernel{
		Add: func(p *Partial, v *table.Vector, i int) error {
			if pair := v.Texts[i]; len(pair) == 2*packed {
				x, _ := rowenc.CutFloat(pair[1:])
				y, _ := rowenc.CutFloat(pair[packed+1:])
				addMoments(p, moments{x: x, y: y}, 1)
			}
			return nil
		},
		Merge: func(p, other *Partial) error { addMoments(p, momentsOf(other), other.Rows); return nil },
		finish: func(p *Partial, to *table.Vector, i int) error {
			m, divisor := momentsOf(p), float64(p.Rows)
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
