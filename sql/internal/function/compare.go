package function

import (
	"cmp"

	"github.com/weirflow/weir/table"
)

// Comparator compares a value with another one, neither of which is NULL.
type Comparator func(a *table.Vector, i int, b *table.Vector, j int) int

// ComparatorOf is that of a type: of texts that of their bytes, and NaN is equal to itself and greater than all others, as in PostgreSQL.
func ComparatorOf(t table.Type) Comparator {
	if t.Kind == table.Array {
		return arrayOrder(*t.Element)
	}
	switch t.Kind.Store() {
	case table.InBools:
		return func(a *table.Vector, i int, b *table.Vector, j int) int {
			switch {
			case a.Bools[i] == b.Bools[j]:
				return 0
			case b.Bools[j]:
				return -1
			}
			return 1
		}
	case table.InIntegers:
		return func(a *table.Vector, i int, b *table.Vector, j int) int {
			return cmp.Compare(a.Integers[i], b.Integers[j])
		}
	case table.InFloats:
		return func(a *table.Vector, i int, b *table.Vector, j int) int { return floats(a.Floats[i], b.Floats[j]) }
	case table.InNumbers:
		return func(a *table.Vector, i int, b *table.Vector, j int) int { return a.Numbers[i].Compare(b.Numbers[j]) }
	case table.InIntervals:
		return func(a *table.Vector, i int, b *table.Vector, j int) int {
			return cmp.Compare(a.Intervals[i].Order(), b.Intervals[j].Order())
		}
	}
	return func(a *table.Vector, i int, b *table.Vector, j int) int { return cmp.Compare(a.Texts[i], b.Texts[j]) }
}

func floats(a, b float64) int {
	if a != a || b != b { // cmp.Compare has NaN before all others
		return -cmp.Compare(a, b)
	}
	return cmp.Compare(a, b)
}

// Meets says which orders a comparison is true for.
var Meets = map[string]func(int) bool{
	"=": func(c int) bool { return c == 0 }, "<>": func(c int) bool { return c != 0 }, "<": func(c int) bool { return c < 0 },
	"<=": func(c int) bool { return c <= 0 }, ">": func(c int) bool { return c > 0 }, ">=": func(c int) bool { return c >= 0 },
}

// compared compares vectors of what Go's operators order.
func compared[V int64 | string](op string, a, b []V, to []bool) {
	a, b = a[:len(to)], b[:len(to)]
	switch op {
	case "=":
		for i := range to {
			to[i] = a[i] == b[i]
		}
	case "<>":
		for i := range to {
			to[i] = a[i] != b[i]
		}
	case "<":
		for i := range to {
			to[i] = a[i] < b[i]
		}
	case "<=":
		for i := range to {
			to[i] = a[i] <= b[i]
		}
	case ">":
		for i := range to {
			to[i] = a[i] > b[i]
		}
	case ">=":
		for i := range to {
			to[i] = a[i] >= b[i]
		}
	}
}
