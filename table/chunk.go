package table

import (
	"slices"
	"strings"

	"github.com/weirflow/weir/internal/base/vectorform"
)

// Chunk is a columnar batch of rows. It is the record type where row types are known only at run time. The producer of
// a chunk must not modify its columns after passing it on, because consumers share them.
type Chunk struct {
	// Rows is the number of values in each column.
	Rows int
	// Chosen is the selection vector: the indexes of the selected rows, in order. nil selects all rows.
	Chosen  []int32
	Columns []Vector
	// Gone holds the retraction flags: a flagged row cancels an equal row that was emitted earlier. nil means that no
	// row is a retraction.
	Gone []bool
	// Lent is reserved for the SQL engine, which marks the chunks whose memory it reuses. It is false in every chunk that
	// other code receives.
	Lent bool `json:"-" msgpack:"-"`
}

// Back reports whether row i is a retraction.
func (c *Chunk) Back(i int) bool { return c.Gone != nil && c.Gone[i] }

// Len returns the number of selected rows.
func (c *Chunk) Len() int {
	if c.Chosen != nil {
		return len(c.Chosen)
	}
	return c.Rows
}

// Vector holds the values of one column. The physical type of the column determines which slice is used; see
// [Kind.Store].
type Vector struct {
	// Nulls flags the rows that are NULL; nil means that there are none. The value slices are undefined for such rows.
	Nulls     []bool
	Bools     []bool
	Integers  []int64
	Floats    []float64
	Texts     []string
	Numbers   []Number
	Intervals []Span
	// Form is reserved for the SQL engine, which encodes the vectors of lent chunks. Other code can ignore it.
	Form vectorform.Form[Vector] `json:"-" msgpack:"-"`
}

// Null reports whether row i is NULL.
func (v *Vector) Null(i int) bool { return v.Nulls != nil && v.Nulls[i] }

// Span is a SQL interval. Its parts are separate because their lengths vary: a month may have 28 days, and a day 23
// hours.
type Span struct {
	Months, Days int32
	Micros       int64
}

// Store is a physical type: it specifies which slice of a [Vector] holds the values of a kind.
type Store uint8

// The physical types. Days and microseconds count from 1970, or from midnight for a time of day.
const (
	InBools     Store = 1 + iota
	InIntegers        // integers, days, microseconds
	InFloats          // also Float32, rounded to single precision
	InTexts           // strings, bytes, UUIDs, JSON and arrays: see [Elements]
	InNumbers         // decimals
	InIntervals       // intervals
)

// Store returns the physical type of the kind's values, or 0 if the kind is invalid.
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

// NewVector allocates a vector for n rows.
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

// Grow appends one row whose value is not yet set, and returns its index.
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

// SetNull marks row i of n as NULL.
func (v *Vector) SetNull(i, n int) {
	if len(v.Nulls) < n {
		v.Nulls = append(v.Nulls, make([]bool, n-len(v.Nulls))...)
	}
	v.Nulls[i] = true
}

// Settle finishes a vector to which rows were appended, so that Nulls is either nil or has one flag for each of the n
// rows.
func (v *Vector) Settle(n int) {
	if v.Nulls != nil && len(v.Nulls) < n {
		v.Nulls = append(v.Nulls, make([]bool, n-len(v.Nulls))...)
	}
}

// Pick is the take operation: it returns a copy of the values of the given rows.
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

// Own compacts strings by copying them into one new allocation. They may be substrings of a file block, which they
// would otherwise keep alive.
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

// First returns a vector of the first n rows, which shares their memory.
func (v *Vector) First(n int) Vector {
	f := Vector{Nulls: first(v.Nulls, n), Bools: first(v.Bools, n), Integers: first(v.Integers, n), Floats: first(v.Floats, n),
		Texts: first(v.Texts, n), Numbers: first(v.Numbers, n), Intervals: first(v.Intervals, n)}
	if !slices.Contains(f.Nulls, true) {
		f.Nulls = nil
	}
	return f
}

func first[V any](s []V, n int) []V { return s[:min(n, len(s)):min(n, len(s))] }
