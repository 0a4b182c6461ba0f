package window

import (
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/table"
)

// A DISTINCT aggregate counts the copies of each value in its frame, and accumulates the first copy. When the last copy
// leaves the frame, count is decremented, and other aggregates are computed again from the frame.

// appendDistinctKey appends bytes that are equal for equal arguments. The argument of row i must not be NULL.
func appendDistinctKey(b []byte, a *eval.AggregateFunction, c *table.Chunk, i int) []byte {
	return rowenc.AppendKey(b, a.ArgType, &c.Columns[a.Arg.(*logical.Column).Index], i)
}

// distinctAggregate passes the aggregate of each row's frame to finish.
func (p *windowPartition) distinctAggregate(f *logical.WindowFunction, a *eval.AggregateFunction, finish func(*eval.Partial, int) error) error {
	values, count := p.numberValues(a)
	copies := make([]int32, count+1)
	var sum eval.Partial
	first, next := 0, 0 // the rows that are counted
	for i := range p.Rows {
		from, end := p.frame(f, i)
		stale := from < first || end < next // The offset of a RANGE frame may vary.
		for ; first < min(from, next) && !stale; first++ {
			copies[values[first]]--
			if values[first] > 0 && copies[values[first]] == 0 {
				sum.Rows--
				stale = a.Name != "count"
			}
		}
		if stale {
			for _, value := range values[first:next] {
				copies[value] = 0
			}
			sum = eval.Partial{}
			next = from
		}
		for first, next = from, max(next, from); next < end; next++ {
			copies[values[next]]++
			if values[next] > 0 && copies[values[next]] == 1 {
				if err := accumulate(a, &sum, p.Chunk, next); err != nil {
					return err
				}
			}
		}
		if err := finish(&sum, i); err != nil {
			return err
		}
	}
	return nil
}

// numberValues numbers the distinct arguments of an aggregate from 1. A row that the aggregate skips has 0.
func (p *windowPartition) numberValues(a *eval.AggregateFunction) (values []int32, count int) {
	values = make([]int32, p.Rows)
	numbers := map[string]int32{}
	key := []byte(nil)
	for i := range values {
		if skips(a, p.Chunk, i) {
			continue
		}
		if key = appendDistinctKey(key[:0], a, p.Chunk, i); numbers[string(key)] == 0 {
			numbers[string(key)] = int32(len(numbers)) + 1
		}
		values[i] = numbers[string(key)]
	}
	return values, len(numbers)
}

// slideDistinct moves the frame to a row, and sets back to its aggregate. The first merged entries are counted in copies.
// The partial of each entry is followed by the key of its value.
func (a *slidingAggregate) slideDistinct(at position) error {
	if !a.from.Unbounded {
		stale := false
		leaving := min(a.merged, a.entries.Rank(a.bound(at, a.from.Offset)))
		a.merged -= leaving
		for c := a.entries.Seek(""); c.Valid() && leaving > 0; leaving-- {
			if a.copies.Add(a.one.Read(c.Value()[entryKeyBytes:]), -1) == 1 {
				a.back.Rows--
				stale = a.fn.Name != "count"
			}
			c.Next()
		}
		a.evict(at)
		if stale {
			a.copies.Clear()
			a.merged = 0
			a.back = eval.Partial{}
		}
	}
	end := a.end(at)
	err := a.merge(&a.back, a.merged, end)
	a.merged = end
	if a.from.Unbounded {
		a.entries.DeleteBefore(a.bound(at, a.to.Offset+1))
		a.merged = 0
	}
	return err
}
