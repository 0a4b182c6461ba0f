package accumulator

import (
	"math"

	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/table"
)

// sketches is the array of approx_percentile. One hash table has the buckets of all groups, and those of each group are also
// a linked list. A state is the encoding of a group's sorted buckets.
type sketches struct {
	counts
	// Buckets are numbered from 1, and 0 ends a list or marks a free slot.
	buckets     []linkedBucket
	slots, last []int32

	rounder eval.BucketRounder
	sorted  []eval.Bucket
	encoded []byte
}

type linkedBucket struct {
	bits            uint64
	count           int64
	group, previous int32
}

const linkedBucketBytes = 24

func (a *sketches) resize(groups int) {
	a.counts.resize(groups)
	a.last = resized(a.last, groups)
	if groups == 0 {
		a.buckets = a.buckets[:0]
		a.slots = a.slots[:0]
	}
}

func (a *sketches) bytes() int64 {
	return a.counts.bytes() + int64(linkedBucketBytes*len(a.buckets)+4*(len(a.slots)+len(a.last)))
}

// slot returns the slot of a bucket, or the free one for it.
func (a *sketches) slot(group int32, bits uint64) *int32 {
	const spread = 0x9e3779b97f4a7c15
	mask := uint64(len(a.slots) - 1)
	for i := (bits ^ bits>>32 ^ uint64(group)) * spread >> 32; ; i++ {
		slot := &a.slots[i&mask]
		if *slot == 0 || a.buckets[*slot-1].bits == bits && a.buckets[*slot-1].group == group {
			return slot
		}
	}
}

func (a *sketches) add(group int32, b eval.Bucket) {
	if 2*len(a.buckets) >= len(a.slots) {
		a.slots = resized(a.slots[:0], max(16, 2*len(a.slots)))
		for i, known := range a.buckets {
			*a.slot(known.group, known.bits) = int32(i + 1)
		}
	}
	bits := math.Float64bits(b.Value)
	slot := a.slot(group, bits)
	if *slot == 0 {
		a.buckets = append(a.buckets, linkedBucket{bits: bits, group: group, previous: a.last[group]})
		*slot = int32(len(a.buckets))
		a.last[group] = *slot
	}
	a.buckets[*slot-1].count += b.Count
	a.rows[group] += b.Count
}

func (a *sketches) update(args []*table.Vector, s *selection) error {
	relativeErrors, values := args[0], args[1]
	for i, row := range s.rows {
		if !values.Null(int(row)) {
			a.add(s.ids[i], eval.Bucket{Value: a.rounder.Round(values.Floats[row], relativeErrors.Floats[row]), Count: 1})
		}
	}
	return nil
}

// encode appends the buckets of a group to a.encoded, and returns them.
func (a *sketches) encode(group int32) string {
	a.sorted = a.sorted[:0]
	for at := a.last[group]; at != 0; at = a.buckets[at-1].previous {
		b := &a.buckets[at-1]
		a.sorted = append(a.sorted, eval.Bucket{Value: math.Float64frombits(b.bits), Count: b.count})
	}
	start := len(a.encoded)
	a.encoded = eval.EncodeBuckets(a.encoded, a.sorted)
	return rowenc.Lent(a.encoded[start:])
}

func (a *sketches) stateTypes() []table.Type { return []table.Type{table.Bytes.Of()} }

func (a *sketches) states(ids []int32, to []output) {
	texts := to[0].flat(table.InTexts, len(ids)).Texts
	a.encoded = a.encoded[:0]
	for i, id := range ids {
		texts[i] = a.encode(id)
	}
}

func (a *sketches) merge(states []*table.Vector, s *selection) error {
	for i, row := range s.rows {
		a.addPartial(s.ids[i], &eval.Partial{Text: states[0].Texts[row]})
	}
	return nil
}

func (a *sketches) addPartial(group int32, p *eval.Partial) {
	a.sorted = a.rounder.AppendBuckets(a.sorted[:0], p)
	for _, b := range a.sorted {
		a.add(group, b)
	}
}

func (a *sketches) export(id int) eval.Partial {
	a.encoded = a.encoded[:0]
	return eval.Partial{Rows: a.rows[id], Text: a.encode(int32(id))}
}

func (a *sketches) load(p *eval.Partial, s *selection) error {
	a.addPartial(s.ids[0], p)
	return nil
}

func (a *sketches) finish(f *eval.AggregateFunction, from, n int, to *output) error {
	return finishEach(a, f, from, n, to)
}
