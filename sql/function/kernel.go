package function

import "github.com/weirflow/weir/table"

// text makes a kernel of a function that returns a string.
func text(f func(a []*table.Vector, i int) string) Kernel {
	return func(a []*table.Vector, to *table.Vector, i int) error {
		to.Texts[i] = f(a, i)
		return nil
	}
}

func count(f func(a []*table.Vector, i int) int) Kernel {
	return func(a []*table.Vector, to *table.Vector, i int) error {
		to.Integers[i] = int64(f(a, i))
		return nil
	}
}

// setNull sets row i to NULL.
func setNull(to *table.Vector, i int) {
	to.SetNull(i, max(len(to.Texts), len(to.Integers), len(to.Bools), len(to.Floats), len(to.Numbers), len(to.Intervals)))
}

// Copy copies a value that is not NULL.
func Copy(s table.Store, to *table.Vector, i int, from *table.Vector, j int) {
	switch s {
	case table.InBools:
		to.Bools[i] = from.Bools[j]
	case table.InIntegers:
		to.Integers[i] = from.Integers[j]
	case table.InFloats:
		to.Floats[i] = from.Floats[j]
	case table.InTexts:
		to.Texts[i] = from.Texts[j]
	case table.InNumbers:
		to.Numbers[i] = from.Numbers[j]
	case table.InIntervals:
		to.Intervals[i] = from.Intervals[j]
	}
}
