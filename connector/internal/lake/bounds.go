package lake

import (
	"slices"

	"github.com/weirflow/weir/internal/format/parquet"
)

// Bounds returns the statistics of a column from the footer of a file that a sink has written: the null count, or -1 if
// it is unknown, and the minimum and maximum values of the row groups, which are empty if any row group lacks them.
func Bounds(f *parquet.Footer, column int) (nulls int64, all parquet.Slices) {
	unknown := false
	for g := range f.Groups {
		b := f.Bounds(g, column)
		nulls = nulls + max(b.Nulls, 0)
		unknown = unknown || b.Nulls < 0
		all.Int32s = append(all.Int32s, b.Int32s...)
		all.Int64s = append(all.Int64s, b.Int64s...)
		all.Floats = append(all.Floats, b.Floats...)
		all.Doubles = append(all.Doubles, b.Doubles...)
		all.Texts = append(all.Texts, b.Texts...)
	}
	if unknown && nulls == 0 { // Package parquet distrusts a count of 0, but any other count shows that the writer counts.
		nulls = -1
	}
	if all.Len() != 2*len(f.Groups) || f.OmitsGreatest(column) {
		return nulls, parquet.Slices{}
	}
	ends := func(v parquet.Slices) parquet.Slices {
		return parquet.Slices{Int32s: outer(v.Int32s), Int64s: outer(v.Int64s), Floats: outer(v.Floats), Doubles: outer(v.Doubles), Texts: outer(v.Texts)}
	}
	return nulls, ends(all)
}

// outer are the least and the greatest of some values.
func outer[V int32 | int64 | float32 | float64 | string](v []V) []V {
	if len(v) == 0 {
		return nil
	}
	return []V{slices.Min(v), slices.Max(v)}
}
