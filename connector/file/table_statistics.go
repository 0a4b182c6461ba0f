package file

import (
	"slices"

	"github.com/weirflow/weir/internal/format/parquet"
	"github.com/weirflow/weir/table"
)

// skipsGroup reports whether the statistics of the next row group rule out every row.
func (c *parquetChunks) skipsGroup() bool {
	c.refreshConditions()
	rows := c.footer.Groups[c.group].Rows
	for i, v := range c.of {
		if len(c.conditions[i]) > 0 && c.rulesOut(i, v.statistics(c.footer, c.group), rows) {
			return true
		}
	}
	return false
}

// skipsPage returns the number of rows of a page that begins at the next row, if its statistics rule out all of them.
func (c *parquetChunks) skipsPage() (int64, error) {
	for i, v := range c.of {
		if len(c.conditions[i]) == 0 || v.schema == nil || v.Loaded() {
			continue
		}
		if left, err := v.Left(); err != nil {
			return 0, err
		} else if int64(left) == c.footer.Groups[c.group-1].Rows { // It has the statistics of the row group.
			continue
		}
		rows, bounds, err := v.Next()
		if err != nil || rows > 0 && c.rulesOut(i, v.summary(&bounds), int64(rows)) {
			return int64(rows), err
		}
	}
	return 0, nil
}

// findSatisfied marks the filters that all rows of the next row group pass, according to its statistics.
func (c *parquetChunks) findSatisfied() {
	rows := c.footer.Groups[c.group].Rows
	for _, f := range c.filters {
		if f.violations == nil {
			continue
		}
		s := c.of[f.columns[0]].statistics(c.footer, c.group)
		_, float := s.Min.(float64) // The bounds do not cover NaN.
		f.satisfied = !float && !slices.ContainsFunc(f.violations, func(w table.Condition) bool { return w.MayMatch(s, rows) })
	}
}

// opposites has the relation that a value other than NULL and NaN satisfies if it does not satisfy another.
var opposites = [...]table.Relation{
	table.IsEqual: table.IsNotEqual, table.IsNotEqual: table.IsEqual, table.IsLess: table.IsAtLeast, table.IsAtLeast: table.IsLess,
	table.IsAtMost: table.IsGreater, table.IsGreater: table.IsAtMost, table.IsNotNull: table.IsNull,
}

// violations returns conditions of which a row satisfies at least one if it fails a predicate, or nil if none are known.
func violations(p table.Predicate) []table.Condition {
	if !p.Equivalent || len(p.Columns) != 1 || len(p.Conditions) == 0 {
		return nil
	}
	all := []table.Condition{table.Null(p.Columns[0])}
	for _, w := range p.Conditions {
		switch {
		case w.Validate() != nil:
			return nil
		case w.Relation == table.IsBetween:
			all = append(all, table.Less(w.Column, w.Values[0]), table.Greater(w.Column, w.Values[1]))
		case opposites[w.Relation] == 0:
			return nil
		default:
			w.Relation = opposites[w.Relation]
			all = append(all, w)
		}
	}
	return all
}

// statistics summarises the column in a row group.
func (c *vectorColumn) statistics(f *parquet.Footer, group int) table.ColumnStatistics {
	switch {
	case c.nested != nil:
		return table.ColumnStatistics{}
	case c.fixed != nil && !c.fixed.Null(0):
		value := c.fixed.Value(c.is.Type, 0)
		return table.ColumnStatistics{Min: value, Max: value, NullsKnown: true, Distinct: 1}
	case c.schema == nil || c.schema.Meaning == parquet.Null:
		return table.ColumnStatistics{Nulls: f.Groups[group].Rows, NullsKnown: true}
	}
	return c.summary(new(f.Bounds(group, c.index)))
}

// summary converts the bounds of a row group or a page like its rows, which preserves their order.
func (c *vectorColumn) summary(b *parquet.Bounds) (s table.ColumnStatistics) {
	if c.wider != nil || c.schema.Meaning == parquet.Decimal && c.is.Type.Kind != table.Decimal {
		return s
	}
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
			s := v.statistics(f, g)
			if f.OmitsGreatest(v.index) { // The stated maximum is the better estimate.
				s = v.summary(new(f.StatedBounds(g, v.index)))
			}
			switch {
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
