package eval

import (
	"cmp"
	"encoding/binary"
	"math"
	"slices"

	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/table"
)

// Bucket counts the numbers that are rounded to one value.
type Bucket struct {
	Value float64
	Count int64
}

const bucketBytes = 16

// BucketRounder rounds numbers to logarithmic buckets. The zero value is ready to use.
type BucketRounder struct {
	relativeError, growth, logGrowth float64
	// middles caches the middles of buckets by their exponents.
	middles *[cachedMiddles]bucketMiddle
}

type bucketMiddle struct{ exponent, value float64 }

const cachedMiddles = 1024

// Round returns the middle of the bucket that contains x, which is within a relative error of x.
func (r *BucketRounder) Round(x, relativeError float64) float64 {
	if r.middles == nil || r.relativeError != relativeError {
		growth := (1 + relativeError) / (1 - relativeError)
		*r = BucketRounder{relativeError, growth, math.Log(growth), new([cachedMiddles]bucketMiddle)}
	}
	exponent := math.Ceil(math.Log(math.Abs(x)) / r.logGrowth)
	middle := &r.middles[uint64(int64(exponent))%cachedMiddles]
	if middle.exponent != exponent || middle.value == 0 {
		*middle = bucketMiddle{exponent, math.Pow(r.growth, exponent) * (2 / (1 + r.growth))}
	}
	if math.IsInf(middle.value, 0) || x == 0 {
		return x
	}
	return math.Copysign(middle.value, x)
}

// AppendBuckets appends the buckets of a partial, and one for each of its values.
func (r *BucketRounder) AppendBuckets(all []Bucket, p *Partial) []Bucket {
	for text := p.Text; len(text) >= bucketBytes; text = text[bucketBytes:] {
		value, count := rowenc.CutFloat(text)
		all = append(all, Bucket{value, int64(binary.LittleEndian.Uint64([]byte(count[:8])))})
	}
	for _, row := range p.Values {
		relativeError, rest := rowenc.CutFloat(row[1:])
		x, _ := rowenc.CutFloat(rest[1:])
		all = append(all, Bucket{r.Round(x, relativeError), 1})
	}
	return all
}

// compareBuckets sorts NaN last, as SQL does.
func compareBuckets(a, b Bucket) int { return cmp.Compare(-b.Value, -a.Value) }

// EncodeBuckets sorts and merges buckets in place, and appends them as the Text of a partial.
func EncodeBuckets(b []byte, all []Bucket) []byte {
	slices.SortFunc(all, compareBuckets)
	for i := range all {
		if i+1 < len(all) && compareBuckets(all[i], all[i+1]) == 0 {
			all[i+1].Count += all[i].Count
		} else {
			b = binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint64(b, math.Float64bits(all[i].Value)), uint64(all[i].Count))
		}
	}
	return b
}

// sketch implements approx_percentile with the buckets of DDSketch (Masson, Rim and Lee, 2019). Its argument packs the relative error
// and the number. A partial has the sorted buckets in Text, and in Values the rows that are not in them yet, which saves a copy of
// Text for each row.
func sketch(a *logical.AggregateCall) *ownKernel {
	decoder := newArgumentDecoder(a)
	var rounder BucketRounder
	var scratch []Bucket
	buckets := func(partials ...*Partial) []Bucket {
		scratch = scratch[:0]
		for _, p := range partials {
			scratch = rounder.AppendBuckets(scratch, p)
		}
		return scratch
	}
	store := func(p *Partial, all []Bucket) {
		p.Text = string(EncodeBuckets(nil, all))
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
			slices.SortFunc(all, compareBuckets)
			rank := int64(math.Ceil(a.DirectArg.Value.Floats[0] * float64(p.Rows)))
			if a.OrderBy[0].Descending {
				slices.Reverse(all)
			}
			for _, b := range all {
				to.Floats[i] = b.Value
				rank -= b.Count
				if rank <= 0 {
					break
				}
			}
			return nil
		},
	}
}
