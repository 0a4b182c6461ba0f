package eval

import (
	"cmp"
	"encoding/binary"
	"math"
	"slices"

	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/table"
)

// bucket counts the numbers that are rounded to one value.
type bucket struct {
	value float64
	count int64
}

const bucketBytes = 16

// roundToBucket returns the middle of the logarithmic bucket that contains x, which is within a relative error of x.
func roundToBucket(x, relativeError float64) float64 {
	growth := (1 + relativeError) / (1 - relativeError)
	middle := math.Pow(growth, math.Ceil(math.Log(math.Abs(x))/math.Log(growth))) * (2 / (1 + growth))
	if math.IsInf(middle, 0) || x == 0 {
		return x
	}
	return math.Copysign(middle, x)
}

// compareBuckets sorts NaN last, as SQL does.
func compareBuckets(a, b bucket) int { return cmp.Compare(-b.value, -a.value) }

// sketch implements approx_percentile with the buckets of DDSketch (Masson, Rim and Lee, 2019). Its argument packs the relative error
// and the number. A partial has the sorted buckets in Text, and in Values the rows that are not in them yet, which saves a copy of
// Text for each row.
func sketch(a *logical.AggregateCall) *ownKernel {
	decoder := newArgumentDecoder(a)
	buckets := func(partials ...*Partial) (all []bucket) {
		for _, p := range partials {
			for b := []byte(p.Text); len(b) >= bucketBytes; b = b[bucketBytes:] {
				all = append(all, bucket{math.Float64frombits(binary.LittleEndian.Uint64(b)), int64(binary.LittleEndian.Uint64(b[8:]))})
			}
			c := decoder.read(p.Values...)
			for i := range c.Rows {
				all = append(all, bucket{roundToBucket(c.Columns[1].Floats[i], c.Columns[0].Floats[i]), 1})
			}
		}
		slices.SortFunc(all, compareBuckets)
		return all
	}
	store := func(p *Partial, all []bucket) {
		var b []byte
		for i := range all {
			if i+1 < len(all) && compareBuckets(all[i], all[i+1]) == 0 {
				all[i+1].count += all[i].count
			} else {
				b = binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint64(b, math.Float64bits(all[i].value)), uint64(all[i].count))
			}
		}
		p.Text = string(b)
		p.Values = nil
	}
	return &ownKernel{
		Collects: true,
		Add: func(p *Partial, v *table.Vector, i int) error {
			if c := decoder.read(v.Texts[i]); c.Columns[1].Null(0) {
				return nil
			}
			p.Rows, p.Values = p.Rows+1, append(p.Values, v.Texts[i])
			if len(p.Values) > 256+len(p.Text)/bucketBytes {
				store(p, buckets(p))
			}
			return nil
		},
		Merge: func(p, other *Partial) error {
			p.Rows += other.Rows
			store(p, buckets(p, other))
			return nil
		},
		finish: func(p *Partial, to *table.Vector, i int) error {
			if p.Rows == 0 || a.DirectArg.Null() {
				to.SetNull(i, i+1)
				return nil
			}
			all := buckets(p)
			rank := int64(math.Ceil(a.DirectArg.Value.Floats[0] * float64(p.Rows)))
			if a.OrderBy[0].Descending {
				slices.Reverse(all)
			}
			for _, b := range all {
				to.Floats[i] = b.value
				rank -= b.count
				if rank <= 0 {
					break
				}
			}
			return nil
		},
	}
}
