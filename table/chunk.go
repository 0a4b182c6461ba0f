package table

import (
	"slices"
	"strings"
)

// Chunk is some rows of a table, column by column: what flows where the types of rows are known at run time only. Whoever made a
// chunk may not change its columns once it was handed on; others share them.
type Chunk struct {
	// Rows is how many values each column has.
	Rows int
	// Chosen are the places of the rows that are meant, in their order; nil: all.
	Chosen  []int32
	Columns []Vector
	// Gone tells of each row whether it is taken back: one that has come before, and counts no more. nil: none is.
	Gone []bool
}

// Back reports whether row i is taken back.
func (c *Chunk) Back(i int) bool { return c.Gone != nil && c.Gone[i] }

// Len is how many rows are meant.
func (c *Chunk) Len() int {
	if c.Chosen != nil {
		return len(c.Chosen)
	}
	return c.Rows
}

// Vector has the values of one column. Which of the slices has them depends on the kind of the column's type; see [Kind.Store].
type Vector struct {
	// Nulls tells the rows without a value; nil: there is none. What the slices have for such a row means nothing.
	Nulls     []bool
	Bools     []bool
	Integers  []int64
	Floats    []float64
	Texts     []string
	Numbers   []Number
	Intervals []Span
}

// Null reports whether row i has no value.
func (v *Vector) Null(i int) bool { return v.Nulls != nil && v.Nulls[i] }

// Span is an interval. Its parts don't have one length: a month may have 28 days, a day 23 hours.
type Span struct {
	Months, Days int32
	Micros       int64
}

// Store says which slice of a [Vector] has the values of a kind.
type Store uint8

// The stores. Days, and microseconds, are counted from 1970 on, of a time of day from midnight on.
const (
	InBools     Store = 1 + iota
	InIntegers        // integers, days, microseconds
	InFloats          // also of a Float32, which has no more bits than it has
	InTexts           // texts, bytes, UUIDs, JSON and arrays: see [Elements]
	InNumbers         // decimals
	InIntervals       // of intervals
)

// Store is that of the kind's values; 0 where there is no such kind.
func (k Kind) Store() Store {
	switch k {
	case Bool:
		return InBools
	case Int16, Int32, Int64, Date, TimeOfDay, Timestamp, Instant:
		return InIntegers
	case Float32, Float64:
		return InFloats
	case Text, Bytes, UUID, JSON, Array:
		return InTexts
	case Decimal:
		return InNumbers
	case Interval:
		return InIntervals
	}
	return 0
}

// NewVector makes room for the values of n rows.
func NewVector(s Store, n int) Vector {
	var v Vector
	switch s {
	case InBools:
		v.Bools = make([]bool, n)
	case InIntegers:
		v.Integers = make([]int64, n)
	case InFloats:
		v.Floats = make([]float64, n)
	case InTexts:
		v.Texts = make([]string, n)
	case InNumbers:
		v.Numbers = make([]Number, n)
	case InIntervals:
		v.Intervals = make([]Span, n)
	}
	return v
}

// Grow appends one row that has no value yet, and returns its place.
func (v *Vector) Grow(s Store) int {
	switch s {
	case InBools:
		v.Bools = append(v.Bools, false)
		return len(v.Bools) - 1
	case InIntegers:
		v.Integers = append(v.Integers, 0)
		return len(v.Integers) - 1
	case InFloats:
		v.Floats = append(v.Floats, 0)
		return len(v.Floats) - 1
	case InTexts:
		v.Texts = append(v.Texts, "")
		return len(v.Texts) - 1
	case InNumbers:
		v.Numbers = append(v.Numbers, Number{})
		return len(v.Numbers) - 1
	case InIntervals:
		v.Intervals = append(v.Intervals, Span{})
		return len(v.Intervals) - 1
	}
	return -1
}

// SetNull says that row i of n has no value.
func (v *Vector) SetNull(i, n int) {
	if len(v.Nulls) < n {
		v.Nulls = append(v.Nulls, make([]bool, n-len(v.Nulls))...)
	}
	v.Nulls[i] = true
}

// Settle ends a vector to which rows were appended: it has a mark for each of n rows, or none.
func (v *Vector) Settle(n int) {
	if v.Nulls != nil && len(v.Nulls) < n {
		v.Nulls = append(v.Nulls, make([]bool, n-len(v.Nulls))...)
	}
}

// Pick copies the values of some rows.
func (v *Vector) Pick(rows []int32) Vector {
	return Vector{Nulls: pick(v.Nulls, rows), Bools: pick(v.Bools, rows), Integers: pick(v.Integers, rows), Floats: pick(v.Floats, rows),
		Texts: pick(v.Texts, rows), Numbers: pick(v.Numbers, rows), Intervals: pick(v.Intervals, rows)}
}

func pick[V any](from []V, rows []int32) []V {
	if from == nil {
		return nil
	}
	to := make([]V, len(rows))
	for i, row := range rows {
		to[i] = from[row]
	}
	return to
}

// Own gives texts memory of their own, one piece for all. They may be parts of a file's block, which would stay as a whole.
func Own(all []string) {
	size := 0
	for _, s := range all {
		size += len(s)
	}
	var b strings.Builder
	b.Grow(size)
	for _, s := range all {
		b.WriteString(s)
	}
	memory := b.String()
	for i, s := range all {
		all[i], memory = memory[:len(s)], memory[len(s):]
	}
}

// First is a vector of the first n rows, which shares their memory.
func (v *Vector) First(n int) Vector {
	f := Vector{Nulls: first(v.Nulls, n), Bools: first(v.Bools, n), Integers: first(v.Integers, n), Floats: first(v.Floats, n),
		Texts: first(v.Texts, n), Numbers: first(v.Numbers, n), Intervals: first(v.Intervals, n)}
	if !slices.Contains(f.Nulls, true) {
		f.Nulls = nil
	}
	return f
}

func first[V any](s []V, n int) []V { return s[:min(n, len(s)):min(n, len(s))] }
