package file

import (
	"slices"

	"github.com/weirflow/weir/internal/format/parquet"
	"github.com/weirflow/weir/table"
)

// pushdown is what a scan asks of the cursor of a columnar file, besides its columns.
type pushdown struct {
	width   int    // the number of leading columns that chunks have; the others are read only for the filters
	gives   []bool // which of the leading columns have values; nil means all
	filters []*pushedFilter
	// conditions hold for all rows that the scan returns. They are indexed like the columns that are read.
	conditions [][]table.Condition
}

func newPushdown(columns int) pushdown {
	return pushdown{width: columns, conditions: make([][]table.Condition, columns)}
}

// rulesOut reports whether none of some rows, whose column i has the statistics s, can satisfy the conditions.
func (c *pushdown) rulesOut(i int, s table.ColumnStatistics, rows int64) bool {
	return slices.ContainsFunc(c.conditions[i], func(w table.Condition) bool { return !w.MayMatch(s, rows) })
}

// pushedFilter is a row filter that a cursor evaluates before it builds the output columns (late materialisation).
type pushedFilter struct {
	columns []int // indexes among the columns that are read
	filter  table.RowFilter
	chunk   table.Chunk
	// A filter on one Parquet column caches its result for each entry of the current dictionary. passes is empty if the
	// filter failed on an entry.
	entries *parquet.Slices
	passes  []uint8
}

func (c *pushdown) addFilter(columns []int, filter table.RowFilter) {
	chunk := table.Chunk{Columns: make([]table.Vector, len(columns))}
	c.filters = append(c.filters, &pushedFilter{columns: columns, filter: filter, chunk: chunk})
}

// filterRows narrows the selection of the current n rows. Each filter sees only the rows that passed the previous ones.
func (c *parquetChunks) filterRows(n int) error {
	for _, f := range c.filters {
		if len(c.rows) == 0 {
			break
		}
		if len(f.columns) == 1 && c.filterByDictionary(f, c.of[f.columns[0]], n) {
			continue
		}
		f.chunk.Rows = len(c.rows)
		for i, at := range f.columns {
			if err := c.vector(&f.chunk.Columns[i], c.of[at], n); err != nil {
				return err
			}
		}
		passed, err := f.filter(&f.chunk)
		if err != nil {
			return err
		}
		for i, at := range passed {
			c.rows[i] = c.rows[at]
		}
		c.rows = c.rows[:len(passed)]
	}
	return nil
}

// filterByDictionary evaluates the filter once per dictionary entry instead of once per row, and reports whether it
// could.
func (c *parquetChunks) filterByDictionary(f *pushedFilter, column *vectorColumn, n int) bool {
	v := column.taken
	if v == nil || v.Entries == nil {
		return false
	}
	if f.entries != v.Entries {
		if v.Len() > rowsPerChunk && 4*len(c.rows) < n { // There may be fewer selected rows than entries.
			return false
		}
		f.entries, f.passes = v.Entries, f.evaluateEntries(column, v)
	}
	if len(f.passes) == 0 {
		return false
	}
	rows := c.rows
	selected := 0
	at := v.At
	passes := f.passes
	for _, row := range rows {
		rows[selected] = row
		selected += int(passes[at[row]])
	}
	c.rows = rows[:selected]
	return true
}

// evaluateEntries returns 1 for each dictionary entry that passes. It returns nil instead of an error, because the
// entry that causes the error may occur in no selected row.
func (f *pushedFilter) evaluateEntries(column *vectorColumn, of *parquet.Values) []uint8 {
	n := of.Len()
	all := parquet.Values{Slices: of.Slices, Entries: of.Entries, Nulls: make([]bool, n)}
	all.Nulls[n-1] = true
	f.chunk.Rows = n
	if _, reason := column.fill(&f.chunk.Columns[0], &all, n); reason != "" {
		return nil
	}
	passed, err := f.filter(&f.chunk)
	if err != nil {
		return nil
	}
	passes := slices.Grow(f.passes[:0], n)[:n]
	clear(passes)
	for _, at := range passed {
		passes[at] = 1
	}
	return passes
}
