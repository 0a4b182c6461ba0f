package file

import (
	"slices"

	"github.com/weirflow/weir/internal/format/parquet"
	"github.com/weirflow/weir/table"
)

// skipsGroup reports whether the statistics of the next row group rule out every row.
func (c *parquetChunks) skipsGroup() bool {
	rows := c.footer.Groups[c.group].Rows
	for i, v := range c.of {
		if len(c.conditions[i]) > 0 && c.rulesOut(i, v.statistics(c.footer, c.group), rows) {
			return true
		}
	}
	return false
}

// statistics summarises the column in a row group. The bounds go through the same conversion as the rows, which
// preserves their order.
func (c *vectorColumn) statistics(f *parquet.Footer, group int) (s table.ColumnStatistics) {
	switch {
	case c.nested != nil, c.wider != nil, c.schema != nil && c.schema.Meaning == parquet.Decimal && c.is.Type.Kind != table.Decimal:
		return s
	case c.fixed != nil:
		value := c.fixed.Value(c.is.Type, 0)
		return table.ColumnStatistics{Min: value, Max: value, NullsKnown: true, Distinct: 1}
	case c.schema == nil || c.schema.Meaning == parquet.Null:
		return table.ColumnStatistics{Nulls: f.Groups[group].Rows, NullsKnown: true}
	}
	b := f.Bounds(group, c.index)
	s.Nulls, s.NullsKnown, s.Distinct = max(b.Nulls, 0), b.Nulls >= 0, b.Distinct
	if b.Len() != 2 {
		return s
	}
	var bounds table.Vector
	if _, reason := c.fill(&bounds, &parquet.Values{Slices: b.Slices}, 2); reason == "" {
		s.Min, s.Max = bounds.Value(c.is.Type, 0), bounds.Value(c.is.Type, 1)
	}
	return s
}

// footerStatistics merges the statistics of a column over all row groups of the files.
func footerStatistics(footers []*parquet.Footer, of table.Column) (all table.ColumnStatistics) {
	first, nulls := true, int64(0)
	for _, f := range footers {
		v := vectorColumn{is: of, index: slices.IndexFunc(f.Columns, func(s parquet.Schema) bool { return s.Name == of.Name })}
		if v.index < 0 {
			return table.ColumnStatistics{}
		}
		v.schema = &f.Columns[v.index]
		if t, ok := parquetType(v.schema); !ok || !v.schema.Flat || !t.Equal(of.Type) {
			return table.ColumnStatistics{}
		}
		for g := range f.Groups {
			switch s := v.statistics(f, g); {
			case s.NullsKnown && s.Nulls == f.Groups[g].Rows: // It has no bounds, and needs none.
				nulls += s.Nulls
			case first:
				all = s
				first = false
			default:
				all = all.Merge(s)
			}
		}
	}
	if all.NullsKnown = all.NullsKnown || first; all.NullsKnown {
		all.Nulls += nulls
	}
	return all
}
