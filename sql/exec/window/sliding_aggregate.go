package window

import (
	"cmp"
	"encoding/binary"
	"slices"

	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/table"
)

// slidingAggregate maintains an aggregate over a [slidingFrame] with the two-stacks algorithm:
//
//	| front: each has the aggregate from itself to the front's end | merged into back | beyond the frame |
//
// The result is the first entry merged with back. When the front is used up, the frame becomes the new front. Each row is
// thus merged a constant number of times. Subtracting the rows that leave the frame would be simpler, but does not work
// for min and max, and accumulates rounding errors.
type slidingAggregate struct {
	*slidingFrame
	fn *eval.AggregateFunction
	// running indicates that rows are added directly to back, because the frame has all rows up to the current one.
	running bool
	// rescans indicates that an accumulator is as large as its rows, so that a front would take quadratic space.
	rescans bool

	// The state of the current partition.
	front, merged int64
	back          eval.Partial

	one, sum eval.Partial
	flipped  []string
}

func newSlidingAggregate(f *slidingFrame, delayed bool) *slidingAggregate {
	fn := eval.AggregateOf(f.function.Aggregate)
	return &slidingAggregate{slidingFrame: f, fn: fn, rescans: fn.Own != nil && fn.Own.Collects,
		running: !fn.Distinct && f.from.Unbounded && f.to.Offset == 0 && (f.unit == byRow || !delayed)}
}

// load reads what store has written, or resets the aggregate if stored is empty.
func (a *slidingAggregate) load(stored string) (rest string) {
	if stored == "" {
		a.front = 0
		a.merged = 0
		a.back = eval.Partial{}
		return ""
	}
	a.front, a.merged = rowenc.Varint(&stored), rowenc.Varint(&stored)
	return a.back.Read(stored)
}

func (a *slidingAggregate) store(b []byte) []byte {
	return a.back.Append(binary.AppendVarint(binary.AppendVarint(b, a.front), a.merged))
}

func (a *slidingAggregate) push(c *table.Chunk, i int, at position) error {
	switch {
	case a.running && a.unit == byRow: // Its peers are not in its frame.
		return nil
	case a.running:
		return accumulate(a.fn, &a.back, c, i)
	}
	a.one = eval.Partial{}
	if err := accumulate(a.fn, &a.one, c, i); err != nil || a.one.Rows == 0 {
		return err
	}
	a.scratch = a.one.Append(a.entryKey(at))
	if a.fn.Distinct {
		a.scratch = appendDistinctKey(a.scratch, a.fn, c, i)
	}
	a.entries.Add(rowenc.Lent(a.scratch), 1)
	return nil
}

func (a *slidingAggregate) appendResult(c *table.Chunk, i int, at position) (err error) {
	result := &a.back
	switch {
	case a.running && a.unit == byRow:
		err = accumulate(a.fn, result, c, i)
	case a.running:
	case a.fn.Distinct:
		err = a.slideDistinct(at)
	case a.from.Unbounded:
		err = a.merge(result, 0, a.end(at))
		a.entries.DeleteBefore(a.bound(at, a.to.Offset+1))
	case a.rescans:
		a.evict(at)
		result = &a.sum
		a.sum = eval.Partial{}
		err = a.merge(result, 0, a.end(at))
	default:
		result, err = &a.sum, a.slide(at)
	}
	if err != nil {
		return err
	}
	v := &a.out.Columns[a.column]
	return a.fn.Finish(result, v, v.Grow(a.fn.DataType.Kind.Store()))
}

// slide moves the frame to a row, and sets sum to its aggregate.
func (a *slidingAggregate) slide(at position) (err error) {
	a.front -= a.evict(at)
	if end := a.end(at); a.front < 0 {
		err = a.flip(at, end)
	} else {
		err = a.merge(&a.back, a.front+a.merged, end)
		a.merged = end - a.front
	}
	a.sum = eval.Partial{}
	return cmp.Or(err, a.merge(&a.sum, 0, min(a.front, 1)), a.fn.Merge(&a.sum, &a.back))
}

// merge adds the entries in [from, to) to an accumulator.
func (a *slidingAggregate) merge(into *eval.Partial, from, to int64) error {
	if from >= to {
		return nil
	}
	first, _ := a.entries.Select(from)
	for c := a.entries.Seek(first); c.Valid() && from < to; from++ {
		partial := c.Value()[entryKeyBytes:]
		if a.fn.Own != nil { // Such accumulators retain strings.
			partial = a.out.Retain(partial)
		}
		if key := a.one.Read(partial); !a.fn.Distinct || a.copies.Add(key, 1) == 0 {
			if err := a.fn.Merge(into, &a.one); err != nil {
				return err
			}
		}
		c.Next()
	}
	return nil
}

// flip turns the entries of a row's frame, each of which has a single row, into the front.
func (a *slidingAggregate) flip(at position, end int64) error {
	entries := a.flipped[:0]
	for c := a.entries.Seek(""); c.Valid() && int64(len(entries)) < end; c.Next() {
		entries = append(entries, a.out.Retain(c.Value()))
	}
	a.sum = eval.Partial{}
	for i, entry := range slices.Backward(entries) {
		a.one.Read(entry[entryKeyBytes:])
		if err := a.fn.Merge(&a.one, &a.sum); err != nil {
			return err
		}
		a.sum, a.one = a.one, a.sum
		a.scratch = a.sum.Append(append(a.scratch[:0], entry[:entryKeyBytes]...))
		entries[i] = a.out.Retain(rowenc.Lent(a.scratch))
	}
	a.entries.DeleteBefore(a.bound(at, a.to.Offset+1))
	for _, entry := range entries {
		a.entries.Expect(entry)
	}
	for _, entry := range entries {
		a.entries.Add(entry, 1)
	}
	clear(entries)
	a.front = end
	a.merged = 0
	a.back = eval.Partial{}
	a.flipped = entries
	return nil
}
