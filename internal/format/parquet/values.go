package parquet

import "github.com/weirflow/weir/internal/base/kernel"

// Slices have values of a column. Only that of the physical type is set.
type Slices struct {
	Bools   []bool
	Int32s  []int32
	Int64s  []int64
	Moments []Moment // of Int96
	Floats  []float32
	Doubles []float64
	Texts   []string // of Bytes and Fixed
}

// Values are some rows of a column. They are lent until the next call of one of its methods.
type Values struct {
	// Nulls tells the rows without a value; it is nil where all have one.
	Nulls []bool
	// At tells where in the slices the value of each row is. It is nil where the value of row i
	// is the i-th. A row without a value has zero there.
	At []uint32
	Slices
	// Entries is set where the slices are a dictionary, whose last entry is the zero of rows without
	// a value. Each dictionary has another address, by which one can keep what was made of its values.
	Entries *Slices
}

// Only sets into to some of the rows, which are named in their order.
func (v *Values) Only(rows []uint32, into *Values) {
	at, nulls := into.At[:0], into.Nulls[:0]
	into.Slices = v.Slices
	into.Entries = v.Entries
	if v.At == nil {
		at = append(at, rows...)
	} else {
		at = sized(at, len(rows))
		kernel.Gather32(at, v.At, rows)
	}
	into.At = at
	into.Nulls = nil
	if v.Nulls != nil {
		nulls = sized(nulls, len(rows))
		for i, row := range rows {
			nulls[i] = v.Nulls[row]
		}
		into.Nulls = nulls
	}
}

// Moment is a time as Int96 has it.
type Moment struct {
	Day   int32 // since 1970
	Nanos int64 // of the day
}

// Len is how many values there are.
func (s *Slices) Len() int {
	return len(s.Bools) + len(s.Int32s) + len(s.Int64s) + len(s.Moments) + len(s.Floats) + len(s.Doubles) + len(s.Texts)
}

// size makes room for n values.
func (s *Slices) size(p Physical, n int) { s.resize(nil, p, n) }

func (s *Slices) resize(m *Memory, p Physical, n int) {
	switch p {
	case Bool:
		Resize(m, &s.Bools, n)
	case Int32:
		Resize(m, &s.Int32s, n)
	case Int64:
		Resize(m, &s.Int64s, n)
	case Int96:
		Resize(m, &s.Moments, n)
	case Float:
		Resize(m, &s.Floats, n)
	case Double:
		Resize(m, &s.Doubles, n)
	case Bytes, Fixed:
		ResizeTexts(m, &s.Texts, n)
	}
}

// clearLast sets the last value to zero.
func (s *Slices) clearLast() {
	clearLast(s.Bools)
	clearLast(s.Int32s)
	clearLast(s.Int64s)
	clearLast(s.Moments)
	clearLast(s.Floats)
	clearLast(s.Doubles)
	clearLast(s.Texts)
}

func clearLast[T any](s []T) { clear(s[max(len(s)-1, 0):]) }

func sized[T any](s []T, n int) []T {
	if cap(s) < n {
		return make([]T, n)
	}
	return s[:n]
}

// spread moves the first some values to the rows that have one.
func (s *Slices) spread(nulls []bool, some int) {
	spread(s.Bools, nulls, some, false)
	spread(s.Int32s, nulls, some, 0)
	spread(s.Int64s, nulls, some, 0)
	spread(s.Moments, nulls, some, Moment{})
	spread(s.Floats, nulls, some, 0)
	spread(s.Doubles, nulls, some, 0)
	spread(s.Texts, nulls, some, "")
}

func spread[T any](s []T, nulls []bool, some int, zero T) {
	if len(s) != len(nulls) {
		return
	}
	for i := len(s) - 1; i >= 0; i-- {
		if nulls[i] {
			s[i] = zero
		} else {
			some--
			s[i] = s[some]
		}
	}
}
