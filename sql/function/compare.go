package function

import (
	"cmp"
	"strings"

	"github.com/weirflow/weir/table"
)

// Comparator compares two values that are not NULL.
type Comparator func(a *table.Vector, i int, b *table.Vector, j int) int

// ComparatorOf returns the comparator of a type. Strings compare by their bytes. As in PostgreSQL, NaN equals itself
// and is greater than any other number.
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
		return func(a *table.Vector, i int, b *table.Vector, j int) int {
			return compareFloats(a.Floats[i], b.Floats[j])
		}
	case table.InNumbers:
		return func(a *table.Vector, i int, b *table.Vector, j int) int { return a.Numbers[i].Compare(b.Numbers[j]) }
	case table.InIntervals:
		return func(a *table.Vector, i int, b *table.Vector, j int) int {
			return cmp.Compare(a.Intervals[i].Order(), b.Intervals[j].Order())
		}
	}
	return func(a *table.Vector, i int, b *table.Vector, j int) int {
		return strings.Compare(a.Texts[i], b.Texts[j])
	}
}

func compareFloats(a, b float64) int {
	if a != a || b != b { // cmp.Compare sorts NaN first
		return -cmp.Compare(a, b)
	}
	return cmp.Compare(a, b)
}

// Meets has, for each comparison operator, a test of a comparator's result.
var Meets = map[string]func(int) bool{
	"=": func(c int) bool { return c == 0 }, "<>": func(c int) bool { return c != 0 }, "<": func(c int) bool { return c < 0 },
	"<=": func(c int) bool { return c <= 0 }, ">": func(c int) bool { return c > 0 }, ">=": func(c int) bool { return c >= 0 },
}
