package rows

import (
	"iter"
	"math"
)

// Slices moves the cursor to each entry of the slices from first to last, and yields the entry's order. The cost does not
// depend on the number of empty slices. [Cursor.Order] and [Cursor.Next] must not be called in the loop.
func (c *Cursor) Slices(first, last int64) iter.Seq[string] {
	return func(yield func(order string) bool) {
		for g := c.t.groups.First; g < c.t.groups.End; g++ {
			for _, ok := c.nextSlice(g, first); ok; ok = c.Next() {
				slice, _, order := splitKey(stringOf(c.key))
				if slice > last {
					break
				}
				if !yield(order) {
					return
				}
			}
		}
	}
}

// DropSlices deletes the slices up to last, a leaf at a time. It reads no row. It calls step after each part of the work,
// so that the store can stay within its memory budget.
func (t *Table) DropSlices(last int64, step func()) {
	c := t.own
	for g := t.groups.First; g < t.groups.End; g++ {
		for slice, ok := c.nextSlice(g, math.MinInt64); ok && slice <= last; slice, ok = c.nextSlice(g, slice) {
			c.wanted = AppendInteger(c.wanted[:0], slice)
			if !c.start(g, len(c.wanted), false) {
				return // An I/O error has failed the store.
			}
			c.DeleteRest()
			step()
		}
	}
}

// LastSlice returns the greatest slice that has entries, or the least integer if the table is empty.
func (t *Table) LastSlice() int64 {
	last := int64(math.MinInt64)
	for g := t.groups.First; g < t.groups.End; g++ {
		for slice, ok := t.own.nextSlice(g, last); ok && last < math.MaxInt64; slice, ok = t.own.nextSlice(g, slice+1) {
			last = slice
		}
	}
	return last
}
