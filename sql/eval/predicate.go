package eval

import (
	"math"
	"strings"

	"github.com/weirflow/weir/sql/function"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/table"
)

// Predicate is a compiled condition. It returns the selected rows for which the condition is true, in a slice that is
// valid until the next call. Its loops are branch-free, because the processor cannot predict which rows pass.
type Predicate func(c *table.Chunk, rows []int32) ([]int32, error)

// FirstRows is the selection vector of a full chunk. It must not be modified.
var FirstRows = AllRows(RowsPerChunk)

// Selection returns the selection vector of a chunk, which must not be modified.
func Selection(c *table.Chunk) []int32 { return orAll(c.Chosen, c.Rows) }

func orAll(rows []int32, n int) []int32 {
	switch {
	case rows != nil:
		return rows
	case n <= len(FirstRows):
		return FirstRows[:n:n]
	}
	return AllRows(n)
}

// Sized returns a non-nil slice of n elements, which reuses s if it is large enough.
func Sized[T any](s []T, n int) []T {
	if s == nil || cap(s) < n {
		return make([]T, n)
	}
	return s[:n]
}

func CompilePredicate(e logical.Expr) (Predicate, error) {
	if c, ok := e.(*logical.Call); ok && c.UDF == nil {
		switch {
		case c.Name == "and":
			return compileConjunction(c)
		case function.Meets[c.Name] != nil && hasVectorisedComparison(c):
			return compileComparison(c)
		}
	}
	is, err := Compile(e, false)
	var to []int32
	return func(c *table.Chunk, rows []int32) ([]int32, error) {
		v, err := is(c, rows)
		if err != nil {
			return nil, err
		}
		to = Sized(to, len(rows))
		n := 0
		for _, i := range rows {
			to[n] = i
			n += function.Bit(v.Bools[i])
		}
		return NonNull(v, to[:n], to), nil
	}, err
}

// NonNull returns the rows that are not NULL. If some are NULL, the result is written to to, which may be rows itself.
func NonNull(v *table.Vector, rows, to []int32) []int32 {
	if v.Nulls == nil {
		return rows
	}
	n := 0
	for _, i := range rows {
		to[n] = i
		n += function.Bit(!v.Nulls[i])
	}
	return to[:n]
}

func compileConjunction(e *logical.Call) (Predicate, error) {
	first, err := CompilePredicate(e.Args[0])
	if err != nil {
		return nil, err
	}
	second, err := CompilePredicate(e.Args[1])
	return func(c *table.Chunk, rows []int32) ([]int32, error) {
		rows, err := first(c, rows)
		if err != nil || len(rows) == 0 {
			return rows, err
		}
		return second(c, rows)
	}, err
}

// hasVectorisedComparison reports whether a comparison has a vectorised implementation.
func hasVectorisedComparison(e *logical.Call) bool {
	t := e.Args[0].Type()
	s := t.Kind.Store()
	return t.Kind != table.Array && s == e.Args[1].Type().Kind.Store() &&
		(s == table.InIntegers || s == table.InFloats || s == table.InNumbers || s == table.InTexts)
}

// compileComparison compiles =, <>, <, <=, > and >=.
func compileComparison(e *logical.Call) (Predicate, error) {
	args, err := CompileAll(e.Args)
	var wants [3]int // 1 if the row passes, for less, equal and greater
	for i := range wants {
		wants[i] = function.Bit(function.Meets[e.Name](i - 1))
	}
	store := e.Args[0].Type().Kind.Store()
	var to []int32
	return func(c *table.Chunk, rows []int32) ([]int32, error) {
		a, err := args[0](c, rows)
		if err != nil {
			return nil, err
		}
		b, err := args[1](c, rows)
		if err != nil {
			return nil, err
		}
		to = Sized(to, len(rows))
		rows = NonNull(b, NonNull(a, rows, to), to)
		switch store {
		case table.InIntegers:
			return compareIntegers(a.Integers, b.Integers, wants, rows, to), nil
		case table.InFloats:
			return compareFloats(a.Floats, b.Floats, wants, rows, to), nil
		case table.InNumbers:
			return CompareNumbers(a.Numbers, b.Numbers, wants, rows, to), nil
		}
		return compareTexts(a.Texts, b.Texts, wants, rows, to), nil
	}, err
}

func compareIntegers(a, b []int64, wants [3]int, rows, to []int32) []int32 {
	n := 0
	for _, i := range rows {
		to[n] = i
		n += wants[function.Bit(a[i] >= b[i])+function.Bit(a[i] > b[i])]
	}
	return to[:n]
}

// compareFloats orders NaN after all numbers, as [function.ComparatorOf] does.
func compareFloats(a, b []float64, wants [3]int, rows, to []int32) []int32 {
	n := 0
	for _, i := range rows {
		x, y := a[i], b[i]
		order := function.Bit(x >= y) + function.Bit(x > y)
		if math.IsNaN(x) {
			order = 2 - function.Bit(math.IsNaN(y))
		}
		to[n] = i
		n += wants[order]
	}
	return to[:n]
}

func CompareNumbers(a, b []table.Number, wants [3]int, rows, to []int32) []int32 {
	n := 0
	for _, i := range rows {
		to[n] = i
		if x, y, ok := function.Aligned(&a[i], &b[i]); ok {
			n += wants[function.Bit(x >= y)+function.Bit(x > y)]
		} else {
			n += wants[a[i].Compare(b[i])+1]
		}
	}
	return to[:n]
}

func compareTexts(a, b []string, wants [3]int, rows, to []int32) []int32 {
	n := 0
	if wants[0] == wants[2] {
		for _, i := range rows {
			to[n] = i
			n += wants[function.Bit(a[i] == b[i])]
		}
		return to[:n]
	}
	for _, i := range rows {
		to[n] = i
		n += wants[strings.Compare(a[i], b[i])+1]
	}
	return to[:n]
}
