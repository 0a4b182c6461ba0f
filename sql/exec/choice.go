package exec

import (
	"cmp"
	"math"

	"github.com/weirflow/weir/sql/plan"
	"github.com/weirflow/weir/table"
)

// choice is a compiled condition: it gives those of some rows for which it is true. They are good until the next call. Loops write each row's place and
// count it only if it is chosen, as a processor cannot guess which are.
type choice func(c *table.Chunk, rows []int32) ([]int32, error)

// firstRows are the places of a chunk's rows, to be read only.
var firstRows = all(rowsPerChunk)

// meant are the places of the rows that a chunk means, to be read only.
func meant(c *table.Chunk) []int32 { return orAll(c.Chosen, c.Rows) }

func orAll(rows []int32, n int) []int32 {
	switch {
	case rows != nil:
		return rows
	case n <= len(firstRows):
		return firstRows[:n:n]
	}
	return all(n)
}

func bit(is bool) int {
	if is {
		return 1
	}
	return 0
}

// sized has n elements, in the memory of s if that is enough. It is not nil.
func sized[T any](s []T, n int) []T {
	if s == nil || cap(s) < n {
		return make([]T, n)
	}
	return s[:n]
}

func compileChoice(e plan.Expr) (choice, error) {
	if c, ok := e.(*plan.Call); ok && c.User() == nil {
		switch {
		case c.Name == "and":
			return bothChoices(c)
		case c.Among() != nil:
			return amongChoice(c)
		case meets[c.Name] != nil && loopCompares(c):
			return comparing(c)
		}
	}
	is, err := compile(e, false)
	var to []int32
	return func(c *table.Chunk, rows []int32) ([]int32, error) {
		v, err := is(c, rows)
		if err != nil {
			return nil, err
		}
		to = sized(to, len(rows))
		n := 0
		for _, i := range rows {
			to[n] = i
			n += bit(v.Bools[i])
		}
		return valued(v, to[:n], to), nil
	}, err
}

// valued are those of some rows that have a value: in to, which may be their own memory, if there are others.
func valued(v *table.Vector, rows, to []int32) []int32 {
	if v.Nulls == nil {
		return rows
	}
	n := 0
	for _, i := range rows {
		to[n] = i
		n += bit(!v.Nulls[i])
	}
	return to[:n]
}

func bothChoices(e *plan.Call) (choice, error) {
	first, err := compileChoice(e.Args[0])
	if err != nil {
		return nil, err
	}
	second, err := compileChoice(e.Args[1])
	return func(c *table.Chunk, rows []int32) ([]int32, error) {
		rows, err := first(c, rows)
		if err != nil || len(rows) == 0 {
			return rows, err
		}
		return second(c, rows)
	}, err
}

// loopCompares reports whether there is a loop for the arguments of a comparison.
func loopCompares(e *plan.Call) bool {
	t := e.Args[0].Type()
	s := t.Kind.Store()
	return t.Kind != table.Array && s == e.Args[1].Type().Kind.Store() && (s == table.InIntegers || s == table.InNumbers || s == table.InTexts)
}

// comparing is for = <> < <= > >=.
func comparing(e *plan.Call) (choice, error) {
	args, err := compileAll(e.Args)
	var wants [3]int // by how the values compare, from 0 on
	for i := range wants {
		wants[i] = bit(meets[e.Name](i - 1))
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
		to = sized(to, len(rows))
		rows = valued(b, valued(a, rows, to), to)
		switch store {
		case table.InIntegers:
			return compareIntegers(a.Integers, b.Integers, wants, rows, to), nil
		case table.InNumbers:
			return compareNumbers(a.Numbers, b.Numbers, wants, rows, to), nil
		}
		return compareTexts(a.Texts, b.Texts, wants, rows, to), nil
	}, err
}

func compareIntegers(a, b []int64, wants [3]int, rows, to []int32) []int32 {
	n := 0
	for _, i := range rows {
		to[n] = i
		n += wants[bit(a[i] >= b[i])+bit(a[i] > b[i])]
	}
	return to[:n]
}

func compareNumbers(a, b []table.Number, wants [3]int, rows, to []int32) []int32 {
	n := 0
	for _, i := range rows {
		to[n] = i
		if x, y, ok := aligned(&a[i], &b[i]); ok {
			n += wants[bit(x >= y)+bit(x > y)]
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
			n += wants[bit(a[i] == b[i])]
		}
		return to[:n]
	}
	for _, i := range rows {
		to[n] = i
		n += wants[cmp.Compare(a[i], b[i])+1]
	}
	return to[:n]
}

// tens are the powers of ten by which a number of 32 bits can be multiplied in 62.
var tens = [...]int64{1, 1e1, 1e2, 1e3, 1e4, 1e5, 1e6, 1e7, 1e8, 1e9}

// aligned are the units of two decimals at the greater of their scales, if they have 62 bits at most.
func aligned(a, b *table.Number) (x, y int64, ok bool) {
	x, y = int64(a.Low), int64(b.Low)
	by := int(a.Scale - b.Scale)
	switch {
	case a.High != x>>63 || b.High != y>>63 || x != x<<2>>2 || y != y<<2>>2:
		return 0, 0, false
	case by == 0:
		return x, y, true
	case by > 0 && by < len(tens):
		return x, y * tens[by], y >= math.MinInt32 && y <= math.MaxInt32
	case by < 0 && -by < len(tens):
		return x * tens[-by], y, x >= math.MinInt32 && x <= math.MaxInt32
	}
	return 0, 0, false
}
